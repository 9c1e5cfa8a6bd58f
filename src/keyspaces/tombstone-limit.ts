import type { StringsAndCollections } from './crdt/all-keys.ts';

/** The limit on tombstones while a member is down, in a keyspace without `maxmemory`. */
const UNLIMITED_TOMBSTONE_BYTES = 1 << 30;

/** The memory that collecting all tombstones would free, including the index entries of deleted collections. */
export function tombstoneBytesOf({ store, collections }: StringsAndCollections): number {
  return store.memory.tombstoneBytes + (collections.records.index?.deletedBytes.total ?? 0);
}

/**
 * Whether tombstones take a quarter of the memory limit, or 1 GiB without one. `TombstoneHorizon` may then remove a
 * dead member that blocks their garbage collection. Fields of expired collections wait for that member too, and are
 * counted.
 */
export function hasTooManyTombstones(keyspace: StringsAndCollections, maxMemoryBytes: number): boolean {
  const bytes = tombstoneBytesOf(keyspace) + (keyspace.collections.records.index?.expiredBytes.total ?? 0);
  return bytes >= (maxMemoryBytes === 0 ? UNLIMITED_TOMBSTONE_BYTES : maxMemoryBytes / 4);
}
