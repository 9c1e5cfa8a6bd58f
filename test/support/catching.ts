import { expect } from 'vitest';

const SEEDS = 50;

/** `CATCH_RATE=20` runs the first 20 seeds of each planted bug, and prints those that catch it. */
const MEASURED_SEEDS = Number(process.env['CATCH_RATE'] ?? 0);

const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

/** Expects that one of 50 seeds catches a planted bug. @param known the seed that caught it last time: it is tried first. */
export function expectSomeSeed(known: number, catches: (seed: number) => boolean): void {
  const seeds = search(known);
  for (let next = seeds.next(); !next.done;) next = seeds.next(catches(next.value));
}

/** Like `expectSomeSeed`, for runs that are asynchronous. */
export async function expectSomeAsyncSeed(known: number, catches: (seed: number) => Promise<boolean>): Promise<void> {
  const seeds = search(known);
  for (let next = seeds.next(); !next.done;) next = seeds.next(await catches(next.value));
}

/** Yields seeds, and is told whether each has caught the bug. */
function* search(known: number): Generator<number, void, boolean> {
  if (MEASURED_SEEDS > 0) {
    const catching: number[] = [];
    for (const seed of seedsUpTo(MEASURED_SEEDS)) if (yield seed) catching.push(seed);
    return console.info(`${catching.length} of ${MEASURED_SEEDS} seeds catch it: ${catching.join(', ')}`);
  }
  for (const seed of new Set([known, ...seedsUpTo(SEEDS)])) {
    if (!(yield seed)) continue;
    // A code change may change the run of a seed.
    if (seed !== known) console.warn(`seed ${known} no longer catches it: begin with seed ${seed}`);
    return;
  }
  expect.fail(`none of ${SEEDS} seeds caught it`);
}
