import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { EMPTY_VECTOR, joinVectors, type VersionVector, withDot } from '../../../src/cluster/clocks/vector-clock.ts';

const aVector: fc.Arbitrary<VersionVector> = fc
  .array(fc.tuple(fc.nat(5), fc.integer({ min: 1, max: 20 })), { maxLength: 6 })
  .map(entries => new Map(entries));

const sorted = (vector: VersionVector) => [...vector].sort(([a], [b]) => a - b);

/**
 * The reference implementation: a vector covers a write (actor, timestamp) if the actor's entry is at least the
 * timestamp.
 */
const covers = (vector: VersionVector, actor: number, stamp: number) => (vector.get(actor) ?? 0) >= stamp;

test('a join covers what either vector covers, and nothing else', async () => {
  await fc.assert(
    fc.property(aVector, aVector, (a, b) => {
      const joined = joinVectors(a, b);
      for (let actor = 0; actor <= 5; actor++) {
        for (let stamp = 1; stamp <= 20; stamp++) {
          expect(covers(joined, actor, stamp)).toBe(covers(a, actor, stamp) || covers(b, actor, stamp));
        }
      }
    }),
    { numRuns: 50 },
  );
});

test('join is commutative, associative and idempotent', async () => {
  await fc.assert(
    fc.property(aVector, aVector, aVector, (a, b, c) => {
      expect(sorted(joinVectors(a, b))).toEqual(sorted(joinVectors(b, a)));
      expect(sorted(joinVectors(joinVectors(a, b), c))).toEqual(sorted(joinVectors(a, joinVectors(b, c))));
      expect(sorted(joinVectors(a, a))).toEqual(sorted(a));
      expect(sorted(joinVectors(a, EMPTY_VECTOR))).toEqual(sorted(a));
    }),
  );
});

test('a vector covers a dot once it is added, and a lower timestamp of the same actor changes nothing', async () => {
  await fc.assert(
    fc.property(aVector, fc.nat(5), fc.integer({ min: 1, max: 20 }), (vector, actor, stamp) => {
      expect(sorted(withDot(vector, actor, stamp))).toEqual(sorted(joinVectors(vector, new Map([[actor, stamp]]))));
    }),
  );
});

test('vectors are immutable: joining does not change the operands', async () => {
  await fc.assert(
    fc.property(aVector, aVector, (a, b) => {
      const [before, other] = [sorted(a), sorted(b)];
      joinVectors(a, b);
      withDot(a, 0, 99);
      expect(sorted(a)).toEqual(before);
      expect(sorted(b)).toEqual(other);
      expect(EMPTY_VECTOR.size).toBe(0);
    }),
  );
});
