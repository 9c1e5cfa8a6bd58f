import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { sortInSlices } from '../../../src/commands/core/incremental-sort.ts';
import { UNLIMITED_MEMORY } from '../../../src/types/dataset/command-memory.ts';

/** Runs all time slices at once. */
function slicesOf(size: number) {
  return {
    memory: UNLIMITED_MEMORY,
    inSlices(count: number, slice: (from: number, to: number) => void, done: () => void): void {
      for (let from = 0; from === 0 || from < count; from += size) slice(from, Math.min(from + size, count));
      done();
    },
  };
}

it('An incremental sort is stable, wherever its time slices end', async () => {
  const numbers = fc.array(fc.integer({ min: 0, max: 9 }), { maxLength: 200 });
  await fc.assert(
    fc.property(numbers, fc.integer({ min: 1, max: 60 }), (all, size) => {
      const expected = [...all.keys()].toSorted((a, b) => all[a]! - all[b]! || a - b);
      let sorted: readonly number[] = [];
      sortInSlices(
        slicesOf(size),
        all.length,
        (a, b) => all[a]! - all[b]!,
        order => {
          sorted = [...order];
        },
      );
      expect(sorted).toEqual(expected);
    }),
  );
});
