import { describe, test } from 'vitest';
import { TombstoneBatch } from '../../src/dynamo/tombstones/tombstone-batch.ts';
import { clientKeyOf, fieldKeyOf, isFieldKey } from '../../src/lib/field-key.ts';
import { CollectionChanges } from '../../src/records/crdt/collection-changes.ts';
import { CollectionDeleter } from '../../src/records/crdt/collection-deleter.ts';
import { CrdtCollections } from '../../src/records/crdt/crdt-collections.ts';
import { DeletedWrites } from '../../src/records/crdt/deletion-crdt.ts';
import { valueOfExpiry } from '../../src/records/crdt/expiry-crdt.ts';
import { FieldIndexer } from '../../src/records/crdt/field-indexer.ts';
import type { FieldRecords, KeyState } from '../../src/records/crdt/field-records.ts';
import {
  deletionOf,
  expiryChangeOf,
  expiryDeletionOf,
  type RecordChange,
} from '../../src/records/crdt/record-changes.ts';
import { type FaultRates, NO_FAULTS, type SimulationOptions } from '../../src/sim/index.ts';
import { NO_RECORD, RecordStore } from '../../src/storage/record-store.ts';
import { DELETED, NEVER } from '../../src/storage/records/record.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { fieldsIn, partitionedFields } from './field-runs.ts';
import { expectCaught } from './planting.ts';

const { merge } = RecordStore.prototype;

/** Alters the changes of each command that writes to a collection. */
function plantInWrites(
  alter: (changes: RecordChange[], state: KeyState, records: FieldRecords) => RecordChange[],
): void {
  const { of } = CollectionChanges.prototype;
  const { stateOf } = CrdtCollections.prototype;
  let records: FieldRecords;
  const noting: typeof stateOf = function (this: CrdtCollections, ...args) {
    records = this.records;
    return stateOf.apply(this, args);
  };
  const altering: typeof of = function (this: CollectionChanges, state, ...rest) {
    const changes = of.call(this, state, ...rest);
    return typeof changes === 'string' || changes.length === 0 ? changes : alter(changes, state, records);
  };
  plant(CrdtCollections.prototype, 'stateOf', { value: noting });
  plant(CollectionChanges.prototype, 'of', { value: altering });
}

/** Five seconds in one keyspace, with only the faults that a bug needs. */
function briefly(db: number, seed: number, faults: Partial<FaultRates> = {}): Partial<SimulationOptions> {
  return { ...fieldsIn(db), seed, nodes: 3, durationMs: 5_000, faults: { ...NO_FAULTS, ...faults } };
}

