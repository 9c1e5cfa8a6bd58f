import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { PackedSortedSet } from '../../../src/types/collections/packed/packed-sorted-set.ts';

const MEMBER = fc.string({ unit: fc.constantFrom('a', 'b', '\0'), maxLength: 3 });
const SCORE = fc.constantFrom(Number.NEGATIVE_INFINITY, -1, 0, 0.5, 1, Number.POSITIVE_INFINITY);

it('a small sorted set behaves like a sorted array', async () => {
  const property = fc.property(fc.array(fc.tuple(MEMBER, SCORE), { size: 'medium' }), SCORE, (pairs, bound) => {
    const set = new PackedSortedSet(undefined);
    for (const [member, score] of pairs) set.set(Buffer.from(member), score);
    const expected = [...new Map(pairs)].sort(([a, x], [b, y]) => (x === y ? (a < b ? -1 : 1) : x - y));
    const found: [string, number][] = [];
    set.visit(0, set.size, (member, score) => found.push([member.toString(), score]));
    expect(found).toEqual(expected);
    expect(set.countBelow(bound, false)).toBe(expected.filter(([, score]) => score < bound).length);
    expect(set.countBelow(bound, true)).toBe(expected.filter(([, score]) => score <= bound).length);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
