import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CommonSubsequence } from '../../../src/commands/strings/common-subsequence.ts';

/** Its length by definition, which takes exponential time. */
function lengthOf(a: string, b: string): number {
  if (a === '' || b === '') return 0;
  if (a[0] === b[0]) return 1 + lengthOf(a.slice(1), b.slice(1));
  return Math.max(lengthOf(a.slice(1), b), lengthOf(a, b.slice(1)));
}

function find(a: string, b: string): CommonSubsequence {
  const common = new CommonSubsequence(Buffer.from(a), Buffer.from(b));
  for (let i = 0; i < common.stepsToCompare; i++) common.compare(1);
  for (let i = 0; i < common.stepsToBacktrack; i++) common.backtrack(1);
  return common;
}

it('The common subsequence is one of both strings, and none is longer', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength: 9 });
  await fc.assert(
    fc.property(text, text, (a, b) => {
      const common = find(a, b);
      expect(common.length).toBe(lengthOf(a, b));
      const ranges = common.ranges.toReversed();
      for (const [string, starts] of [
        [a, ranges.map(({ inA }) => inA)],
        [b, ranges.map(({ inB }) => inB)],
      ] as const) {
        expect(starts).toEqual(starts.toSorted((x, y) => x - y));
        expect(starts.map((start, i) => string.slice(start, start + ranges[i]!.length)).join('')).toBe(
          `${common.bytes}`,
        );
      }
      expect(common.bytes).toHaveLength(common.length);
    }),
  );
});

it('A time slice may end anywhere in the table', () => {
  const [a, b] = ['abcde'.repeat(50), 'badce'.repeat(70)];
  const whole = new CommonSubsequence(Buffer.from(a), Buffer.from(b));
  whole.compare(whole.stepsToCompare);
  whole.backtrack(whole.stepsToBacktrack);
  const { length, ranges } = find(a, b);
  expect({ length, ranges }).toEqual({ length: whole.length, ranges: whole.ranges });
  expect(whole.bytes).toHaveLength(length);
});
