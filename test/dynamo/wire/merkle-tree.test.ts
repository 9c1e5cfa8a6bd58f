import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import {
  CHILDREN,
  childOf,
  digestOf,
  isBlock,
  ROOT_BLOCK,
  rangeOf,
  slotsOf,
} from '../../../src/dynamo/wire/merkle-tree.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { NEVER } from '../../../src/storage/records/record.ts';

const SLOTS = Uint16Array.from({ length: 8192 }, (_, i) => 2 * i);
const ACTORS = new Actors();
const ACTOR = ACTORS.intern('n1.0');

function filled(keys: number, tag: string): RecordStore {
  const store = new RecordStore({ actors: ACTORS, hashKey: [1, 2] });
  for (let i = 0; i < keys; i++) {
    const key = Buffer.from(`${tag}${i}`);
    store.putValue(slotOf(key), store.hashOf(key), key, Buffer.from('v'), i + 1, ACTOR, NEVER);
  }
  return store;
}

describe('A block', () => {
  it.each(['', '{one}', '{foo}'])('has the XOR of its children as its digest, at every depth (tag %j)', tag => {
    const store = filled(5000, tag);
    const random = new SeededRandom(3);
    for (let run = 0; run < 100; run++) {
      let block = ROOT_BLOCK;
      while (isBlock(block)) {
        const children = Array.from({ length: CHILDREN }, (_, i) => childOf(block, i));
        const sum = [0, 0];
        for (const child of children) {
          const [low, high] = digestOf(store, SLOTS, child);
          sum[0]! ^= low;
          sum[1]! ^= high;
        }
        expect(digestOf(store, SLOTS, block)).toEqual([sum[0]! >>> 0, sum[1]! >>> 0]);
        const full = children.filter(child => digestOf(store, SLOTS, child)[0] !== 0);
        block = (full.length > 0 ? full : children)[randomBelow(random, Math.max(1, full.length))]!;
      }
    }
  });

  it("covers whole slots above the slot level and a range of one slot's hashes below", () => {
    expect(slotsOf({ start: 2 ** 36, bits: 36 })).toEqual({ from: 16, count: 16 });
    expect(rangeOf(SLOTS, { start: 3 * 2 ** 32 + 2 ** 28, bits: 28 })).toEqual({
      slot: 6,
      fromHash: 2 ** 28,
      lastHash: 2 ** 29 - 1,
    });
  });

  it.each([
    { start: 0, bits: 3 },
    { start: 0, bits: 0 },
    { start: 0, bits: 52 },
    { start: 1, bits: 4 },
    { start: 2 ** 48, bits: 32 },
  ])('of $bits bits at $start is invalid', block => {
    expect(isBlock(block)).toBe(false);
  });
});
