/*
 * Each element of a listpack is followed by its length, the backlen: 7 bits per byte, highest first, and all bytes but
 * the first have the top bit set. A reader derives the backlen's size from the element's length.
 *
 * Servers disagree about three lengths, which are those that just fill 2, 3 or 4 bytes. Up to Redis 8.6 and Valkey 9.0
 * such a backlen is padded with a leading zero, and since Redis 8.8 and Valkey 9.1 it is minimal. The RDB version does
 * not tell which form a file has, and each server aborts when it reads an element in the other form.
 *
 *     length 16,383     padded 00 ff ff     minimal 7f ff
 */
export type BacklenForm = 'padded' | 'minimal';

/** The header of a string of 4,096 bytes or more. */
const LONG_HEADER_BYTES = 5;

/** The size of a minimal backlen. @param length of the element, with its header. */
export function backlenBytes(length: number): number {
  if (length < 2 ** 7) return 1;
  if (length < 2 ** 14) return 2;
  if (length < 2 ** 21) return 3;
  return length < 2 ** 28 ? 4 : 5;
}

/** Whether the two forms differ. @param length of the element, with its header. */
export function isDisputedLength(length: number): boolean {
  return length === 2 ** 14 - 1 || length === 2 ** 21 - 1 || length === 2 ** 28 - 1;
}

/** Whether the two forms differ for this string, which then has 16,378, 2,097,146 or 268,435,450 bytes. */
export function hasDisputedBacklen(text: Uint8Array): boolean {
  return isDisputedLength(LONG_HEADER_BYTES + text.length);
}
