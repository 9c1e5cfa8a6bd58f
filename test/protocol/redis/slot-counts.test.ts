import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { SlotCounts } from '../../../src/protocol/redis/slot-counts.ts';

it('counts like a map, with few slots and with many', async () => {
  const step = fc.record({ slot: fc.nat(80), isAdded: fc.nat(2).map(n => n > 0) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 400, size: 'max' }), steps => {
      const counts = new SlotCounts();
      const model = new Map<number, number>();
      for (const { slot, isAdded } of steps) {
        const before = model.get(slot) ?? 0;
        if (isAdded) counts.add(slot);
        else if (before > 0) counts.remove(slot);
        const count = isAdded ? before + 1 : Math.max(0, before - 1);
        if (count > 0) model.set(slot, count);
        else model.delete(slot);
        expect([counts.countOf(slot), counts.has(slot), counts.size]).toEqual([count, count > 0, model.size]);
      }
      expect(new Set(counts.keys())).toEqual(new Set(model.keys()));
    }),
    { seed: 1, numRuns: 30 },
  );
});
