import { slotOf } from '../../protocol/redis/slots.ts';
import { type PositionedKeys, pageOf, type ScanPosition } from '../../storage/operations/key-page.ts';
import { NO_RECORD, type RecordStore } from '../../storage/record-store.ts';
import type { CrdtCollections } from './crdt-collections.ts';

/** A keyspace whose store holds strings and the fields of CRDT collections. */
export interface StringsAndCollections {
  readonly store: RecordStore;
  readonly collections: CrdtCollections;
}

/** Key counts and memory usage for `INFO`. Expired keys count until their expiry is detected. */
export function sizesOf({ store, collections }: StringsAndCollections): {
  readonly keys: number;
  readonly tombstones: number;
  readonly tombstoneBytes: number;
  readonly expiring: number;
  readonly usedBytes: number;
  readonly reservedBytes: number;
  readonly filledPages: number;
} {
  const { index, deadlines } = collections.records;
  return {
    keys: store.accounts.keyCount - (index?.surplus.total ?? 0),
    tombstones: store.accounts.tombstoneCount,
    tombstoneBytes: Math.round(store.memory.tombstoneBytes),
    expiring: store.accounts.expiringCount + (index?.expiringCount.total ?? 0) - (deadlines?.count ?? 0),
    usedBytes: store.memory.usedBytes + collections.usedBytes,
    reservedBytes: store.memory.reservedBytes + collections.reservedBytes,
    filledPages: store.memory.filledPages,
  };
}

/** The memory that collecting all tombstones would free, including the index entries of deleted collections. */
export function tombstoneBytesOf({ store, collections }: StringsAndCollections): number {
  return store.memory.tombstoneBytes + (collections.records.index?.deletedBytes.total ?? 0);
}

export function hasLiveString(store: RecordStore, key: Uint8Array, wallMs: number): boolean {
  const ref = store.find(slotOf(key), store.hashOf(key), key);
  return ref !== NO_RECORD && store.records.isLive(ref, wallMs);
}

export function keysInSlot({ store, collections }: StringsAndCollections, slot: number): number {
  return store.accounts.keysIn(slot) - (collections.records.index?.surplus.of(slot) ?? 0);
}

/** Like `pageOf`, for keys of all types. @param isListed selects the slots to list. */
export function pageOfKeys(
  { store, collections }: StringsAndCollections,
  from: ScanPosition,
  limit: number,
  nowMs: number,
  isListed: (slot: number) => boolean = () => true,
): PositionedKeys {
  const entries = collections.records.index?.entries;
  const strings = pageOf(
    store,
    from,
    limit,
    (ref, slot) =>
      isListed(slot) && store.records.isLive(ref, nowMs) && (entries === undefined || !store.records.isField(ref)),
  );
  if (entries === undefined) return strings;
  const others = pageOf(entries, from, limit, (_, slot) => isListed(slot));
  const isCollection = (key: Buffer): boolean =>
    !hasLiveString(store, key, nowMs) && collections.find(key, nowMs) !== undefined;
  const next = Math.min(strings.next, others.next);
  const positioned = [
    ...positionedIn(strings, next),
    ...positionedIn(others, next).filter(({ key }) => isCollection(key)),
  ].sort((a, b) => a.position - b.position);
  return { keys: positioned.map(({ key }) => key), positions: positioned.map(({ position }) => position), next };
}

function positionedIn(
  { keys, positions }: PositionedKeys,
  end: ScanPosition,
): readonly { key: Buffer; position: ScanPosition }[] {
  return keys.map((key, i) => ({ key, position: positions[i]! })).filter(({ position }) => position < end);
}
