import type { StringsAndCollections } from './fields/all-keys.ts';

/** How much tombstones may take in a keyspace without a memory limit while a member is down. */
const UNLIMITED_TOMBSTONE_BYTES = 1 << 30;

/**
 * Whether tombstones take a quarter of the memory limit, or 1 GiB without one. Then they cost more than a member that is
 * down is worth (`TombstoneHorizon`). The fields of expired collections wait for that member, too.
 */
export function hasTooManyTombstones({ store, collections }: StringsAndCollections, maxMemoryBytes: number): boolean {
  const bytes = store.tombstoneBytes + (collections.records.index?.expiredBytes ?? 0);
  return bytes >= (maxMemoryBytes === 0 ? UNLIMITED_TOMBSTONE_BYTES : maxMemoryBytes / 4);
}
