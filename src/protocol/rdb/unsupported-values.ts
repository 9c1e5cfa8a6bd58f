import { skipModulePart } from './module-values.ts';
import type { RdbInput } from './rdb-input.ts';

/** Value types that Coterie does not support. They must still be parsed, to find the values that follow. */

/** The type byte of a sparse array (since Redis 8.8). */
export const ARRAY = 28;

/** Skips an array's position for insertions. @returns the number of its elements. */
export function skipArrayHeader(input: RdbInput): number {
  const count = input.length();
  if (input.length() !== 0) input.uint64();
  return count;
}

/** Skips an index, and an integer or float (tags 1 and 2) or a string. */
export function skipArrayElement(input: RdbInput): void {
  input.uint64();
  const tag = input.length();
  if (tag === 1 || tag === 2) input.raw(8);
  else input.string();
}

/** The opcode before the type byte of a key to which modules have attached data (since Redis 8.6). */
export const KEY_METADATA = 243;

/** Describes what `skipKeyMetadata` leaves out. */
export const KEY_METADATA_SETS = 'sets of metadata that modules attach to keys';

/** Skips what follows `KEY_METADATA`: for each class, 4 bytes that identify it, and the module's data. */
export function skipKeyMetadata(input: RdbInput): void {
  for (let left = input.length(); left > 0; left--) {
    input.raw(4);
    while (skipModulePart(input));
  }
}
