/**
 * A value in LevelDB has one of two forms. Numbers have four bytes, little-endian.
 *
 *     value · CRC-32 of key and value
 *     value · epoch · complement of the CRC-32 of key, value and epoch
 *
 * The second is for values that are written under a range tombstone (`RangeTombstones`). The first has epoch 0.
 */
import { crc32 } from 'node:zlib';
import { CHECKSUM_BYTES } from './batch-block.ts';

type Bytes = Uint8Array;

const EPOCH_BYTES = 4;

export function withChecksum(key: Bytes, value: Bytes): Bytes {
  const stored = Buffer.concat([value], value.length + CHECKSUM_BYTES);
  stored.writeUInt32LE(crc32(value, crc32(key)), value.length);
  return stored;
}

export function withEpoch(key: Bytes, value: Bytes, epoch: number): Bytes {
  const stored = Buffer.concat([value], value.length + EPOCH_BYTES + CHECKSUM_BYTES);
  const end = stored.writeUInt32LE(epoch, value.length);
  stored.writeInt32LE(~crc32(stored.subarray(0, end), crc32(key)), end);
  return stored;
}

/** @returns a view of the value; undefined if it is from before `minEpoch`. */
export function decodeValue(key: Bytes, stored: Bytes, minEpoch = 0): Bytes | 'damaged' | undefined {
  const end = stored.length - CHECKSUM_BYTES;
  if (end < 0) return 'damaged';
  const checked = stored.subarray(0, end);
  const difference = crc32(checked, crc32(key)) ^ numberAt(stored, end);
  if (difference === 0) return minEpoch === 0 ? checked : undefined;
  if (difference !== ~0 || end < EPOCH_BYTES) return 'damaged';
  return numberAt(stored, end - EPOCH_BYTES) >= minEpoch ? stored.subarray(0, end - EPOCH_BYTES) : undefined;
}

function numberAt(bytes: Bytes, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}
