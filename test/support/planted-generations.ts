import { ReplicaExchange } from '../../src/dynamo/anti-entropy/replica-exchange.ts';
import { Stability } from '../../src/mirror/stability.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { begunAfter, recordOf, stateOf } from '../../src/storage/records/generations.ts';
import { RecordMerger } from '../../src/storage/records/record-merger.ts';
import { plant } from './plant.ts';

/** All generations of a counter share the expiry of its base, and each process has one total. */
export function plantOneExpiry(): void {
  plant(RecordMerger.prototype, 'isFlat', { get: () => true });
}

/** A `DEL` ends the generations that it has seen, instead of resetting their totals. */
export function plantDeletionOfGenerations(): void {
  const { putValue } = RecordStore.prototype;
  plant(RecordStore.prototype, 'putValue', {
    value: function (this: RecordStore, ...args: Parameters<typeof putValue>): number {
      const [slot, hash, key, value, stamp] = args;
      const record = this.records.read(putValue.apply(this, args));
      if (value === undefined && record.counter !== undefined) {
        const state = { ...begunAfter(stateOf(this.actors, record), stamp - 1), endedUpTo: stamp - 1 };
        this.merge(slot, hash, key, { ...record, ...recordOf(this.actors, state) });
      }
      return this.find(slot, hash, key);
    },
  });
}

/** A process folds its predecessors' totals without waiting for the other replicas. */
export function plantFoldingAtOnce(): void {
  for (const { prototype } of [ReplicaExchange, Stability]) plant(prototype, 'hasSpread', { value: () => true });
}
