const COUNT_AT = 1;
const FIRST_AT = 3;

/** Lengths from this value on take three bytes: this marker, then the length as u16. */
const LONG = 255;

const NO_ELEMENTS: Buffer = Buffer.alloc(FIRST_AT);

/** Extra capacity when the value is copied for modification. */
const SPARE_BYTES = 64;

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
export class PackedElements {
  readonly #tailBytes: number;
  /** A view into the store until the first change, then a private copy. */
  #bytes: Buffer;
  #end: number;
  #isOwn = false;

  /** @param value a view into the store; omitted for an empty collection. */
  constructor(value = NO_ELEMENTS, tailBytes = 0) {
    this.#tailBytes = tailBytes;
    this.#bytes = value;
    this.#end = value.length;
  }

  get count(): number {
    return this.#bytes[COUNT_AT]! | (this.#bytes[COUNT_AT + 1]! << 8);
  }

  /** The size of the whole value in bytes. */
  get length(): number {
    return this.#end;
  }

  get value(): Buffer {
    return this.#bytes.subarray(0, this.#end);
  }

  /** The offset of the element at a position; the end offset for position `count`. */
  offsetOf(position: number): number {
    let at = FIRST_AT;
    for (let i = 0; i < position; i++) at = this.next(at);
    return at;
  }

  /** The offset after an element. */
  next(at: number): number {
    const length = this.#bytes[at]!;
    return at + 1 + this.#tailBytes + (length < LONG ? length : 2 + this.#lengthAt(at));
  }

  /** Whether the offset is before the end. */
  has(at: number): boolean {
    return at < this.#end;
  }

  /** A view of an element's bytes. */
  at(at: number): Buffer {
    const length = this.#lengthAt(at);
    const from = at + (length < LONG ? 1 : 3);
    return this.#bytes.subarray(from, from + length);
  }

  /** The offset of an element's tail. */
  tailAt(at: number): number {
    return this.next(at) - this.#tailBytes;
  }

  doubleAt(at: number): number {
    return this.#bytes.readDoubleLE(at);
  }

  /**
   * The offset of the first equal element; -1 if there is none.
   *
   * @param step 2 to compare only the keys of key-value pairs.
   */
  find(element: Uint8Array, step: 1 | 2 = 1): number {
    for (let at = FIRST_AT; at < this.#end; at = step === 1 ? this.next(at) : this.next(this.next(at)))
      if (this.equals(at, element)) return at;
    return -1;
  }

  /** Replaces the bytes [`from`, `to`) by these elements. @param count the net change in the number of elements. */
  replace(from: number, to: number, elements: readonly Uint8Array[], count: number): void {
    let bytes = elements.length * this.#tailBytes;
    for (const { length } of elements) bytes += packedBytes(length);
    this.#resize(to, from + bytes);
    let at = from;
    for (const element of elements) at = this.#write(at, element) + this.#tailBytes;
    const now = this.count + count;
    this.#bytes[COUNT_AT] = now;
    this.#bytes[COUNT_AT + 1] = now >>> 8;
  }

  /** Removes up to `count` elements, starting at a position. */
  remove(position: number, count: number): void {
    const removed = Math.min(count, this.count - position);
    const from = this.offsetOf(position);
    let to = from;
    for (let i = 0; i < removed; i++) to = this.next(to);
    this.replace(from, to, [], -removed);
  }

  /** Call this only after `replace`, which has made a private copy. */
  writeDouble(at: number, value: number): void {
    this.#bytes.writeDoubleLE(value, at);
  }

  get flags(): number {
    return this.#bytes[0]!;
  }

  set flags(flags: number) {
    if (flags === this.flags) return;
    this.#resize(this.#end, this.#end);
    this.#bytes[0] = flags;
  }

  #lengthAt(at: number): number {
    const length = this.#bytes[at]!;
    return length < LONG ? length : this.#bytes[at + 1]! | (this.#bytes[at + 2]! << 8);
  }

  equals(at: number, element: Uint8Array): boolean {
    const bytes = this.#bytes;
    const { length } = element;
    if (length < LONG ? bytes[at] !== length : this.#lengthAt(at) !== length) return false;
    const from = at + (length < LONG ? 1 : 3);
    // Compare backwards: field names usually differ at the end.
    for (let i = length - 1; i >= 0; i--) if (bytes[from + i] !== element[i]) return false;
    return true;
  }

  #write(at: number, element: Uint8Array): number {
    const { length } = element;
    let from = at;
    if (length < LONG) this.#bytes[from++] = length;
    else {
      this.#bytes[from++] = LONG;
      this.#bytes[from++] = length;
      this.#bytes[from++] = length >>> 8;
    }
    this.#bytes.set(element, from);
    return from + length;
  }

  /** Shifts the bytes from offset `from` on to offset `to`, making a private copy first if necessary. */
  #resize(from: number, to: number): void {
    const end = this.#end + to - from;
    if (this.#isOwn && end <= this.#bytes.length) this.#bytes.copyWithin(to, from, this.#end);
    else {
      const grown = Buffer.allocUnsafe(end + (end >>> 2) + SPARE_BYTES);
      this.#bytes.copy(grown, 0, 0, Math.min(from, to));
      this.#bytes.copy(grown, to, from, this.#end);
      this.#bytes = grown;
      this.#isOwn = true;
    }
    this.#end = end;
  }
}
