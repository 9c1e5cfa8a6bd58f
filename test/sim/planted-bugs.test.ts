// @module-tag heavy
import { describe, test } from 'vitest';
import { AntiEntropy } from '../../src/dynamo/anti-entropy/anti-entropy.ts';
import { BatchedReads } from '../../src/dynamo/coordinator/batched-reads.ts';
import { Forwarder } from '../../src/dynamo/coordinator/forwarder.ts';
import { ReadCoordinator } from '../../src/dynamo/coordinator/read-coordinator.ts';
import { FallbackReplica } from '../../src/dynamo/hinted-handoff/fallback-replica.ts';
import { SloppyQuorum } from '../../src/dynamo/hinted-handoff/sloppy-quorum.ts';
import { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { SlotMerges } from '../../src/dynamo/keyspace/slot-merges.ts';
import { WriteQuorum } from '../../src/dynamo/keyspace/write-quorum.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { SlotAccounts } from '../../src/storage/hash-table/slot-accounts.ts';
import { RecordDigests } from '../../src/storage/record-digests.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

describe('the simulator catches within 50 seeds', () => {
  test('a merge that prefers the older record', SLOW, () => {
    const { merge } = RecordStore.prototype;
    const older: typeof merge = function (this: RecordStore, slot, hash, key, record) {
      const ref = this.find(slot, hash, key);
      const isNewer = ref !== 0 && record.dot.stamp > this.records.stampOf(ref);
      return isNewer ? 'stored' : merge.call(this, slot, hash, key, record);
    };
    plant(RecordStore.prototype, 'merge', { value: older });
    expectCaught('stale-read');
  });

  test('a coordinator that acknowledges early', SLOW, () => {
    plant(WriteQuorum.prototype, 'reached', { get: () => true });
    expectCaught('stale-read', { seed: 6 });
  });

  test('a replica that confirms whatever version a batched read names', SLOW, () => {
    const { onReply } = BatchedReads.prototype;
    const agreeing: typeof onReply = function (this: BatchedReads, from, { id }) {
      onReply.call(this, from, { id, others: [] });
    };
    plant(BatchedReads.prototype, 'onReply', { value: agreeing });
    // The bug also shows as values that replace each other in a cycle.
    expectCaught('stale-read', { seed: 5 }, ['step-back']);
  });

  test('a rebuilding replica that responds as if it were complete', SLOW, () => {
    plantUnmarkedRebuild();
    expectCaught('stale-read', { seed: 3 });
  });

  test('a hint that counts towards a strict W', SLOW, () => {
    for (const { prototype } of [SloppyQuorum, FallbackReplica])
      plant(prototype, 'mayUseFallbacks', { value: () => true });
    // Fallback replicas are used only while owners are unreachable.
    expectCaught('stale-read', { keyspaces: [5], faults: { ...NO_FAULTS, partition: 40 } });
  });

  test('a digest that forgets to subtract', SLOW, () => {
    const { remove } = SlotAccounts.prototype;
    const { toggle } = RecordDigests.prototype;
    let leaving = false;
    const forgetful: typeof remove = function (this: SlotAccounts, ...record) {
      leaving = true;
      remove.apply(this, record);
    };
    const adding: typeof toggle = function (this: RecordDigests, ...record) {
      if (!leaving) toggle.apply(this, record);
      leaving = false;
    };
    plant(SlotAccounts.prototype, 'remove', { value: forgetful });
    plant(RecordDigests.prototype, 'toggle', { value: adding });
    expectCaught('not-converged', { seed: 1, nodes: 3, durationMs: 4_000, keyspaces: [0], faults: NO_FAULTS });
  });

  test('anti-entropy that accepts a version older than the stored one', SLOW, () => {
    const { merge } = RecordStore.prototype;
    const { onPageReply } = AntiEntropy.prototype;
    let isTaking = false;
    const taking: typeof onPageReply = function (this: AntiEntropy, from, reply) {
      isTaking = true;
      onPageReply.call(this, from, reply);
      isTaking = false;
    };
    const backward: typeof merge = function (this: RecordStore, slot, hash, key, record) {
      const ref = this.find(slot, hash, key);
      if (isTaking && ref !== 0 && record.dot.stamp < this.records.stampOf(ref)) this.remove(slot, hash, key);
      return merge.call(this, slot, hash, key, record);
    };
    plant(AntiEntropy.prototype, 'onPageReply', { value: taking });
    plant(RecordStore.prototype, 'merge', { value: backward });
    expectCaught(['lost-write', 'step-back', 'come-back'], { seed: 8, keyspaces: [0] }, ['divergence']);
  });

  test('a write that waits for all replicas', SLOW, () => {
    const { writeQuorum } = Keyspace.prototype;
    const ofAll: typeof writeQuorum = function (this: Keyspace, slot) {
      return writeQuorum.call(this, slot, 'all');
    };
    plant(Keyspace.prototype, 'writeQuorum', { value: ofAll });
    // Above W = 1 a write may be restamped after a read at R = 1 has returned it.
    expectCaught('unavailable', { seed: 2 }, ['step-back']);
  });

  test('a read that finds another key of the slot', () => {
    const { liveHere } = ReadCoordinator.prototype;
    const another: typeof liveHere = function (this: ReadCoordinator, keyspace, slot, key) {
      let found = liveHere.call(this, keyspace, slot, key);
      keyspace.store.scan(slot, 0, Number.POSITIVE_INFINITY, ref => {
        found ??= liveHere.call(this, keyspace, slot, keyspace.store.records.keyOf(ref));
      });
      return found;
    };
    plant(ReadCoordinator.prototype, 'liveHere', { value: another });
    expectCaught('invented-value');
  });

  test('a second coordinator for a forwarded write that had arrived', SLOW, () => {
    plant(Forwarder.prototype, 'mayHaveSecondCoordinator', { value: () => true });
    // One coordinator may apply a conditional write while the other replies that its condition has failed.
    expectCaught('two-coordinators', { seed: 2 }, ['invented-value']);
  });
});

/** Only anti-entropy knows that a slot is rebuilding, and it rebuilds the slot correctly. */
function plantUnmarkedRebuild(): void {
  const { isPending } = SlotMerges.prototype;
  let depth = 0;
  for (const name of ['onRoot', 'onDiffering', 'onPageReply', 'tick'] as const) {
    const method = AntiEntropy.prototype[name] as (...args: unknown[]) => void;
    const remembering = function (this: AntiEntropy, ...args: unknown[]): void {
      depth++;
      try {
        method.apply(this, args);
      } finally {
        depth--;
      }
    };
    plant(AntiEntropy.prototype, name, { value: remembering });
  }
  const forgetful = function (this: SlotMerges, slot: number): boolean {
    return depth > 0 && isPending.call(this, slot);
  };
  plant(SlotMerges.prototype, 'isPending', { value: forgetful });
}
