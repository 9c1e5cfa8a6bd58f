import { FIRST_POSITION, pageOf, type ScanPosition, scanPositionOf } from '../../../storage/operations/key-page.ts';
import { INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import { type Dataset, KEY_BYTES } from '../../../types/dataset/dataset.ts';
import type { SlotRange } from './shard-map.ts';
import { isShardKey } from './shard-state.ts';

const KEYS_PER_PAGE = 64;

export interface SlotKey {
  readonly key: Buffer;
  readonly position: ScanPosition;
}

/** The keys of some slots, expired ones too, in the same order on all replicas. The caller may delete them meanwhile. */
export function* keysIn(
  dataset: Dataset,
  { first, last }: SlotRange,
  from = FIRST_POSITION,
): Generator<SlotKey, undefined> {
  const end = scanPositionOf(last + 1, 0);
  for (let next = Math.max(from, scanPositionOf(first, 0)); next < end;) {
    const page = pageOf(dataset.store, next, KEYS_PER_PAGE, (_, slot) => slot <= last);
    yield* page.keys
      .map((key, i) => ({ key, position: page.positions[i]! }))
      .filter(({ key }) => dataset.dbIndex !== INTERNAL_INDEX || !isShardKey(key))
      .sort(compareKeys);
    next = page.next;
  }
}

export function compareKeys(a: SlotKey, b: SlotKey): number {
  return a.position - b.position || a.key.compare(b.key);
}

export function countIn({ store }: Dataset, ranges: readonly SlotRange[]): number {
  let count = 0;
  for (const { first, last } of ranges)
    for (let slot = first; slot <= last; slot++) count += store.accounts.keysIn(slot);
  return count;
}

/** A stored key's part of `Dataset.bytes`. */
export function bytesOfKey(dataset: Dataset, key: Buffer): number {
  return KEY_BYTES + key.length + dataset.valueSizeOf(key)!.bytes;
}
