import { describe, expect, it } from 'vitest';
import type { KeyOperation } from '../../../src/commands/core/key-operation.ts';
import { SlotOrder } from '../../../src/dynamo/coordinator/slot-order.ts';

/** @param immediate the indexes of the operations that are done as soon as they start. */
function startOn(slots: readonly number[], immediate: readonly number[]): { order: SlotOrder; started: string[] } {
  const key = Buffer.from('k');
  const operations = slots.map((slot): KeyOperation => ({ kind: 'read', db: 0, slot, key, need: 1, maxValueBytes: 0 }));
  const started: string[] = [];
  const order: SlotOrder = new SlotOrder(operations, (index, hasWaited) => {
    started.push(hasWaited ? `${index} after waiting` : `${index}`);
    if (immediate.includes(index)) order.done(index);
  });
  order.startAll();
  return { order, started };
}

describe('An operation of a run', () => {
  it('starts at once if those before it on its slot are done', () => {
    expect(startOn([5, 5, 6, 5], [0, 1]).started).toEqual(['0', '1', '2', '3']);
  });

  it('otherwise starts when the one before it on its slot is done, and only then', () => {
    const { order, started } = startOn([5, 5, 6, 5, 5], [1]);
    order.done(2);
    expect(started.splice(0)).toEqual(['0', '2']);
    order.done(0);
    expect(started.splice(0)).toEqual(['1 after waiting', '3 after waiting']);
    order.done(3);
    expect(started).toEqual(['4 after waiting']);
  });
});
