/**
 * CRC-16/XMODEM, by which Redis Cluster maps keys to slots (Redis Cluster specification, appendix A: polynomial 0x1021,
 * initial value 0, no reflection).
 *
 * `TABLE[256 × n + byte]` is the checksum of the byte followed by n zeros. So a step reads four bytes with independent
 * lookups ("slicing by 4").
 */
const TABLE = new Uint16Array(4 * 256);
for (let byte = 0; byte < 256; byte++) {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  TABLE[byte] = crc;
}
for (let i = 256; i < TABLE.length; i++) TABLE[i] = withByte(TABLE[i - 256]!, 0);

function withByte(crc: number, byte: number): number {
  return ((crc << 8) & 0xffff) ^ TABLE[(crc >>> 8) ^ byte]!;
}

/** The checksum of `bytes[start, end)`, 0…65535. */
export function crc16(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let crc = 0;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    crc =
      TABLE[3 * 256 + ((crc >>> 8) ^ bytes[at]!)]! ^
      TABLE[2 * 256 + ((crc & 0xff) ^ bytes[at + 1]!)]! ^
      TABLE[256 + bytes[at + 2]!]! ^
      TABLE[bytes[at + 3]!]!;
  }
  for (; at < end; at++) crc = withByte(crc, bytes[at]!);
  return crc;
}
