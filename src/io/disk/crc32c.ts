/**
 * CRC-32C (Castagnoli), the checksum in LevelDB's files; the one in `zlib` has another polynomial. Each step reads
 * eight bytes, each with a table of its own ("slicing by 8": Kounavis and Berry, "A Systematic Approach to Building
 * High Performance Software-based CRC Generators", 2005).
 */
const POLYNOMIAL = 0x82f63b78;

const TABLES = makeTables(POLYNOMIAL);

/** Table `k` starts at 256 × `k`: the effect of a byte on the checksum when `k` more bytes follow it. */
export function makeTables(polynomial: number): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let sum = byte;
    for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (sum & 1 ? polynomial : 0);
    tables[byte] = sum;
  }
  for (let i = 256; i < tables.length; i++) tables[i] = (tables[i - 256]! >>> 8) ^ tables[tables[i - 256]! & 255]!;
  return tables;
}

/**
 * The checksum of the bytes from `start` up to `end`. @param before the checksum of the preceding bytes, to continue
 * from.
 */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, before = 0): number {
  const tables = TABLES;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let sum = ~before;
  let at = start;
  for (const stop = end - 7; at < stop; at += 8) {
    const low = sum ^ view.getInt32(at, true);
    const high = view.getInt32(at + 4, true);
    sum =
      tables[1792 + (low & 255)]! ^
      tables[1536 + ((low >>> 8) & 255)]! ^
      tables[1280 + ((low >>> 16) & 255)]! ^
      tables[1024 + (low >>> 24)]! ^
      tables[768 + (high & 255)]! ^
      tables[512 + ((high >>> 8) & 255)]! ^
      tables[256 + ((high >>> 16) & 255)]! ^
      tables[high >>> 24]!;
  }
  for (; at < end; at++) sum = (sum >>> 8) ^ tables[(sum ^ bytes[at]!) & 255]!;
  return ~sum >>> 0;
}

/** The form in which LevelDB stores a checksum, because the CRC of data that contains CRCs is weak. */
export function maskCrc(sum: number): number {
  return (((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0;
}
