import { crc32 } from 'node:zlib';
import { makeTables } from './crc32c.ts';

const ZLIB_POLYNOMIAL = 0xedb88320;
const TABLES = makeTables(ZLIB_POLYNOMIAL);
/** Up to this size the view and the native call take longer than the checksum. */
const SHORT_BYTES = 256;

/** The `crc32` of `zlib` over the bytes from `start` up to `end`, but faster for a short entry. */
export function entryCrc(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > SHORT_BYTES) return crc32(bytes.subarray(start, end));
  const tables = TABLES;
  let sum = -1;
  let at = start;
  for (const stop = end - 3; at < stop; at += 4) {
    sum =
      tables[768 + ((sum ^ bytes[at]!) & 255)]! ^
      tables[512 + (((sum >>> 8) ^ bytes[at + 1]!) & 255)]! ^
      tables[256 + (((sum >>> 16) ^ bytes[at + 2]!) & 255)]! ^
      tables[(sum >>> 24) ^ bytes[at + 3]!]!;
  }
  for (; at < end; at++) sum = (sum >>> 8) ^ tables[(sum ^ bytes[at]!) & 255]!;
  return ~sum >>> 0;
}
