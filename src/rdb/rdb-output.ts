import { ByteWriter } from '../lib/byte-writer.ts';
import { parseExactInt64 } from '../resp/int64.ts';
import { compress } from './lzf.ts';
import { INT8, LZF } from './rdb-input.ts';

/** The length of the longest 32-bit integer in decimal. */
const MAX_INTEGER_BYTES = 11;
/** Shorter strings are not compressed. */
const MIN_COMPRESSED_BYTES = 21;
/** Compressing a longer string would take more than about 40 ms. */
export const MAX_COMPRESSED_BYTES = 2 << 20;

/** Writes the numbers and strings that `RdbInput` reads, as Redis does with its default settings. */
export class RdbOutput extends ByteWriter {
  /** A save creates several for each key. */
  constructor(capacity = 256) {
    super(capacity, true);
  }

  /** @param value up to 2^32, or a bigint of up to 64 bits. */
  count(value: number | bigint): void {
    if (value < 0x40) this.u8(Number(value));
    else if (value < 0x4000) this.u16(0x4000 | Number(value));
    else if (value < 2 ** 32) {
      this.u8(0x80);
      this.u32(Number(value));
    } else {
      this.u8(0x81);
      this.u32(Number(BigInt(value) >> 32n));
      this.u32(Number(BigInt.asUintN(32, BigInt(value))));
    }
  }

  /** A little-endian integer of up to 8 bytes. */
  littleEndian(value: number | bigint, byteCount: number): void {
    let rest = BigInt(value);
    for (let i = 0; i < byteCount; i++, rest >>= 8n) this.u8(Number(rest & 255n));
  }

  double(value: number): void {
    SCRATCH.writeDoubleLE(value);
    this.raw(SCRATCH);
  }

  /** A string, integer-encoded or compressed where possible. */
  string(value: Uint8Array): void {
    const integer = value.length <= MAX_INTEGER_BYTES ? integerIn(value) : undefined;
    if (integer !== undefined && fits(integer, 4)) {
      const size = fits(integer, 1) ? 0 : fits(integer, 2) ? 1 : 2;
      this.u8(INT8 + size);
      this.littleEndian(integer, 2 ** size);
      return;
    }
    const mayShrink = value.length >= MIN_COMPRESSED_BYTES && value.length <= MAX_COMPRESSED_BYTES;
    const compressed = mayShrink ? compress(value) : undefined;
    if (compressed !== undefined) {
      this.u8(LZF);
      this.count(compressed.length);
    }
    this.count(value.length);
    this.raw(compressed ?? value);
  }
}

const SCRATCH = Buffer.alloc(8);

/** Parses the bytes as an integer in canonical form. */
export function integerIn(bytes: Uint8Array): bigint | undefined {
  const first = bytes[0];
  if (first === undefined || first > 0x39 || bytes.length > 20) return undefined;
  return parseExactInt64(Buffer.from(bytes).toString('latin1'));
}

export function fits(integer: bigint, byteCount: number): boolean {
  return BigInt.asIntN(8 * byteCount, integer) === integer;
}
