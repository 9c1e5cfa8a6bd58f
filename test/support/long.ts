/** Whether `npm run test:long` is running: every seed, and the largest clusters. */
export const isLong = process.env['TEST_LONG'] === 'yes';

/** The share of its seeds that `test:long` runs. Sizes and scenarios do not depend on it. */
const SEED_SHARE = Number(process.env['SEED_SHARE'] ?? 1);

/** How many seeds a test runs: its share of `long` in `test:long`, and otherwise `short`. */
export function seedCount(long: number, short: number): number {
  return isLong ? Math.max(short, Math.round(long * SEED_SHARE)) : short;
}

/**
 * Options for a test that takes more than about half a second. `npm test` omits it; CI and `npm run test:long` run
 * it. The comment `@module-tag` does the same for a whole file. Each promise of the README keeps one
 * short test without this tag, even if it takes longer.
 */
export const SLOW = { tags: ['slow'] };

/**
 * Options for a slow test that takes minutes on a slow machine. It runs in `npm run test:heavy` instead of `test:slow`.
 * The comment `@module-tag` does the same for the slow tests of a file.
 */
export const HEAVY = { tags: ['slow', 'heavy'] };

/** Options for a test that only one suite of `npm run test:release` runs. */
export function releaseOnly(isRunning: boolean): { tags: string[]; skip: boolean } {
  return { tags: ['release'], skip: !isRunning };
}

/** Options for a test that only `npm run test:long` runs. */
export const LONG_ONLY = releaseOnly(isLong);

/** The options for one of several seeds of a test, of which `npm test` runs only the first. */
export function slowUnlessFirst(index: number): Partial<typeof SLOW> {
  return index === 0 ? {} : SLOW;
}
