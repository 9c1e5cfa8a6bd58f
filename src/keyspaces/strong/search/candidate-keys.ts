import type { Steps } from '../../../lib/steps.ts';
import { COST, Pace } from '../../../lib/time-slices.ts';
import type { SlotRange } from '../../../protocol/redis/slots.ts';
import type { KeyDirectory } from '../../../search/index/key-directory.ts';
import type { Schema } from '../../../search/schema/schema.ts';
import {
  FIRST_POSITION,
  type KeyPage,
  type ScanPosition,
  scanPositionOf,
  slotAt,
} from '../../../storage/operations/key-page.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { includesSlot } from '../shards/shard-map.ts';
import { compareKeys, keysIn, type SlotKey } from '../shards/slot-keys.ts';

/** Bounds the list of keys, which is sorted in one step: about 30,000 short ones. */
const MAX_LISTED_BYTES = 8 << 20;
const LISTED_KEY_BYTES = 256;

/** A page ends at any of these: the keys that it has, their size with their values, or the keys that were visited. */
const PAGE = { keys: 1_000, bytes: 2 << 20, visits: 4_000 } as const;

/**
 * At least the hashes and JSON documents with these prefixes, in the order of `keysIn`. So replicas visit them alike,
 * whether or not they have a directory.
 */
export function* candidateKeys(
  dataset: Dataset,
  directory: KeyDirectory | undefined,
  prefixes: readonly string[],
  slots: readonly SlotRange[],
  from: ScanPosition = FIRST_POSITION,
): Steps<Iterable<SlotKey>> {
  const mayFit = directory !== undefined && LISTED_KEY_BYTES * directory.estimate(prefixes) <= MAX_LISTED_BYTES;
  const listed = mayFit ? yield* inScanOrder(dataset, directory.keysWith(prefixes)) : undefined;
  const keysOf = (range: SlotRange): Iterable<SlotKey, undefined> =>
    listed?.filter(({ position }) => position >= from && includesSlot(range, slotAt(position))) ??
    keysIn(dataset, range, from);
  return slots.values().flatMap(keysOf);
}

/** The next keys with the index's prefixes. Where the page ends differs between replicas, so only a read may use this. */
export function* candidatePage(
  dataset: Dataset,
  directory: KeyDirectory | undefined,
  schema: Schema,
  slots: SlotRange,
  from: ScanPosition,
): Steps<KeyPage> {
  const keys: Buffer[] = [];
  const pace = new Pace();
  let [bytes, visits, previous] = [0, 0, from];
  for (const { key, position } of yield* candidateKeys(dataset, directory, schema.prefixes, [slots], from)) {
    const isFull = keys.length >= PAGE.keys || bytes >= PAGE.bytes || visits >= PAGE.visits;
    if (isFull && position > previous) return { keys, next: position };
    previous = position;
    visits++;
    if (schema.hasPrefixOf(key.toString('latin1'))) {
      keys.push(key);
      bytes += key.length + (dataset.valueSizeOf(key)?.bytes ?? 0);
    }
    if (pace.spend(COST.lookup + key.length)) yield;
  }
  return { keys, next: scanPositionOf(slots.last + 1, 0) };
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
