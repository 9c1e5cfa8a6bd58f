// @module-tag heavy
import { describe, test } from 'vitest';
import { Coordinator } from '../../src/dynamo/coordinator/coordinator.ts';
import { ReadCoordinator } from '../../src/dynamo/coordinator/read-coordinator.ts';
import { FallbackReplica } from '../../src/dynamo/hinted-handoff/fallback-replica.ts';
import { LeaderlessEngine } from '../../src/dynamo/leaderless-engine.ts';
import { type BarrierDone, DeliveryBarrier } from '../../src/dynamo/tombstones/delivery-barrier.ts';
import { TombstoneBatch } from '../../src/dynamo/tombstones/tombstone-batch.ts';
import { collectTombstone, tombstonesFrom } from '../../src/dynamo/tombstones/tombstones.ts';
import { SLOT_COUNT } from '../../src/protocol/redis/slots.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { RecordExpiry } from '../../src/storage/record-expiry.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

describe('the simulator catches within 50 seeds', () => {
  test('a tombstone that is collected by age alone', SLOW, () => {
    plantCollectionByAge();
    // If no read or inspection finds it earlier, the final check does.
    expectCaught(['stale-read', 'come-back'], { seed: 6 }, ['lost-write', 'step-back']);
  });

  test('a tombstone that is collected while a hint is pending', SLOW, () => {
    plant(Coordinator.prototype, 'minUndeliveredStamp', { value: () => Number.POSITIVE_INFINITY });
    plant(FallbackReplica.prototype, 'confirm', { value: () => {} });
    expectCaught('come-back', { seed: 12, keyspaces: [4] });
  });

  test('a tombstone that is collected without a delivery barrier', SLOW, () => {
    const waiting: BarrierDone[] = [];
    plant(DeliveryBarrier.prototype, 'raise', { value: (done: BarrierDone) => void waiting.push(done) });
    plant(DeliveryBarrier.prototype, 'tick', {
      value: () => {
        for (const done of waiting.splice(0)) done(Number.POSITIVE_INFINITY);
      },
    });
    // A delivery barrier matters only if messages stay in flight for long.
    const faults = { ...NO_FAULTS, delay: 0.2, reordering: 0.1, duplication: 0.2 };
    expectCaught('come-back', { seed: 8, workload: 'deletes', keyspaces: [0], faults });
  });

  test('a collection that waits for one response more than there are replicas', SLOW, () => {
    plant(TombstoneBatch.prototype, 'fits', { value: () => false });
    expectCaught('not-collected');
  });

  test('an expired key that repair revives, because expired records leave no tombstone', SLOW, () => {
    const { sweep, removeExpired } = RecordExpiry.prototype;
    const forgetting: typeof sweep = function (this: RecordExpiry, wallMs, budget) {
      return sweep.call(this, wallMs, budget, 'nothing');
    };
    plant(RecordExpiry.prototype, 'dropExpiredValue', { value: removeExpired });
    plant(RecordExpiry.prototype, 'sweep', { value: forgetting });
    // Caught on the key itself, by a read that finds the value before the expired one, or by the final check.
    expectCaught(['come-back', 'stale-read'], { seed: 6 }, ['lost-write']);
  });

  test('a DEL that writes no tombstone where the key was absent', SLOW, () => {
    const { read } = ReadCoordinator.prototype;
    const here: typeof read = function (this: ReadCoordinator, keyspace, operation, purpose, done, startedMs) {
      const isAbsent = purpose === 'removal' && this.liveHere(keyspace, operation.slot, operation.key) === undefined;
      if (!isAbsent) return read.call(this, keyspace, operation, purpose, done, startedMs);
      return done({ status: 'found', reason: '', everyReplicaResponded: true });
    };
    plant(ReadCoordinator.prototype, 'read', { value: here });
    // A first owner has every key that it coordinates, so here any owner coordinates, and many writes reach it late.
    const faults = { ...NO_FAULTS, reordering: 0.3 };
    expectCaught('stale-read', { seed: 13, workload: 'deletes', keyspaces: [5], keys: 8, durationMs: 10_000, faults });
  });
});

/** Each node drops every tombstone that is 0.3 to 0.6 s old. */
function plantCollectionByAge(): void {
  const { tick } = LeaderlessEngine.prototype;
  const seen = new WeakMap<LeaderlessEngine, { nextMs: number; young: Set<string> }>();
  plant(LeaderlessEngine.prototype, 'tick', {
    value: function (this: LeaderlessEngine): void {
      tick.call(this);
      const nowMs = this.context.clock.monotonicMs();
      const state = seen.get(this) ?? { nextMs: 0, young: new Set() };
      seen.set(this, state);
      if (nowMs < state.nextMs) return;
      const young = new Set<string>();
      for (const keyspace of this.keyspaces.values()) {
        for (let slot = 0; slot < SLOT_COUNT; slot++) {
          if (keyspace.store.accounts.recordsIn(slot) === keyspace.store.accounts.keysIn(slot)) continue;
          for (const entry of tombstonesFrom(keyspace.store, slot, 0, Number.POSITIVE_INFINITY).entries) {
            const id = `${keyspace.db} ${slot} ${entry.hash} ${entry.dot.stamp}`;
            if (state.young.has(id)) collectTombstone(keyspace, entry);
            else young.add(id);
          }
        }
      }
      state.young = young;
      state.nextMs = nowMs + 300;
    },
  });
}
