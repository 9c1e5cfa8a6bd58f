import type { Databases } from '../../types/dataset/databases.ts';

/** Added to the size of the keys, so that the fixed cost of an index does not pass for the cost of its first keys. */
const DAMPING_SHARE = 1 / 64;

/**
 * The part of a shard's memory limit that its keys may fill. Replicas differ in the size of their indexes, so the
 * leader's decide. Keys are indexed only after their entry, so the free memory is divided in the current proportion.
 */
export function limitOfKeys(limitBytes: number, databases: Databases): number {
  const keyBytes = databases.shared.bytes;
  const indexBytes = databases.sum(dataset => dataset.indexBytes);
  const freeBytes = Math.max(0, limitBytes - keyBytes - indexBytes);
  const indexShare = indexBytes / (indexBytes + keyBytes + DAMPING_SHARE * limitBytes);
  return Math.max(1, limitBytes - indexBytes - Math.floor(indexShare * freeBytes));
}
