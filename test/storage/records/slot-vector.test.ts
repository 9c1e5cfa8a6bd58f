import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ENTRY_KINDS, includesEntry, joinSlotVectors } from '../../../src/storage/records/slot-vector.ts';

const anEntry = fc.record({ kind: fc.constantFrom(...ENTRY_KINDS), actor: fc.nat(2), stamp: fc.nat(5) });
const entries = fc.array(anEntry, { maxLength: 8 });

it('the join of two vectors includes exactly what either includes, with one entry for each kind and actor', async () => {
  await fc.assert(
    fc.property(entries, entries, anEntry, (a, b, entry) => {
      const joined = joinSlotVectors(joinSlotVectors([], a), b);
      expect(includesEntry(joined, entry)).toBe(includesEntry(a, entry) || includesEntry(b, entry));
      expect(new Set(joined.map(({ kind, actor }) => `${kind} ${actor}`)).size).toBe(joined.length);
    }),
  );
});
