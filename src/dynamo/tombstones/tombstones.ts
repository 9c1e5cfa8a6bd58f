import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { DELETED } from '../../storage/records/record.ts';
import { isSameVersion, storedVersionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { TombstoneEntry } from '../wire/tombstone-messages.ts';

/** Some tombstones of one slot. */
export interface TombstonePage {
  readonly entries: readonly TombstoneEntry[];
  /** The hash from which to continue, −1 at the end of the slot. */
  readonly nextHash: number;
  /** Records examined. */
  readonly visited: number;
}

/** Finds the tombstones among the next `limit` records of a slot. Records with the same hash stay together. */
export function tombstonesFrom(store: RecordStore, slot: number, fromHash: number, limit: number): TombstonePage {
  const entries: TombstoneEntry[] = [];
  let visited = 0;
  const nextHash = store.scan(slot, fromHash, limit, (ref, hash) => {
    visited++;
    if (store.records.isTombstone(ref)) entries.push({ slot, hash, ...storedVersionOf(store, ref)! });
  });
  return { entries, nextHash, visited };
}

/**
 * Whether this replica holds exactly this version as a tombstone. An expired value is dropped first, so a replica that
 * reports true never sends the value again.
 */
export function holdsTombstone({ store, collections }: Keyspace, entry: TombstoneEntry, wallMs: number): boolean {
  const ref = recordOf(store, entry);
  if (ref === NO_RECORD || store.fieldMaps.mayOutlive(entry.slot, store.records.keyView(ref))) return false;
  if (collections.hidesFields(entry.slot, store.records.keyView(ref))) return false;
  return (
    store.records.isTombstone(ref) ||
    store.expiry.dropExpiredValue(entry.slot, entry.hash, store.records.keyOf(ref), wallMs)
  );
}

/**
 * Removes the tombstone and remembers it, unless the key has another version by now. Evicted keys are too many to be
 * worth remembering.
 *
 * @returns whether it was removed.
 */
export function collectTombstone({ store, collected }: Keyspace, entry: TombstoneEntry): boolean {
  const { slot, hash } = entry;
  const ref = recordOf(store, entry);
  if (ref === NO_RECORD || !store.records.isTombstone(ref)) return false;
  if (store.fieldMaps.mayOutlive(slot, store.records.keyView(ref))) return false;
  const isEvicted = store.records.expiryAtMs(ref) === DELETED && !store.records.isField(ref);
  store.remove(slot, hash, store.records.keyOf(ref));
  if (!isEvicted) collected.add(slot, hash, entry);
  return true;
}

/** The record that this store holds in this version, or `NO_RECORD`. */
function recordOf(store: RecordStore, entry: TombstoneEntry): RecordRef {
  const { slot, hash } = entry;
  const isWanted = (ref: RecordRef): boolean => isSameVersion(storedVersionOf(store, ref), entry);
  const first = store.firstWithHash(slot, hash);
  if (first === NO_RECORD || isWanted(first)) return first;
  let found = NO_RECORD;
  store.scan(slot, hash, 1, (ref, at) => {
    if (at === hash && isWanted(ref)) found = ref;
  });
  return found;
}
