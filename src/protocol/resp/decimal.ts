import { MINUS, ZERO } from './ascii.ts';

/** The longest number that `writeDecimal` writes, and a sign. */
export const MAX_DECIMAL_BYTES = 17;

/** Smaller numbers are written with 32-bit arithmetic. */
const WORD_LIMIT = 2 ** 31;
const WORD_DIGITS = 1_000_000_000;

/**
 * Writes a non-negative safe integer in decimal, without creating a string.
 *
 * @returns the offset after its last digit.
 */
export function writeDecimal(target: Uint8Array, at: number, value: number): number {
  if (value < 10) {
    target[at] = ZERO + value;
    return at + 1;
  }
  if (value < WORD_LIMIT) return writeWord(target, at, value, digitsOf(value));
  const high = Math.floor(value / WORD_DIGITS);
  return writeWord(target, writeDecimal(target, at, high), value - high * WORD_DIGITS, 9);
}

function writeWord(target: Uint8Array, at: number, value: number, digits: number): number {
  let rest = value | 0;
  for (let index = at + digits - 1; index >= at; index--) {
    const quotient = (rest / 10) | 0;
    target[index] = ZERO + rest - quotient * 10;
    rest = quotient;
  }
  return at + digits;
}

function digitsOf(value: number): number {
  let digits = 2;
  for (let bound = 100; value >= bound; bound *= 10) digits++;
  return digits;
}

/** The length of a safe integer's text. */
export function decimalLength(integer: number): number {
  let length = integer < 0 ? 2 : 1;
  for (let power = 10; power <= Math.abs(integer); power *= 10) length++;
  return length;
}

/** The text of a safe integer. −0 has no sign. */
export function decimalBytes(integer: number): Buffer {
  const bytes = Buffer.allocUnsafe(decimalLength(integer));
  bytes[0] = MINUS;
  writeDecimal(bytes, integer < 0 ? 1 : 0, Math.abs(integer));
  return bytes;
}
