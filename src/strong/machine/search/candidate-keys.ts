import type { Steps } from '../../../lib/steps.ts';
import { COST, Pace } from '../../../lib/time-slices.ts';
import type { SlotRange } from '../../../protocol/redis/slots.ts';
import { scanPositionOf, slotAt } from '../../../storage/operations/key-page.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { includesSlot } from '../shards/shard-map.ts';
import { compareKeys, keysIn, type SlotKey } from '../shards/slot-keys.ts';

/** Bounds the list of keys, which is sorted in one step: about 30,000 short ones. */
const MAX_LISTED_BYTES = 8 << 20;
const LISTED_KEY_BYTES = 256;

/**
 * At least these keys, in the order of `keysIn`. So replicas visit them alike, whether or not they can list them.
 *
 * @param names undefined for all keys.
 */
export function* candidateKeys(
  dataset: Dataset,
  names: Iterable<string> | undefined,
  slots: readonly SlotRange[],
): Steps<Iterable<SlotKey>> {
  const listed = names && (yield* inScanOrder(dataset, names));
  const keysOf = (range: SlotRange): Iterable<SlotKey, undefined> =>
    listed?.filter(({ position }) => includesSlot(range, slotAt(position))) ?? keysIn(dataset, range);
  return slots.values().flatMap(keysOf);
}

/** @returns undefined if there are too many. */
function* inScanOrder({ store }: Dataset, names: Iterable<string>): Steps<readonly SlotKey[] | undefined> {
  const keys = new Map<string, SlotKey>();
  const pace = new Pace();
  let bytes = 0;
  for (const name of names) {
    bytes += LISTED_KEY_BYTES + 2 * name.length;
    if (bytes > MAX_LISTED_BYTES) return undefined;
    const key = Buffer.from(name, 'latin1');
    const { slot, hash } = store.seek(key);
    keys.set(name, { key, position: scanPositionOf(slot, hash) });
    if (pace.spend(2 * COST.record)) yield;
  }
  return [...keys.values()].sort(compareKeys);
}
