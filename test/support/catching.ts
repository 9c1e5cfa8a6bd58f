import { expect } from 'vitest';

const SEEDS = 50;

/** `CATCH_RATE=20` runs the first 20 seeds of each planted bug, and prints those that catch it. */
const MEASURED_SEEDS = Number(process.env['CATCH_RATE'] ?? 0);

const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

/** Expects that one of 50 seeds catches a planted bug. @param known the seed that caught it last time: it is tried first. */
export function expectSomeSeed(known: number, catches: (seed: number) => boolean): void {
  if (MEASURED_SEEDS > 0) {
    const catching = seedsUpTo(MEASURED_SEEDS).filter(catches);
    return console.info(`${catching.length} of ${MEASURED_SEEDS} seeds catch it: ${catching.join(', ')}`);
  }
  const seeds = new Set([known, ...seedsUpTo(SEEDS)]);
  const seed = [...seeds].find(catches);
  if (seed === undefined) expect.fail(`none of ${SEEDS} seeds caught it`);
  // A code change may change the run of a seed.
  if (seed !== known) console.warn(`seed ${known} no longer catches it: begin with seed ${seed}`);
}
