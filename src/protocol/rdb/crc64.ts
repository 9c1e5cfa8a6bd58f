/**
 * CRC-64/REDIS, the checksum at the end of RDB files and of `DUMP` payloads: Jones's polynomial 0xad93d23594c935a9,
 * reflected, with the initial value 0.
 */
const POLYNOMIAL = 0x95ac9329ac4bc9b5n;

/** The low and high halves of eight lookup tables (slicing-by-8). Table n is for a byte that n more follow. */
const LOW = new Int32Array(8 * 256);
const HIGH = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte++) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = crc & 1n ? (crc >> 1n) ^ POLYNOMIAL : crc >> 1n;
  LOW[byte] = Number(BigInt.asIntN(32, crc));
  HIGH[byte] = Number(crc >> 32n);
}
for (let at = 256; at < LOW.length; at++) {
  const [low, high] = [LOW[at - 256]!, HIGH[at - 256]!];
  LOW[at] = ((low >>> 8) | (high << 24)) ^ LOW[low & 255]!;
  HIGH[at] = (high >>> 8) ^ HIGH[low & 255]!;
}

/** An incremental checksum. */
export class Crc64 {
  #low = 0;
  #high = 0;

  /** Adds `bytes[start, end)`. */
  add(bytes: Uint8Array, start = 0, end = bytes.length): void {
    let low = this.#low;
    let high = this.#high;
    const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = start;
    for (; at + 8 <= end; at += 8) {
      const first = low ^ words.getInt32(at, true);
      const second = high ^ words.getInt32(at + 4, true);
      const a = 0x700 + (first & 255);
      const b = 0x600 + ((first >>> 8) & 255);
      const c = 0x500 + ((first >>> 16) & 255);
      const d = 0x400 + (first >>> 24);
      const e = 0x300 + (second & 255);
      const f = 0x200 + ((second >>> 8) & 255);
      const g = 0x100 + ((second >>> 16) & 255);
      const h = second >>> 24;
      low = LOW[a]! ^ LOW[b]! ^ LOW[c]! ^ LOW[d]! ^ LOW[e]! ^ LOW[f]! ^ LOW[g]! ^ LOW[h]!;
      high = HIGH[a]! ^ HIGH[b]! ^ HIGH[c]! ^ HIGH[d]! ^ HIGH[e]! ^ HIGH[f]! ^ HIGH[g]! ^ HIGH[h]!;
    }
    for (; at < end; at++) {
      const index = (low ^ bytes[at]!) & 255;
      low = ((low >>> 8) | (high << 24)) ^ LOW[index]!;
      high = (high >>> 8) ^ HIGH[index]!;
    }
    this.#low = low;
    this.#high = high;
  }

  /** The checksum as stored: 8 bytes, little-endian. */
  get value(): Buffer {
    const value = Buffer.allocUnsafe(8);
    value.writeInt32LE(this.#low);
    value.writeInt32LE(this.#high, 4);
    return value;
  }
}
