import type { VictimSource } from '../../engine-host/clock-hand.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import { keysInSlot, type StringsAndCollections } from '../crdt/all-keys.ts';
import { CollectionStats } from '../crdt/collection-stats.ts';
import { expiryNameOf } from '../crdt/field-names.ts';
import { MAX_FIELDS } from '../crdt/limits.ts';

/** A record's share of its hash table, and its padding. */
export const RECORD_OVERHEAD_BYTES = 24;

/**
 * The strings and the CRDT collections of a keyspace, in the slots that `isEvictable` accepts.
 *
 * @param mayLackFields whether evicting a collection of the slot could leave a part of it on other nodes.
 */
export function sourcesOf(
  { store, collections }: StringsAndCollections,
  isEvictable: (slot: number) => boolean,
  mayLackFields: (slot: number) => boolean,
): readonly VictimSource[] {
  const entries = collections.records.index?.entries;
  const strings: VictimSource = {
    store,
    isSparse: slot =>
      entries !== undefined && store.accounts.recordsIn(slot) - keysInSlot({ store, collections }, slot) > MAX_FIELDS,
    candidateAt(slot, ref) {
      if (store.records.isTombstone(ref) || (entries !== undefined && store.records.isField(ref)) || !isEvictable(slot))
        return undefined;
      const atMs = store.records.expiryAtMs(ref);
      const bytes = store.records.bytesOf(ref) + RECORD_OVERHEAD_BYTES;
      return { stamp: store.records.stampOf(ref), expiryAtMs: atMs === NEVER ? undefined : atMs, bytes };
    },
  };
  if (entries === undefined) return [strings];
  const others: VictimSource = {
    store: entries,
    candidateAt(slot, ref) {
      const { fields, expiries, isMap, newest, atMs, lastWriteMs, bytes } = CollectionStats.read(
        entries.records.valueView(ref),
      );
      if (fields + expiries === 0 || !isEvictable(slot) || mayLackFields(slot)) return undefined;
      const overhead = entries.records.bytesOf(ref) + (isMap ? 1 : fields + expiries) * RECORD_OVERHEAD_BYTES;
      // Fields that were written after the expiry have no TTL.
      const isPersistent = atMs === NEVER || (fields > 0 && lastWriteMs >= atMs);
      return { stamp: newest, expiryAtMs: isPersistent ? undefined : atMs, bytes: bytes + overhead };
    },
  };
  return [strings, others];
}

/** The record of a client's key that holds its string, if that is no tombstone. */
export function stringRecordOf({ store }: StringsAndCollections, key: Buffer): readonly Buffer[] {
  const ref = store.find(slotOf(key), store.hashOf(key), key);
  return ref === NO_RECORD || store.records.isTombstone(ref) ? [] : [key];
}

/** The keys of the records that the eviction of a client's key deletes. The store must not change while they are read. */
export function* liveRecordsOf(keyspace: StringsAndCollections, key: Buffer): Generator<Buffer, void> {
  const { collections } = keyspace;
  yield* stringRecordOf(keyspace, key);
  if (!collections.has(slotOf(key), key)) return;
  for (const { register } of collections.records.lifetimesOf(key)) yield fieldKeyOf(key, expiryNameOf(register));
  for (const { name } of collections.records.unexpiredOf(key, 0)) yield fieldKeyOf(key, name);
}
