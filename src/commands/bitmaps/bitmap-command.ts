import { NO_BYTES } from '../../lib/own-bytes.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';

/** Shared by the bitmap commands. Bit 0 is the most significant bit of the first byte. */
export const BITMAP_DEFAULTS = { keys: FIRST_ARGUMENT, group: 'bitmap', logVersion: SINCE.dataTypes } as const;

export const NOT_A_BIT_OFFSET = 'ERR bit offset is not an integer or out of range';

/** Bytes that a bitmap command processes in one step. */
export const BYTES_PER_STEP = 4_096;

/** The key's string, empty if the key is missing. @throws CommandError if the key has another type. */
export function stringAt(keys: DatasetKeys, key: Buffer): Uint8Array {
  return keys.findString(key)?.valueInPlace() ?? NO_BYTES;
}

/** Returns undefined if the offset is invalid or beyond the maximum string size. */
export function parseBitOffset(argument: Buffer): number | undefined {
  const offset = parseInteger(argument);
  return offset === undefined || offset < 0 || offset >= MAX_STRING_BYTES * 8 ? undefined : offset;
}

/** The index of the byte that contains a bit. Offsets can exceed 32 bits, so this cannot shift. */
export function byteOfBit(offset: number): number {
  return Math.floor(offset / 8);
}

/** Bits past the end are 0. */
export function bitAt(bytes: Uint8Array, offset: number): 0 | 1 {
  const byte = bytes[byteOfBit(offset)] ?? 0;
  return ((byte >> (7 - (offset % 8))) & 1) as 0 | 1;
}
