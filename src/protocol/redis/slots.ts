import { clientKeyOf } from '../../lib/field-key.ts';
import { sum } from '../../lib/sum.ts';
import { crc16 } from './crc16.ts';

/** The number of slots that keys are divided into, as in Redis Cluster. */
export const SLOT_COUNT = 16_384;

/** Both ends are included. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
}

const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

/**
 * The slot of a key, 0…16383: the CRC-16 of the key, or of its hash tag, the text between the first `{` and the next
 * `}`, if that is not empty (Redis Cluster specification, "Hash tags"). The fields of a key are in its slot.
 */
export function slotOf(recordKey: Uint8Array): number {
  const key = clientKeyOf(recordKey);
  const crc = crc16(key, 0, key.length, OPEN_BRACE);
  return (crc < 0 ? crcOfTagged(key) : crc) & (SLOT_COUNT - 1);
}

/** For a key that has a `{`. */
function crcOfTagged(key: Uint8Array): number {
  let open = 0;
  while (key[open] !== OPEN_BRACE) open++;
  let close = open + 1;
  while (close < key.length && key[close] !== CLOSE_BRACE) close++;
  return close === open + 1 || close === key.length ? crc16(key) : crc16(key, open + 1, close);
}

/** By slot: three characters from `0` to `o`. Filled at the first use. */
let tags: Buffer | undefined;

/** A hash tag, with its braces, that puts a key into the slot. */
export function hashTagOf(slot: number): string {
  if (tags === undefined) {
    tags = Buffer.alloc(3 * SLOT_COUNT);
    const tag = Buffer.alloc(3);
    for (let n = 0; n < 2 ** 18; n++) {
      for (let i = 0; i < 3; i++) tag[i] = 0x30 + ((n >> (6 * i)) & 63);
      const at = 3 * slotOf(tag);
      if (tags[at] === 0) tags.set(tag, at);
    }
  }
  return `{${tags.toString('latin1', 3 * slot, 3 * slot + 3)}}`;
}

/** Tests in constant time whether a slot is in any of the ranges. */
export function slotFilter(ranges: readonly SlotRange[]): (slot: number) => boolean {
  const isIncluded = new Uint8Array(SLOT_COUNT);
  for (const { first, last } of ranges) isIncluded.fill(1, first, last + 1);
  return slot => isIncluded[slot] === 1;
}

export function countSlots(ranges: readonly SlotRange[]): number {
  return sum(ranges.map(({ first, last }) => last - first + 1));
}
