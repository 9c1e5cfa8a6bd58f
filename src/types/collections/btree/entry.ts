import { copyBytes } from '../../../lib/byte-range.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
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

/** An element that is being inserted into a leaf. One instance is reused for all writes. */
export class NewEntry {
  /** The slot's leading words: the sort words, then the score's words. */
  readonly words = new Uint32Array(3);
  key: Uint8Array = NO_BYTES;
  value: Uint8Array = NO_BYTES;
  /** The overflow pages, if any. */
  keyPage: PageNumber = NO_PAGE;
  valuePage: PageNumber = NO_PAGE;
  readonly #hasValue: boolean;

  constructor(hasValue: boolean) {
    this.#hasValue = hasValue;
  }

  /** The encoded size of the entry. */
  get length(): number {
    const key = this.keyPage === NO_PAGE ? this.key.length : NUMBER_BYTES;
    if (!this.#hasValue) return key;
    return (key < LONG_KEY ? 1 : 2) + key + (this.valuePage === NO_PAGE ? this.value.length : NUMBER_BYTES);
  }

  get flags(): number {
    return (this.keyPage === NO_PAGE ? 0 : HAS_LARGE_KEY) | (this.valuePage === NO_PAGE ? 0 : HAS_LARGE_VALUE);
  }

  write(to: Buffer, offset: number): void {
    let at = offset;
    if (this.#hasValue) {
      const length = this.keyPage === NO_PAGE ? this.key.length : NUMBER_BYTES;
      if (length < LONG_KEY) to[at++] = length;
      else {
        to[at++] = (length & 0x7f) | LONG_KEY;
        to[at++] = length >>> 7;
      }
    }
    at = writePart(to, at, this.key, this.keyPage);
    if (this.#hasValue) writePart(to, at, this.value, this.valuePage);
  }

  /** Drops the references to the caller's buffers. */
  clear(): void {
    this.key = NO_BYTES;
    this.value = NO_BYTES;
  }
}

/** @returns the end offset. */
function writePart(to: Buffer, at: number, part: Uint8Array, page: PageNumber): number {
  if (page !== NO_PAGE) return to.writeUInt32BE(page, at);
  copyBytes(part, 0, to, at, part.length);
  return at + part.length;
}
