import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { applyDelta, deltaBetween } from '../../../src/storage/records/value-delta.ts';

const BASE = { actor: 0, stamp: 1 };

it('a delta yields the value that it was made for, and holds little besides the changes', async () => {
  const length = fc.integer({ min: 0, max: 30_000 });
  const edits = fc.array(fc.tuple(fc.nat(30_000), fc.nat(255)), { maxLength: 6 });
  await fc.assert(
    fc.property(length, length, edits, (beforeLength, afterLength, changes) => {
      const before = Buffer.alloc(beforeLength, 'abc');
      const after = Buffer.concat([before], afterLength);
      for (const [at, byte] of changes) after[at] = byte;
      const delta = deltaBetween(BASE, before, after);
      if (delta === undefined) return expect(afterLength).toBeLessThan(2 * 4_096 * changes.length);
      expect(applyDelta(before, delta).equals(after)).toBe(true);
      expect(delta.ranges.length).toBeLessThanOrEqual(changes.length);
    }),
  );
});

it('a value that has mostly changed has no delta', () => {
  expect(deltaBetween(BASE, Buffer.alloc(20_000, 'a'), Buffer.alloc(20_000, 'b'))).toBeUndefined();
});
