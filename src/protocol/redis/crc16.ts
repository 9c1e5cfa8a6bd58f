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

/**
 * The checksum of `bytes[start, end)`, 0…65535.
 *
 * @param stopByte makes the result -1 if it occurs. That saves a search for it, which takes as long as the checksum.
 */
export function crc16(bytes: Uint8Array, start = 0, end = bytes.length, stopByte = -1): number {
  let crc = 0;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    const a = bytes[at]!;
    const b = bytes[at + 1]!;
    const c = bytes[at + 2]!;
    const d = bytes[at + 3]!;
    if (a === stopByte || b === stopByte || c === stopByte || d === stopByte) return -1;
    crc = TABLE[3 * 256 + ((crc >>> 8) ^ a)]! ^ TABLE[2 * 256 + ((crc & 0xff) ^ b)]! ^ TABLE[256 + c]! ^ TABLE[d]!;
  }
  for (; at < end; at++) {
    if (bytes[at] === stopByte) return -1;
    crc = withByte(crc, bytes[at]!);
  }
  return crc;
}
