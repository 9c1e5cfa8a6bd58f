import { fieldKeyOf } from '../../lib/field-key.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { StringsAndCollections } from '../crdt/all-keys.ts';
import { CollectionStats } from '../crdt/collection-stats.ts';
import { isDeletionName, isExpiryName } from '../crdt/field-names.ts';
import type { VictimSource } from './clock-hand.ts';

/** A record's share of its hash table, and its padding. */
const RECORD_OVERHEAD_BYTES = 24;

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

/**
 * The keys of all live records of a client's key. Fields precede the expiry that may hide them, and the string comes
 * last, because it hides all fields. A deletion register is left to the sweeper: other replicas may still need it.
 */
export function liveRecordsOf({ store, collections }: StringsAndCollections, key: Buffer): readonly Buffer[] {
  const slot = slotOf(key);
  const ref = store.find(slot, store.hashOf(key), key);
  const string = ref === NO_RECORD || store.records.isTombstone(ref) ? [] : [key];
  if (!collections.has(slot, key)) return string;
  const live = collections.records.liveOf(key).filter(({ name }) => !isDeletionName(name));
  const ordered = live.toSorted((a, b) => Number(isExpiryName(a.name)) - Number(isExpiryName(b.name)));
  return [...ordered.map(({ name }) => fieldKeyOf(key, name)), ...string];
}
