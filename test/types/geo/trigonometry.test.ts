import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { asin, cos, sin } from '../../../src/types/geo/trigonometry.ts';

const ROUNDING = 8 * Number.EPSILON;

it.each([
  ['sin', sin, Math.sin, 7],
  ['cos', cos, Math.cos, 7],
  ['asin', asin, Math.asin, 1],
] as const)("%s differs from the runtime's result by rounding only", async (name, ours, theirs, most) => {
  const numbers = fc.double({ min: name === 'asin' ? 0 : -most, max: most, noNaN: true });
  await fc.assert(
    fc.property(numbers, x => Math.abs(ours(x) - theirs(x)) <= ROUNDING * Math.max(Math.abs(theirs(x)), 1e-2)),
    { numRuns: 5_000 },
  );
  for (const x of [0, 0.5, 1]) expect(ours(x)).toBeCloseTo(theirs(x), 15);
});

it('The sine is as accurate for a small angle as for a large one', () => {
  for (const x of [1e-9, 3e-5, 0.01]) expect(Math.abs(sin(x) / Math.sin(x) - 1)).toBeLessThan(ROUNDING);
  expect([sin(0), asin(0)]).toEqual([0, 0]);
});