describe('the simulator catches within 50 seeds', () => {
  test('a deletion of a field that loses against the version that it has seen', SLOW, () => {
    const reviving: typeof merge = function (this: RecordStore, slot, hash, key, record) {
      const ref = this.find(slot, hash, key);
      const isOfDeleted =
        ref !== NO_RECORD && this.records.expiryAtMs(ref) === DELETED && this.records.stampOf(ref) === record.dot.stamp;
      if (isOfDeleted && record.value !== undefined) this.remove(slot, hash, key);
      else if (ref !== NO_RECORD && record.expiry?.atMs === DELETED) return 'same';
      return merge.call(this, slot, hash, key, record);
    };
    plant(RecordStore.prototype, 'merge', { value: reviving });
    expectCaught(['come-back', 'step-back'], briefly(0, 1));
  });

  test('a deletion of a field that removes a later write', SLOW, () => {
    const greedy: typeof merge = function (this: RecordStore, slot, hash, key, record) {
      const ref = this.find(slot, hash, key);
      if (ref === NO_RECORD || this.records.expiryAtMs(ref) !== DELETED || record.counter !== undefined)
        return merge.call(this, slot, hash, key, record);
      const expiry = { dot: { ...record.dot, stamp: record.dot.stamp + 1 }, atMs: DELETED };
      return merge.call(this, slot, hash, key, { ...record, value: undefined, expiry: record.expiry ?? expiry });
    };
    plant(RecordStore.prototype, 'merge', { value: greedy });
    expectCaught('stale-read', briefly(1, 1));
  });

  test('a merge that keeps the increments of only one side', SLOW, () => {
    const replacing: typeof merge = function (this: RecordStore, slot, hash, key, record) {
      const ref = this.find(slot, hash, key);
      if (ref === NO_RECORD || record.counter === undefined) return merge.call(this, slot, hash, key, record);
      if (this.records.stampOf(ref) >= record.dot.stamp) return 'same';
      this.remove(slot, hash, key);
      return merge.call(this, slot, hash, key, record);
    };
    plant(RecordStore.prototype, 'merge', { value: replacing });
    expectCaught('wrong-sum', briefly(1, 2, { partition: 40 }), ['divergence']);
  });

  test('a tombstone of a field that is collected although a replica lacks it', SLOW, () => {
    const { count } = TombstoneBatch.prototype;
    const trusting: typeof count = function (this: TombstoneBatch, reply) {
      count.call(this, { ...reply, held: reply.held.map(() => 1) });
    };
    plant(TombstoneBatch.prototype, 'count', { value: trusting });
    expectCaught(['come-back', 'step-back'], briefly(0, 6, { loss: 0.2 }));
  });

  test('a sweep that deletes the expiry and leaves the fields', SLOW, () => {
    const { sweep } = CrdtCollections.prototype;
    const hasty: typeof sweep = function (this: CrdtCollections, key, knownUpToMs) {
      const step = sweep.call(this, key, knownUpToMs);
      const registers = this.records.lifetimesOf(key);
      if (step.changes.length === 0) return step;
      return { changes: registers.map(each => expiryDeletionOf(key, each)), deletes: 'registers' };
    };
    plant(CrdtCollections.prototype, 'sweep', { value: hasty });
    // If the key has been recreated with a long TTL, the fields stay hidden, but are never deleted.
    expectCaught(['come-back', 'not-collected'], briefly(2, 5));
  });

  test('a write that deletes the fields which have expired as far as its node knows', SLOW, () => {
    plantInWrites((changes, { key, visible }, records) => {
      const expired = records.fieldsOf(key).filter(field => records.hasExpired(field, visible.cutoffMs));
      return [...expired.map(({ name }) => deletionOf(fieldKeyOf(key, name))), ...changes];
    });
    expectCaught('lost-write', { ...partitionedFields(2), seed: 3 });
  });

  test('an EXPIRE of a recreated key that overwrites an extension which its node has missed', SLOW, () => {
    const { changesFor } = CrdtCollections.prototype;
    const overwriting: typeof changesFor = function (this: CrdtCollections, bytes, mutation, before, nowMs) {
      const changes = changesFor.call(this, bytes, mutation, before, nowMs);
      if (mutation.kind !== 'expire' || changes[0]?.mutation.kind !== 'set') return changes;
      const { key, visible } = this.stateOf(bytes, nowMs);
      return [expiryChangeOf(key, 0, valueOfExpiry({ atMs: mutation.atMs, cutoffMs: visible.cutoffMs }), nowMs)];
    };
    plant(CrdtCollections.prototype, 'changesFor', { value: overwriting });
    expectCaught('lost-write', { ...partitionedFields(2), seed: 11 });
  });

  test.each([
    { what: 'moves the expiry by a millisecond', kind: 'invented-value', changed: (atMs: number) => atMs + 1 },
    { what: 'removes the expiry', kind: 'lost-write', changed: () => NEVER },
  ] as const)('a write that $what', ({ kind, changed }) => {
    plantInWrites((changes, { key, stats, nowMs }) => {
      if (stats === undefined || stats.atMs <= nowMs) return changes;
      const expiry = valueOfExpiry({ atMs: changed(stats.atMs), cutoffMs: stats.cutoffMs });
      return [...changes, expiryChangeOf(key, 0, expiry, nowMs)];
    });
    expectCaught([kind, 'stale-read'], briefly(1, 3));
  });

  test('a deletion register that also removes later writes', SLOW, () => {
    const { covers } = DeletedWrites.prototype;
    const greedy: typeof covers = function (this: DeletedWrites, write) {
      return covers.call(this, { ...write, stamp: 1 });
    };
    plant(DeletedWrites.prototype, 'covers', { value: greedy });
    expectCaught(['stale-read', 'lost-write', 'divergence', 'wrong-sum'], briefly(1, 3));
  });

  test('a deletion register that is removed before its fields', SLOW, () => {
    const { owedChangesOf } = CollectionDeleter.prototype;
    const hasty: typeof owedChangesOf = function (this: CollectionDeleter, key) {
      return owedChangesOf.call(this, key).length === 0 ? [] : registersOf(this, key);
    };
    const registers = new WeakMap<CollectionDeleter, RecordChange[]>();
    const registersOf = (deleter: CollectionDeleter, key: Buffer): RecordChange[] =>
      (registers.get(deleter) ?? []).filter(change => key.equals(clientKeyOf(change.key))).slice(-1);
    const { changesOf } = CollectionDeleter.prototype;
    const noting: typeof changesOf = function (this: CollectionDeleter, ...args) {
      const changes = changesOf.apply(this, args);
      if (changes[0]?.mutation.kind === 'set') registers.getOrInsert(this, []).push(deletionOf(changes[0].key));
      return changes;
    };
    plant(CollectionDeleter.prototype, 'changesOf', { value: noting });
    plant(CollectionDeleter.prototype, 'owedChangesOf', { value: hasty });
    expectCaught(['stale-read', 'come-back'], briefly(1, 3));
  });

  test('a flush that leaves the fields', SLOW, () => {
    const { flush } = RecordStore.prototype;
    const sparing: typeof flush = function (this: RecordStore, stamp) {
      const kept: Parameters<RecordStore['put']>[] = [];
      for (const slot of this.slots.toArray()) {
        this.scan(slot, 0, Number.POSITIVE_INFINITY, (ref, hash) => {
          if (isFieldKey(this.records.keyOf(ref)))
            kept.push([slot, hash, this.records.keyOf(ref), this.records.read(ref)]);
        });
      }
      flush.call(this, stamp);
      for (const each of kept) this.put(...each);
    };
    plant(RecordStore.prototype, 'flush', { value: sparing });
    expectCaught(['stale-read', 'wrong-sum'], briefly(1, 4));
  });

  test('a flush that the field index misses', SLOW, () => {
    plant(FieldIndexer.prototype, 'cleared', { value: () => {} });
    expectCaught(['stale-read', 'wrong-sum', 'exception'], briefly(1, 4));
  });
});
