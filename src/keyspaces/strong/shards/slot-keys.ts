import { INTERNAL_INDEX } from '../../../data/databases.ts';
import type { Dataset } from '../../../data/dataset.ts';
import { FIRST_POSITION, pageOf, type ScanPosition, scanPositionOf } from '../../../store/operations/key-page.ts';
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
  for (let next = Math.max(from, scanPositionOf(first, 0)); next < end; ) {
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
