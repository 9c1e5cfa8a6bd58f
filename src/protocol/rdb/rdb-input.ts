import { NO_BYTES } from '../../lib/own-bytes.ts';
import { decompress, MAX_RATIO } from './lzf.ts';
import { MissingBytesError, RdbFormatError, StringTooLongError } from './rdb-error.ts';

/** Redis's limit on a listpack, which a file stores as a string. One with an element of 512 MiB exceeds that size. */
const MAX_STRING_BYTES = 1 << 30;
/** Decompressing a longer string would block a node for too long. */
export const MAX_PAYLOAD_STRING_BYTES = 16 << 20;

/** The prefixes of lengths that do not fit in 14 bits. */
const IN_32_BITS = 0x80;
const IN_64_BITS = 0x81;

/** Special string encodings, marked by the top two bits of the first byte. */
export const INT8 = 0xc0;
const INT16 = 0xc1;
const INT32 = 0xc2;
export const LZF = 0xc3;

/**
 * Reads the numbers and strings that make up RDB files, `DUMP` payloads and packed collections. Every method throws an
 * `RdbFormatError` on invalid input.
 */
export class RdbInput {
  #bytes: Buffer;
  readonly #mayGrow: boolean;
  /** Whether listpacks are taken to have the padded form of `backlen.ts`, as in old log entries. Otherwise both are read. */
  readonly assumesPadding: boolean;
  /** The read offset. */
  at = 0;
  #isSkipping = false;
  /** What the skipped strings would grow by when they are decompressed. */
  #expansion = 0;

  /**
   * @param mayGrow whether the input is a file, of which more may follow. Truncation then throws `MissingBytesError`,
   * and strings may be as long as in Redis.
   */
  constructor(bytes: Buffer, mayGrow = false, assumesPadding = false) {
    this.#bytes = bytes;
    this.#mayGrow = mayGrow;
    this.assumesPadding = assumesPadding;
  }

  /** Continues with a new buffer. */
  open(bytes: Buffer): void {
    this.#bytes = bytes;
    this.at = 0;
  }

  get remaining(): number {
    return this.#bytes.length - this.at;
  }

  u8(): number {
    return this.#bytes[this.#advance(1)]!;
  }

  /** Returns the next byte without consuming it. */
  peek(): number {
    const byte = this.u8();
    this.at--;
    return byte;
  }

  /** A little-endian unsigned integer of up to 6 bytes. */
  unsigned(byteCount: number): number {
    return this.#bytes.readUIntLE(this.#advance(byteCount), byteCount);
  }

  /** A little-endian signed integer of up to 8 bytes, as decimal text. */
  signedText(byteCount: number): Buffer {
    const start = this.#advance(byteCount);
    const value = byteCount === 8 ? this.#bytes.readBigInt64LE(start) : this.#bytes.readIntLE(start, byteCount);
    return Buffer.from(String(value), 'latin1');
  }

  /** The next bytes, as a view. */
  raw(length: number): Buffer {
    const start = this.#advance(length);
    return this.#bytes.subarray(start, start + length);
  }

  ignore(length: number): void {
    this.#advance(length);
  }

  /** A length-encoded integer. */
  length(): number {
    const first = this.u8();
    if (first < 0x40) return first;
    if (first < 0x80) return ((first & 0x3f) << 8) | this.u8();
    if (first === IN_32_BITS) return this.#bytes.readUInt32BE(this.#advance(4));
    if (first !== IN_64_BITS) throw new RdbFormatError(`a number cannot begin with ${first}`);
    return Number(this.#bytes.readBigUInt64BE(this.#advance(8)));
  }

  /** Like `length`, without rounding. */
  uint64(): bigint {
    if (this.peek() !== IN_64_BITS) return BigInt(this.length());
    return this.#bytes.readBigUInt64BE(this.#advance(9) + 1);
  }

  double(): number {
    return this.#bytes.readDoubleLE(this.#advance(8));
  }

  /** The bytes from an offset up to the read offset, as a view. */
  since(start: number): Buffer {
    return this.#bytes.subarray(start, this.at);
  }

  /** Calls `read`, to which all strings appear empty. @returns the decompressed size of what it has consumed. */
  skip(read: (input: RdbInput) => unknown): number {
    const start = this.at;
    this.#isSkipping = true;
    this.#expansion = 0;
    try {
      read(this);
    } finally {
      this.#isSkipping = false;
    }
    return this.at - start + this.#expansion;
  }

  #skipString(): Buffer {
    const first = this.peek();
    if (first === LZF) {
      this.at++;
      const compressedLength = this.#stringLength();
      this.#expansion += Math.max(0, this.#stringLength(MAX_RATIO) - compressedLength);
      this.#advance(compressedLength);
    } else this.#advance(first >= INT8 && first <= INT32 ? 1 + (1 << (first - INT8)) : this.#stringLength());
    return NO_BYTES;
  }

  /** A string, which may be a view. */
  string(): Buffer {
    if (this.#isSkipping) return this.#skipString();
    switch (this.peek()) {
      case INT8:
      case INT16:
      case INT32:
        return this.signedText(2 ** (this.u8() - INT8));
      case LZF:
        return this.#compressed();
      default:
        return this.raw(this.#stringLength());
    }
  }

  /** Consumes this many strings at once, and decodes them lazily. */
  strings(count: number): Generator<Buffer, void> {
    const start = this.at;
    for (let left = count; left > 0; left--) this.#skipString();
    return new RdbInput(this.since(start), this.#mayGrow).#remainingStrings();
  }

  *#remainingStrings(): Generator<Buffer, void> {
    while (this.remaining > 0) yield this.string();
  }

  /** Like `string`, for a caller that time-slices its work: a payload's limit applies only to a compressed string. */
  longString(): Buffer {
    return this.#mayGrow || this.peek() >= INT8 ? this.string() : this.raw(this.length());
  }

  #compressed(): Buffer {
    this.at++;
    const compressedLength = this.#stringLength();
    const length = this.#stringLength(MAX_RATIO);
    return decompress(this.raw(compressedLength), length);
  }

  /** @param ratio the maximum number of string bytes that one input byte can expand to. */
  #stringLength(ratio = 1): number {
    const length = this.length();
    if (!this.#mayGrow && length > this.remaining * ratio) throw new RdbFormatError('it ends too early');
    const maxBytes = this.#mayGrow ? MAX_STRING_BYTES : MAX_PAYLOAD_STRING_BYTES;
    if (length <= maxBytes) return length;
    throw new StringTooLongError(`a string has at most ${maxBytes >> 20} MiB, and not ${length} bytes`);
  }

  #advance(count: number): number {
    const start = this.at;
    const missing = start + count - this.#bytes.length;
    if (missing > 0) throw this.#mayGrow ? new MissingBytesError(missing) : new RdbFormatError('it ends too early');
    this.at = start + count;
    return start;
  }
}
