import { ByteWriter } from '../../lib/byte-writer.ts';
import { parseExactInt64, parseShortInteger } from '../resp/int64.ts';
import { compress } from './lzf.ts';
import { INT8, LZF } from './rdb-input.ts';

/** The length of the longest 32-bit integer in decimal. */
const MAX_INTEGER_BYTES = 11;
/** Shorter strings are not compressed. */
const MIN_COMPRESSED_BYTES = 21;
/** Compressing a longer string would take more than about 40 ms. */
const MAX_COMPRESSED_BYTES = 2 << 20;

/** Writes the numbers and strings that `RdbInput` reads, as Redis does with its default settings. */
export class RdbOutput extends ByteWriter {
  /** `exact` gives Redis's bytes. `fast` spends less time on strings that do not shrink. */
  compression: 'exact' | 'fast' | 'none' = 'exact';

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
    if (typeof value === 'bigint') SCRATCH_VIEW.setBigInt64(0, value, true);
    else {
      SCRATCH_VIEW.setInt32(0, value, true);
      SCRATCH_VIEW.setInt32(4, Math.floor(value / 2 ** 32), true);
    }
    this.raw(SCRATCH, 0, byteCount);
  }

  double(value: number): void {
    SCRATCH.writeDoubleLE(value);
    this.raw(SCRATCH);
  }

  /** A string, integer-encoded or compressed where possible. */
  string(value: Uint8Array): void {
    const integer = value.length <= MAX_INTEGER_BYTES ? int32In(value) : undefined;
    if (integer !== undefined) {
      const size = (integer << 24) >> 24 === integer ? 0 : (integer << 16) >> 16 === integer ? 1 : 2;
      this.u8(INT8 + size);
      this.littleEndian(integer, 1 << size);
      return;
    }
    const mayShrink = value.length >= MIN_COMPRESSED_BYTES && value.length <= MAX_COMPRESSED_BYTES;
    const compressed =
      mayShrink && this.compression !== 'none' ? compress(value, this.compression === 'fast') : undefined;
    if (compressed !== undefined) {
      this.u8(LZF);
      this.count(compressed.length);
    }
    this.count(value.length);
    this.raw(compressed ?? value);
  }
}

const SCRATCH = Buffer.alloc(8);
const SCRATCH_VIEW = new DataView(SCRATCH.buffer, SCRATCH.byteOffset);

/** Like `integerIn`, for 32 bits and without allocating. */
function int32In(bytes: Uint8Array): number | undefined {
  const value = parseShortInteger(bytes);
  return value !== undefined && (value | 0) === value ? value : undefined;
}

/** Parses the bytes as an integer in canonical form. */
export function integerIn(bytes: Uint8Array): bigint | undefined {
  const first = bytes[0];
  if (first === undefined || first > 0x39 || bytes.length > 20) return undefined;
  return parseExactInt64(Buffer.from(bytes).toString('latin1'));
}

export function fits(integer: bigint, byteCount: number): boolean {
  return BigInt.asIntN(8 * byteCount, integer) === integer;
}
