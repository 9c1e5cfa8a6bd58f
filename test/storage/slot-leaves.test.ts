import { expect, test } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { PER_TASK, workMeter } from '../../src/lib/time-slices.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { type RecordRef, RecordStore } from '../../src/storage/record-store.ts';
import { NEVER } from '../../src/storage/records/record.ts';
import { SLOW } from '../support/long.ts';
import { contribution } from './merkle/contribution.ts';

const SLOT = slotOf(Buffer.from('{one}'));

test(
  'the digest of any hash range of a slot equals that of its records, while the slot grows and shrinks',
  SLOW,
  () => {
    const actors = new Actors();
    const actor = actors.intern('n1.0');
    const store = new RecordStore({ actors, hashKey: [1, 2] });
    const random = new SeededRandom(11);
    const stamps = new Map<number, number>();
    const expected = (fromHash: number, bits: number) => {
      const sum = [0, 0];
      for (const [i, stamp] of stamps) {
        const hash = store.hashOf(keyOf(i));
        if (hash < fromHash || hash >= fromHash + 2 ** bits) continue;
        const [low, high] = contribution(hash, stamp, actors.wordOf(actor));
        sum[0]! ^= low;
        sum[1]! ^= high;
      }
      return [sum[0]! >>> 0, sum[1]! >>> 0];
    };
    const seen = new Set<number | undefined>();
    let stamp = 0;
    for (let run = 0; run < 60; run++) {
      const grows = run < 40;
      for (let step = 0; step < 800; step++) {
        const i = randomBelow(random, 20_000);
        const key = keyOf(i);
        const remove = grows ? step % 16 === 0 : step % 16 !== 0;
        if (remove) {
          const last = grows ? i : ([...stamps.keys()][0] ?? i);
          store.remove(SLOT, store.hashOf(keyOf(last)), keyOf(last));
          stamps.delete(last);
        } else {
          store.putValue(SLOT, store.hashOf(key), key, Buffer.from('v'), ++stamp, actor, NEVER);
          stamps.set(i, stamp);
        }
      }
      seen.add(store.digests.bySlot.leavesOf(SLOT)?.bits);
      for (const bits of [32, 28, 24, 20, 16, 8]) {
        const fromHash = randomBelow(random, 2 ** (32 - bits)) * 2 ** bits;
        expect(store.digests.ofRange(SLOT, fromHash, bits)).toEqual(expected(fromHash, bits));
      }
    }
    expect(seen.has(8)).toBe(true);
    store.clear();
    expect(store.digests.ofRange(SLOT, 0, 32)).toEqual([0, 0]);
  },
);

test('a slot loses its leaves when most of its records have gone', () => {
  const actors = new Actors();
  const store = new RecordStore({ actors, hashKey: [1, 2] });
  for (let i = 0; i < 600; i++)
    store.putValue(SLOT, store.hashOf(keyOf(i)), keyOf(i), keyOf(i), i + 1, actors.intern('n1.0'), NEVER);
  expect(store.digests.bySlot.leavesOf(SLOT)?.bits).toBe(8);
  for (let i = 100; i < 600; i++) store.remove(SLOT, store.hashOf(keyOf(i)), keyOf(i));
  expect(store.digests.bySlot.leavesOf(SLOT)).toBeUndefined();
});

test('no write visits more than a few records for the leaves, which stay right while they are filled', SLOW, () => {
  const actors = new Actors();
  const actor = actors.intern('n1.0');
  const store = new RecordStore({ actors, hashKey: [1, 2] });
  const random = new SeededRandom(3);
  const states = new Set<string>();
  let [stamp, mostUnits] = [0, 0];
  const change = (i: number, isRemoved: boolean): void => {
    const [key, { units }] = [keyOf(i), workMeter];
    if (isRemoved) store.remove(SLOT, store.hashOf(key), key);
    else store.putValue(SLOT, store.hashOf(key), key, key, ++stamp, actor, NEVER);
    mostUnits = Math.max(mostUnits, workMeter.units - units);
    if (i % 100 > 0) return;
    const leaves = store.digests.bySlot.leavesOf(SLOT);
    states.add(`${leaves?.bits} ${leaves?.isFilled}`);
    const fromHash = randomBelow(random, 256) * 2 ** 24;
    const sum = [0, 0];
    const add = (ref: RecordRef, hash: number): void => {
      for (const [word, value] of store.digests.ofRecord(hash, ref).entries()) sum[word] = (sum[word]! ^ value) >>> 0;
    };
    store.scan(SLOT, fromHash, Number.POSITIVE_INFINITY, add, fromHash + 2 ** 24 - 1);
    expect(store.digests.ofRange(SLOT, fromHash, 24)).toEqual(sum);
  };
  for (let i = 0; i < 20_000; i++) for (const each of [i, randomBelow(random, i + 1)]) change(each, false);
  for (let i = 0; i < 20_000; i++) change(i, true);
  expect([...states]).toEqual(['undefined undefined', '8 true', '12 false', '12 true']);
  expect(mostUnits).toBeLessThan(PER_TASK.lookups);
});

test('leaves cover expiries too: together they equal the digest of the slot', () => {
  const actors = new Actors();
  const actor = actors.intern('n1.0');
  const store = new RecordStore({ actors, hashKey: [1, 2] });
  for (let i = 0; i < 600; i++) {
    const hash = store.hashOf(keyOf(i));
    store.putValue(SLOT, hash, keyOf(i), keyOf(i), 2 * i + 1, actor, NEVER);
    store.setExpiry(SLOT, hash, keyOf(i), 2_000_000_000_000, 2 * i + 2, actor);
  }
  for (const bits of [28, 16]) {
    const sum = [0, 0];
    for (let fromHash = 0; fromHash < 2 ** 32; fromHash += 2 ** bits) {
      const [low, high] = store.digests.ofRange(SLOT, fromHash, bits);
      sum[0]! ^= low;
      sum[1]! ^= high;
    }
    expect([sum[0]! >>> 0, sum[1]! >>> 0]).toEqual(store.digests.bySlot.of(SLOT));
  }
});

function keyOf(i: number): Buffer {
  return Buffer.from(`{one}${i}`);
}
