// @module-tag slow
import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { workMeter } from '../../../src/lib/time-slices.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { keysFlushedBy, nextFlushStamp } from '../../../src/records/eviction/age-cutoff.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { NEVER } from '../../../src/storage/records/record.ts';

const VALUE = Buffer.from('value');

/** A store whose key `k<i>` has the timestamp i. */
function storeOf(count: number): RecordStore {
  const store = new RecordStore({ actors: new Actors(), hashKey: [1, 2] });
  const actor = store.actors.intern('a');
  for (let stamp = 1; stamp <= count; stamp++) {
    const key = Buffer.from(`k${stamp}`);
    store.putValue(slotOf(key), store.hashOf(key), key, VALUE, stamp, actor, NEVER);
  }
  return store;
}

describe('eviction by age', () => {
  it('scans a bounded part of a large keyspace in each step, and more to offset new writes', () => {
    const count = 200_000;
    const store = storeOf(count);
    const step = (neededBytes: number): { evicted: number; work: number } => {
      const [{ units }, { keyCount }] = [workMeter, store.accounts];
      const upTo = nextFlushStamp(store, 1 / 16, neededBytes);
      const flushed = [...keysFlushedBy(store, upTo, true)];
      store.flush(upTo);
      expect([store.accounts.keyCount, flushed.length]).toEqual([count - upTo, keyCount - store.accounts.keyCount]);
      return { evicted: flushed.length, work: workMeter.units - units };
    };
    for (let i = 0; i < 10; i++) {
      const { evicted, work } = step(0);
      expect(evicted).toBeGreaterThan(2_000);
      expect(work).toBeLessThan(count / 2);
    }
    expect(step(store.memory.usedBytes / 40).evicted).toBeGreaterThan(6_000);
  });

  it('finds a counter by its first increment, and leaves younger counters alone', () => {
    const store = storeOf(0);
    const actor = store.actors.intern('a');
    for (const [i, name] of ['{a}old', '{a}young', '{a}old', '{a}young'].entries()) {
      const key = Buffer.from(name);
      store.addUnits(slotOf(key), store.hashOf(key), key, 10n ** 17n, { actor, stamp: 10 + i }, 0);
    }
    const changed: string[] = [];
    store.watcher = { changed: (_, key) => changed.push(String(key)), changedAll: () => changed.push('all') };
    store.flush(10);
    expect([store.accounts.keyCount, changed]).toEqual([1, ['{a}old']]);
    store.flush(11);
    expect(store.accounts.keyCount).toBe(0);
  });
});
