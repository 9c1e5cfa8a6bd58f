import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SlotSet } from '../../../src/protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';

const someSlots = fc.uniqueArray(fc.oneof(fc.nat(SLOT_COUNT - 1), fc.nat(70), fc.constantFrom(31, 32, SLOT_COUNT - 1)));

function setOf(slots: readonly number[]): SlotSet {
  const set = new SlotSet();
  for (const slot of slots) set.add(slot);
  return set;
}

test('the intersection of two sets is in ascending order', async () => {
  await fc.assert(
    fc.property(someSlots, someSlots, (a, b) => {
      const both = a.filter(slot => b.includes(slot)).sort((x, y) => x - y);
      expect(setOf(a).intersect(setOf(b))).toEqual(both);
    }),
  );
});

test('a set has the slots that were added to it, and no others', async () => {
  await fc.assert(
    fc.property(someSlots, someSlots, (a, b) => {
      const set = setOf(a);
      for (const slot of [...a, ...b]) expect(set.has(slot)).toBe(a.includes(slot));
    }),
  );
});
