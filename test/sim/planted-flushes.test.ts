import { describe, test } from 'vitest';
import { LastFlush } from '../../src/dynamo/keyspace/last-flush.ts';
import { ListedKeys } from '../../src/dynamo/wire/key-messages.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { END_OF_KEYS } from '../../src/storage/operations/key-page.ts';
import { NO_RECORD, RecordStore } from '../../src/storage/record-store.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

const FLUSHES = { workload: 'flushes' } as const;

describe('the simulator catches within 50 seeds', () => {
  test('a flush that is acknowledged before other nodes know it', SLOW, () => {
    plant(LastFlush.prototype, 'isKnownTo', { value: () => true });
    // The bug matters only if some nodes are unreachable.
    const faults = { ...NO_FAULTS, partition: 40 };
    expectCaught(['stale-read', 'divergence'], { ...FLUSHES, seed: 12, keyspaces: [1], faults });
  });

  test('a store that accepts writes from before its last flush', SLOW, () => {
    const { merge } = RecordStore.prototype;
    const forgetful: typeof merge = function (this: RecordStore, slot, hash, key, record) {
      const isOld = record.dot.stamp <= this.flushedUpTo && this.find(slot, hash, key) === NO_RECORD;
      if (!isOld) return merge.call(this, slot, hash, key, record);
      this.put(slot, hash, key, record);
      return 'stored';
    };
    plant(RecordStore.prototype, 'merge', { value: forgetful });
    // The bug matters only if a write arrives after a later flush.
    const faults = { ...NO_FAULTS, delay: 0.2, reordering: 0.1, duplication: 0.2 };
    expectCaught(['come-back', 'stale-read', 'lost-write', 'step-back'], {
      ...FLUSHES,
      seed: 2,
      durationMs: 10_000,
      faults,
    });
  });

  test('a member that lists some of its keys and reports the list as complete', SLOW, () => {
    const { write } = ListedKeys;
    const toTheEnd: typeof write = (draft, listed) => write(draft, { ...listed, next: END_OF_KEYS });
    plant(ListedKeys, 'write', { value: toTheEnd });
    expectCaught('stale-read', FLUSHES);
  });
});
