import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { RecordRef, RecordStore } from '../record-store.ts';

/**
 * A position in the order of all keys: slot × 2^32 + key hash. All nodes agree on it, and no change of the ring or of a
 * store moves a key. So it is the only state of a scan: the cursor that clients see.
 */
export type ScanPosition = number;

const HASHES = 2 ** 32;

export const FIRST_POSITION: ScanPosition = 0;
/** After the last key. */
export const END_OF_KEYS: ScanPosition = SLOT_COUNT * HASHES;

export function scanPositionOf(slot: number, hash: number): ScanPosition {
  return slot * HASHES + hash;
}

export function slotAt(position: ScanPosition): number {
  return Math.floor(position / HASHES);
}

export function hashAt(position: ScanPosition): number {
  return position % HASHES;
}

/** All live keys from one position up to, but not including, `next`. */
export interface KeyPage {
  readonly keys: readonly Buffer[];
  readonly next: ScanPosition;
}

export interface PositionedKeys extends KeyPage {
  /** The position of each key, ascending. */
  readonly positions: readonly ScanPosition[];
}

/** A page ends when its keys have this many bytes. */
const PAGE_BYTES = 256 * 1024;
/** Records visited between checks of the page's size: a key may have 512 KiB. */
const RECORDS_PER_STEP = 16;

/**
 * Returns a page of a store's live keys, starting at `from`.
 *
 * @param limit how many records to visit. Records with the same position stay together.
 */
export function pageOf(
  store: RecordStore,
  from: ScanPosition,
  limit: number,
  isLive: (ref: RecordRef, slot: number) => boolean,
): PositionedKeys {
  const keys: Buffer[] = [];
  const positions: ScanPosition[] = [];
  let examined = 0;
  let bytes = 0;
  let position = from;
  while (position < END_OF_KEYS) {
    const slot = store.slots.firstFrom(slotAt(position));
    if (slot < 0) return { keys, positions, next: END_OF_KEYS };
    position = Math.max(position, scanPositionOf(slot, 0));
    if (examined >= limit || bytes >= PAGE_BYTES) break;
    const nextHash = store.scan(slot, hashAt(position), Math.min(limit - examined, RECORDS_PER_STEP), (ref, hash) => {
      examined++;
      if (!isLive(ref, slot)) return;
      const key = store.records.keyOf(ref);
      keys.push(key);
      positions.push(scanPositionOf(slot, hash));
      bytes += key.length;
    });
    position = nextHash < 0 ? scanPositionOf(slot + 1, 0) : scanPositionOf(slot, nextHash);
  }
  return { keys, positions, next: position };
}
