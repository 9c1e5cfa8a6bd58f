import type { Durability } from '../../engine-host/durability.ts';
import { refusalUnlessFits } from '../../engine-host/space-waits.ts';
import { DISK_COPIES } from '../../lib/copy-factors.ts';
import type { Outcome } from '../../storage/operations/outcome.ts';
import { NO_RECORD, type RecordStore } from '../../storage/record-store.ts';
import { DELETED } from '../../storage/records/record.ts';
import { isRewrite, type RecordChange } from './record-changes.ts';

/** About what a record takes in the WAL besides its key and value. */
const RECORD_BYTES = 80;

/**
 * For changes that do not grow the data. They may log far more than their command: a new expiry logs the whole value again,
 * and the deletion of a collection each of its fields. One copy has to fit, since the old one is garbage from then on.
 */
export function refusalOfRewrites(
  { durability, store }: { readonly durability: Durability; readonly store: RecordStore },
  slot: number,
  changes: readonly RecordChange[],
  node: string,
): Outcome | undefined {
  if (!durability.isOnDisk) return undefined;
  let bytes = 0;
  for (const { key, mutation } of changes.filter(isRewrite)) {
    const keepsValue = mutation.kind === 'expire' && mutation.atMs !== DELETED;
    const ref = keepsValue ? store.find(slot, store.hashOf(key), key) : NO_RECORD;
    bytes += RECORD_BYTES + key.length + (ref === NO_RECORD ? 0 : store.records.valueLength(ref));
  }
  if (bytes === 0) return undefined;
  const refusal = refusalUnlessFits(durability.space, bytes / DISK_COPIES, node);
  // Only once no other space is coming, so that they dip into the reserve one at a time.
  const takesReserve = refusal?.status === 'refused' && durability.space.fits(bytes / DISK_COPIES, true);
  return takesReserve ? undefined : refusal;
}
