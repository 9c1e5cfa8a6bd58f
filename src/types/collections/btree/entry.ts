import { copyBytes } from '../../../lib/byte-range.ts';
import { NO_PAGE, type PageNumber } from '../pages/page-memory.ts';

/*
 * The last word of a slot holds the entry's offset in the leaf's block (16 bits), two flags for a key and a value in
 * overflow pages, and the entry's length.
 *
 *     entry   key; with values: length of the key (1 or 2 bytes) · key · value
 *
 * A key or value in an overflow page is represented by the page number.
 */
export const OFFSET_SHIFT = 16;
export const HAS_LARGE_KEY = 0x8000;
export const HAS_LARGE_VALUE = 0x4000;
export const LENGTH_MASK = 0x3fff;
/** The persisted part of that word: flags and length. */
export const SIZE_MASK = 0xffff;

/** The size of a page number in an entry. */
const NUMBER_BYTES = 4;

/** Key lengths from this value on take two bytes: the low 7 bits with the high bit set, then the remaining bits. */
export const LONG_KEY = 0x80;

/** The entry of an element that is being inserted into a leaf. */
export interface NewEntry {
  readonly key: Uint8Array;
  /** Undefined if the layout has no values. */
  readonly value: Uint8Array | undefined;
  /** The overflow pages, or `NO_PAGE`. */
  readonly keyPage: PageNumber;
  readonly valuePage: PageNumber;
}

/** The flags and the length of the encoded entry. */
export function sizeOf({ key, value, keyPage, valuePage }: NewEntry): number {
  const keySize = keyPage === NO_PAGE ? key.length : HAS_LARGE_KEY | NUMBER_BYTES;
  if (value === undefined) return keySize;
  const valueSize = valuePage === NO_PAGE ? value.length : HAS_LARGE_VALUE | NUMBER_BYTES;
  return ((keySize & LENGTH_MASK) < LONG_KEY ? 1 : 2) + keySize + valueSize;
}

export function writeEntry({ key, value, keyPage, valuePage }: NewEntry, to: Buffer, offset: number): void {
  let at = offset;
  if (value !== undefined) {
    const length = keyPage === NO_PAGE ? key.length : NUMBER_BYTES;
    if (length < LONG_KEY) to[at++] = length;
    else {
      to[at++] = (length & 0x7f) | LONG_KEY;
      to[at++] = length >>> 7;
    }
  }
  at = writePart(to, at, key, keyPage);
  if (value !== undefined) writePart(to, at, value, valuePage);
}

/** @returns the end offset. */
function writePart(to: Buffer, at: number, part: Uint8Array, page: PageNumber): number {
  if (page !== NO_PAGE) return to.writeUInt32BE(page, at);
  copyBytes(part, 0, to, at, part.length);
  return at + part.length;
}
