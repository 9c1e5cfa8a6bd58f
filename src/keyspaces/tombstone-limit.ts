import type { StringsAndCollections } from './crdt/all-keys.ts';

/** The limit on tombstones while a member is down, in a keyspace without `maxmemory`. */
const UNLIMITED_TOMBSTONE_BYTES = 1 << 30;

/**
 * Whether tombstones take a quarter of the memory limit, or 1 GiB without one. `TombstoneHorizon` may then remove a
 * dead member that blocks their garbage collection. Fields of expired collections and the index entries of deleted ones
 * wait for that member too, and are counted.
 */
export function hasTooManyTombstones({ store, collections }: StringsAndCollections, maxMemoryBytes: number): boolean {
  const bytes = store.tombstoneBytes + (collections.records.index?.garbageBytes ?? 0);
  return bytes >= (maxMemoryBytes === 0 ? UNLIMITED_TOMBSTONE_BYTES : maxMemoryBytes / 4);
}
