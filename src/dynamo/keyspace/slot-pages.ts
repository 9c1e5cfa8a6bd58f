import { BODY_THRESHOLD_BYTES } from '../../engine-host/wire/message-type.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { isSameVersion, storedVersionOf } from '../../storage/records/versions.ts';
import type { KeyedRecord, PageEntry, SyncPage, SyncPageReply } from '../wire/sync-messages.ts';

/** The limit on records per page, except that records with the same hash stay together. */
const PAGE_ENTRIES = 512;
/** A reply ends when it has grown to this size. The next page continues from there. */
const PAGE_BYTES = 128 * 1024;
/** Or when it has this many fields. Storing one also changes two trees, and a peer stores a page without yielding. */
const PAGE_FIELDS = 256;
/** Estimated size of a record in a reply, besides key and value. So tombstones fill a page, too. */
const RECORD_BYTES = 64;

/** Describes this store's records from `fromHash` to `lastHash`, as many as fit on one page. */
export function describePage(
  store: RecordStore,
  slot: number,
  fromHash: number,
  lastHash: number,
): { toHash: number; entries: PageEntry[] } {
  const entries: PageEntry[] = [];
  const describe = (ref: RecordRef, hash: number): void => {
    entries.push({ hash, ...storedVersionOf(store, ref)! });
  };
  const next = store.scan(slot, fromHash, PAGE_ENTRIES, describe, lastHash);
  return { toHash: next < 0 ? lastHash : next - 1, entries };
}

/**
 * Compares a peer's page with this store. The reply contains the records that the peer lacks, unless it only offers its
 * own, and the hashes missing here.
 */
export function respondToPage(store: RecordStore, page: SyncPage): SyncPageReply {
  const { round, db, slot, fromHash, toHash } = page;
  const theirs = groupByHash(page.entries);
  const records: KeyedRecord[] = [];
  let [bytes, fields] = [0, 0];
  const compare = (ref: RecordRef, hash: number): void => {
    if (removeMatching(theirs, store, ref, hash) || page.isOffer) return;
    const record = { key: store.records.keyOf(ref), record: store.records.read(ref) };
    records.push(record);
    bytes += sizeOf(record);
    if (store.records.isField(ref)) fields++;
  };
  let nextHash = fromHash;
  while (nextHash >= 0) {
    nextHash = store.scan(slot, nextHash, 1, compare, toHash);
    if (bytes >= PAGE_BYTES || fields >= PAGE_FIELDS) break;
    // A large value is sent as the body of the message, which has only one.
    if ((records.at(-1)?.record.value?.length ?? 0) >= BODY_THRESHOLD_BYTES) break;
  }
  const covered = nextHash < 0 ? toHash + 1 : nextHash;
  const wanted = [...theirs.keys()].filter(hash => hash < covered);
  return { round, db, slot, fromHash, nextHash: covered, wanted, records };
}

/** The estimated size of a record in a message. */
export function sizeOf({ key, record }: KeyedRecord): number {
  return RECORD_BYTES + key.length + (record.value?.length ?? 0);
}

/** All records under these hashes. */
export function recordsUnder(store: RecordStore, slot: number, hashes: readonly number[]): KeyedRecord[] {
  const records: KeyedRecord[] = [];
  for (const wanted of hashes) {
    store.scan(slot, wanted, 1, (ref, hash) => {
      if (hash === wanted) records.push({ key: store.records.keyOf(ref), record: store.records.read(ref) });
    });
  }
  return records;
}

function groupByHash(entries: readonly PageEntry[]): Map<number, PageEntry[]> {
  const groups = new Map<number, PageEntry[]>();
  for (const entry of entries) {
    groups.getOrInsertComputed(entry.hash, () => []).push(entry);
  }
  return groups;
}

/** Removes the peer's entry for exactly this version. @returns false if there is none. */
function removeMatching(theirs: Map<number, PageEntry[]>, store: RecordStore, ref: RecordRef, hash: number): boolean {
  const group = theirs.get(hash);
  if (group === undefined) return false;
  const version = storedVersionOf(store, ref);
  const at = group.findIndex(entry => isSameVersion(version, entry));
  if (at < 0) return false;
  group.splice(at, 1);
  if (group.length === 0) theirs.delete(hash);
  return true;
}
