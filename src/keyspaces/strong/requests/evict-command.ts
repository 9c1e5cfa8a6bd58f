import type { Dataset } from '../../../data/dataset.ts';

/** `evict version key…`: an internal command that deletes the keys, unless they have changed since that version. */
export const EVICT = 'evict';

/** @param version the keyspace's version when the keys were chosen. */
export function evictCommand(version: number, keys: readonly Buffer[]): readonly Buffer[] {
  return [Buffer.from(EVICT), Buffer.from(String(version)), ...keys];
}

/**
 * Runs `evictCommand`. A key that has changed may have lost its expiry, or be another one after `SWAPDB`.
 *
 * @param evicted is called for each key that was deleted.
 */
export function evict(dataset: Dataset, args: readonly Buffer[], evicted: (key: Buffer) => void): void {
  const chosenAt = Number(args[1]!.toString('latin1'));
  for (let i = 2; i < args.length; i++) {
    const key = args[i]!;
    if (!dataset.has(key)) dataset.removeExpired(key);
    else if (dataset.versionOf(key) <= chosenAt && dataset.remove(key)) evicted(key);
  }
}
