import { AssertionError, assert } from './assert.ts';
import { free } from './own-bytes.ts';
import { poison } from './poison.ts';

/**
 * A growable buffer for encoding messages, big-endian like everything on the bus. The memory is reused, so a `view()`
 * is valid only until the next `reset()`.
 */
export class ByteWriter {
  /** Called before the capacity grows by this many bytes. It may throw. */
  willGrow: ((bytes: number) => void) | undefined = undefined;
  readonly #isShortLived: boolean;
  #bytes: Buffer<ArrayBuffer>;
  #view: DataView;
  #length = 0;
  /** Views by length, created when first needed: most messages are short and of few different lengths. */
  #views: (Buffer | undefined)[];

  /**
   * @param isShortLived takes the memory from Node's pool and caches no views, so that a writer is cheap to create. It
   *   also frees large buffers as it outgrows them, so a view is valid only until the capacity grows.
   */
  constructor(capacity = 4096, isShortLived = false) {
    this.#isShortLived = isShortLived;
    this.#bytes = isShortLived ? Buffer.allocUnsafe(capacity) : Buffer.allocUnsafeSlow(capacity);
    this.#view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, capacity);
    this.#views = isShortLived ? [] : new Array<undefined>(MAX_VIEWED_BYTES).fill(undefined);
  }

  get length(): number {
    return this.#length;
  }

  reset(): void {
    poison(this.#bytes, 0, this.#length);
    this.#length = 0;
    if (this.#bytes.length > MAX_IDLE_BYTES) this.#replace(Buffer.allocUnsafeSlow(4096));
  }

  truncate(length: number): void {
    assert(length <= this.#length, 'Cannot truncate a message: it is shorter');
    this.#length = length;
  }

  /** Whether these bytes were written at this position. */
  has(at: number, bytes: Uint8Array): boolean {
    const { length } = bytes;
    if (at + length > this.#length) return false;
    for (let i = 0; i < length; i++) if (this.#bytes[at + i] !== bytes[i]) return false;
    return true;
  }

  /** The bytes written since `reset`, without a copy. */
  view(): Buffer {
    const length = this.#length;
    if (length >= this.#views.length) return this.#bytes.subarray(0, length);
    this.#views[length] ??= this.#bytes.subarray(0, length);
    return this.#views[length];
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
  }

  u16(value: number): void {
    this.#reserve(2);
    this.#view.setUint16(this.#length, value);
    this.#length += 2;
  }

  u32(value: number): void {
    this.#reserve(4);
    this.#view.setUint32(this.#length, value);
    this.#length += 4;
  }

  f64(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#length, value);
    this.#length += 8;
  }

  /** Writes a non-negative safe integer as f64. Its reader would reject any other number, and drop the message. */
  natural(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0)
      throw new AssertionError(`Cannot write ${value}: it is not a non-negative safe integer`);
    this.f64(value);
  }

  /** Writes `bytes[start, end)` without a length; the reader must know it. */
  raw(bytes: Uint8Array, start = 0, end = bytes.length): void {
    const length = end - start;
    this.#reserve(length);
    const target = this.#bytes;
    const at = this.#length;
    const isWhole = length === bytes.length;
    if (length <= (isWhole ? LOOP_WHOLE_BYTES : LOOP_PART_BYTES))
      for (let i = 0; i < length; i++) target[at + i] = bytes[start + i]!;
    else target.set(isWhole ? bytes : bytes.subarray(start, end), at);
    this.#length = at + length;
  }

  /** Writes a 32-bit length, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.u32(bytes.length);
    this.raw(bytes);
  }

  /** Writes an integer below 2^32 in groups of seven bits, the lowest first. All bytes but the last have the high bit. */
  varint(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest >>>= 7) this.u8(rest | 0x80);
    this.u8(rest);
  }

  /** Writes the length as a `varint`, then one byte for each character. */
  latin1(text: string): void {
    this.varint(text.length);
    this.rawLatin1(text);
  }

  /** Like `latin1`, without the length. */
  rawLatin1(text: string): void {
    const { length } = text;
    this.#reserve(length);
    if (length > LOOP_TEXT_LENGTH) this.#bytes.write(text, this.#length, 'latin1');
    else for (let i = 0; i < length; i++) this.#bytes[this.#length + i] = text.charCodeAt(i);
    this.#length += length;
  }

  /** Writes a 32-bit count, then each item as `bytes` does. */
  list(items: readonly Uint8Array[]): void {
    this.u32(items.length);
    for (let i = 0; i < items.length; i++) this.bytes(items[i]!);
  }

  /** Writes a 16-bit length, then the text in UTF-8. */
  text(text: string): void {
    if (text.length <= LOOP_TEXT_LENGTH && isAscii(text)) {
      this.u16(text.length);
      return this.rawLatin1(text);
    }
    const length = Buffer.byteLength(text);
    this.u16(length);
    this.#reserve(length);
    this.#bytes.write(text, this.#length);
    this.#length += length;
  }

  #reserve(more: number): void {
    if (this.#length + more > this.#bytes.length) this.#grow(more);
  }

  /** Apart from `#reserve`, which must be short enough to be inlined into every write. */
  #grow(more: number): void {
    const capacity = Math.max(this.#bytes.length * 2, this.#length + more);
    this.willGrow?.(capacity - this.#bytes.length);
    const larger = Buffer.allocUnsafeSlow(capacity);
    this.#bytes.copy(larger, 0, 0, this.#length);
    if (this.#isShortLived && this.#bytes.length >= MIN_FREED_BYTES) free(this.#bytes);
    this.#replace(larger);
  }

  #replace(bytes: Buffer<ArrayBuffer>): void {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#views.fill(undefined);
  }
}

/** Up to these sizes a loop is faster than `TypedArray.set`, which needs a view for a part of the source. */
const LOOP_WHOLE_BYTES = 24;
const LOOP_PART_BYTES = 32;
/** Up to this length a loop is faster than `Buffer.write`. */
const LOOP_TEXT_LENGTH = 48;

/** A smaller buffer may be a part of Node's pool. */
const MIN_FREED_BYTES = 1 << 20;

/** A larger buffer is released at the next `reset`. */
const MAX_IDLE_BYTES = 4 << 20;

/** Views of this length or more are not cached. */
const MAX_VIEWED_BYTES = 256;

function isAscii(text: string): boolean {
  let bits = 0;
  for (let i = 0; i < text.length; i++) bits |= text.charCodeAt(i);
  return bits < 0x80;
}
