import { type ByteRange, copyBytes, rangeOf } from '../../../lib/byte-range.ts';
import { bufferView, NO_BYTES } from '../../../lib/own-bytes.ts';
import { poison } from '../../../lib/poison.ts';

const COUNT_AT = 1;
const FIRST_AT = 3;

/** Lengths from this value on take three bytes: this marker, then the length as u16. */
const LONG = 255;

const NO_ELEMENTS = rangeOf(Buffer.alloc(FIRST_AT));

/** Extra capacity when the value is copied for modification. */
const SPARE_BYTES = 64;

/** The working copy of the last collection that was stored, for the next one that changes. */
let recycled = NO_BYTES;

/** The encoded size of an element of this length. */
export function packedBytes(length: number): number {
  return (length < LONG ? 1 : 3) + length;
}

/**
 * The elements of a small collection, packed into the value of a record:
 *
 *     flags u8 · number of elements u16 · each element: length u8, or 255 and length u16 · bytes · tail
 *
 * The tail is the 8-byte score in a sorted set, and empty otherwise. Elements are addressed by offsets, which are valid
 * until the next change. Lookups are linear, so this suits only a few kilobytes.
 */
export class PackedElements implements ByteRange {
  /**
   * The store's memory until the first change, then a working copy that starts at 0. Snapshots, and views that the
   * command still holds, need the stored value until the command ends.
   */
  bytes: Buffer;
  start = 0;
  /** The size of the whole value in bytes. */
  length = 0;
  readonly #tailBytes: number = 0;
  #isOwn = false;
  /** A cache of `bytes.buffer`, which is slow. */
  #memory: ArrayBufferLike | undefined;

  /** @param value omitted for an empty collection. */
  constructor(value = NO_ELEMENTS, tailBytes = 0) {
    this.#tailBytes = tailBytes;
    this.bytes = value.bytes;
    this.start = value.start;
    this.length = value.end - value.start;
  }

  get end(): number {
    return this.start + this.length;
  }

  get count(): number {
    return this.#uint16At(COUNT_AT);
  }

  /** Gives up the working copy. The elements must not be used afterwards. */
  recycle(): void {
    if (!this.#isOwn) return;
    poison(this.bytes);
    recycled = this.bytes;
  }

  /** The offset of the element at a position; the end offset for position `count`. */
  offsetOf(position: number): number {
    let at = FIRST_AT;
    for (let i = 0; i < position; i++) at = this.next(at);
    return at;
  }

  /** The offset after an element. */
  next(at: number): number {
    const length = this.bytes[this.start + at]!;
    return at + 1 + this.#tailBytes + (length < LONG ? length : 2 + this.#lengthAt(at));
  }

  /** Whether the offset is before the end. */
  has(at: number): boolean {
    return at < this.length;
  }

  /** A view of an element's bytes. */
  at(at: number): Buffer {
    const length = this.#lengthAt(at);
    const from = this.start + at + (length < LONG ? 1 : 3);
    this.#memory ??= this.bytes.buffer;
    return bufferView(this.#memory, this.bytes.byteOffset + from, length);
  }

  /** The offset of an element's tail. */
  tailAt(at: number): number {
    return this.next(at) - this.#tailBytes;
  }

  doubleAt(at: number): number {
    return this.bytes.readDoubleLE(this.start + at);
  }

  /**
   * The offset of the first equal element; -1 if there is none.
   *
   * @param step 2 to compare only the keys of key-value pairs.
   */
  find(element: Uint8Array, step: 1 | 2 = 1): number {
    for (let at = FIRST_AT; at < this.length; at = step === 1 ? this.next(at) : this.next(this.next(at)))
      if (this.equals(at, element)) return at;
    return -1;
  }

  /** Replaces the bytes [`from`, `to`) by up to two elements. @param count the net change in the number of elements. */
  replace(from: number, to: number, count: number, first?: Uint8Array, second?: Uint8Array): void {
    const secondAt = from + this.#sizeOf(first);
    this.#resize(to, secondAt + this.#sizeOf(second));
    if (first !== undefined) this.#write(from, first);
    if (second !== undefined) this.#write(secondAt, second);
    const now = this.count + count;
    this.bytes[COUNT_AT] = now;
    this.bytes[COUNT_AT + 1] = now >>> 8;
  }

  /** Removes up to `count` elements, starting at a position. */
  remove(position: number, count: number): void {
    const removed = Math.min(count, this.count - position);
    const from = this.offsetOf(position);
    let to = from;
    for (let i = 0; i < removed; i++) to = this.next(to);
    this.replace(from, to, -removed);
  }

  /** Call this only after `replace`, which has made a working copy. */
  writeDouble(at: number, value: number): void {
    this.bytes.writeDoubleLE(value, at);
  }

  get flags(): number {
    return this.bytes[this.start]!;
  }

  set flags(flags: number) {
    if (flags === this.flags) return;
    this.#resize(this.length, this.length);
    this.bytes[0] = flags;
  }

  #lengthAt(at: number): number {
    const length = this.bytes[this.start + at]!;
    return length < LONG ? length : this.#uint16At(at + 1);
  }

  #uint16At(at: number): number {
    return this.bytes[this.start + at]! | (this.bytes[this.start + at + 1]! << 8);
  }

  equals(at: number, element: Uint8Array): boolean {
    const bytes = this.bytes;
    const { length } = element;
    if (length < LONG ? bytes[this.start + at] !== length : this.#lengthAt(at) !== length) return false;
    const from = this.start + at + (length < LONG ? 1 : 3);
    // Compare backwards: field names usually differ at the end.
    for (let i = length - 1; i >= 0; i--) if (bytes[from + i] !== element[i]) return false;
    return true;
  }

  /** Like `Buffer.compare` of the element at an offset and another, without a view. */
  compare(at: number, element: Uint8Array): number {
    const { bytes } = this;
    const length = this.#lengthAt(at);
    const from = this.start + at + (length < LONG ? 1 : 3);
    const shorter = Math.min(length, element.length);
    for (let i = 0; i < shorter; i++) if (bytes[from + i] !== element[i]) return bytes[from + i]! - element[i]!;
    return length - element.length;
  }

  #sizeOf(element: Uint8Array | undefined): number {
    return element === undefined ? 0 : packedBytes(element.length) + this.#tailBytes;
  }

  #write(at: number, element: Uint8Array): void {
    const { length } = element;
    let from = at;
    if (length < LONG) this.bytes[from++] = length;
    else {
      this.bytes[from++] = LONG;
      this.bytes[from++] = length;
      this.bytes[from++] = length >>> 8;
    }
    copyBytes(element, 0, this.bytes, from, length);
  }

  /** Shifts the bytes from offset `from` on to offset `to`, making a working copy first if necessary. */
  #resize(from: number, to: number): void {
    const end = this.length + to - from;
    if (this.#isOwn && end <= this.bytes.length) {
      // Even an empty `copyWithin` is a call into the runtime.
      if (from !== to && from < this.length) this.bytes.copyWithin(to, from, this.length);
    } else {
      const grown = end <= recycled.length ? recycled : Buffer.allocUnsafe(end + (end >>> 2) + SPARE_BYTES);
      recycled = NO_BYTES;
      copyBytes(this.bytes, this.start, grown, 0, Math.min(from, to));
      copyBytes(this.bytes, this.start + from, grown, to, this.length - from);
      this.start = 0;
      this.bytes = grown;
      this.#memory = undefined;
      this.#isOwn = true;
    }
    this.length = end;
  }
}
