import { describe, expect, it } from 'vitest';
import { CollectedTombstones } from '../../../src/dynamo/keyspace/collected-tombstones.ts';
import { TombstoneBatch } from '../../../src/dynamo/tombstones/tombstone-batch.ts';
import type { CollectReply } from '../../../src/dynamo/wire/tombstone-messages.ts';

const NONE = new Uint8Array(0);

function entry(stamp: number) {
  return { slot: stamp, hash: stamp, dot: { actor: 1, stamp }, expiryDot: undefined };
}

/** A batch of two tombstones. */
function batch() {
  const made = new TombstoneBatch([entry(1), entry(2)]);
  /** Counts a reply, and returns whether it was accepted. */
  const answer = (fields: Partial<CollectReply>): boolean => {
    const reply: CollectReply = { id: 7, step: 'propose', lowWatermark: 0, held: NONE, ...fields };
    made.count(reply);
    return made.fits(reply);
  };
  return { made, answer };
}

describe('A batch of tombstones', () => {
  it('keeps what all replicas hold, takes their lowest watermark, and asks them to remove what is below it', () => {
    const { made, answer } = batch();
    expect(made.request).toMatchObject({ step: 'propose', entries: [entry(1), entry(2)] });
    expect([answer({ held: Uint8Array.of(0, 1) }), answer({ held: Uint8Array.of(1, 1) })]).toEqual([true, true]);
    expect([made.advance(), made.request]).toMatchObject([true, { step: 'barrier', entries: [] }]);
    for (const lowWatermark of [8, 9]) answer({ step: 'barrier', lowWatermark });
    expect([made.advance(), made.request]).toEqual([true, { step: 'remove', lowWatermark: 8, entries: [entry(2)] }]);
    expect([answer({ step: 'remove', lowWatermark: 8 }), made.advance()]).toEqual([true, false]);
  });

  it('ignores responses to another step, and those for another number of tombstones', () => {
    const { made, answer } = batch();
    for (const reply of [{ held: Uint8Array.of(0) }, { step: 'barrier', lowWatermark: 1 }, { step: 'remove' }] as const)
      expect(answer(reply)).toBe(false);
    made.advance();
    made.advance();
    expect(made.request).toMatchObject({ lowWatermark: Number.POSITIVE_INFINITY, entries: [entry(1), entry(2)] });
  });

  it('is over when each of its tombstones is missing at some replica', () => {
    const { made, answer } = batch();
    answer({ held: Uint8Array.of(0, 1) });
    answer({ held: Uint8Array.of(1, 0) });
    expect(made.advance()).toBe(false);
  });
});

describe('The cache of collected tombstones', () => {
  it('finds them by slot, hash and version, and evicts the oldest when it is full', () => {
    const collected = new CollectedTombstones(2);
    for (const stamp of [1, 2, 1, 3]) collected.add(stamp, 9, entry(stamp));
    const has = (slot: number, stamp: number, hash = 9) => collected.has(slot, hash, entry(stamp));
    expect([has(1, 1), has(2, 2), has(3, 3), collected.size]).toEqual([true, false, true, 2]);
    expect([has(1, 3), has(3, 3, 8), has(4, 3)]).toEqual([false, false, false]);
  });
});
