import { MINUS, ZERO } from './ascii.ts';

const CANONICAL = /^(?:0|-?[1-9][0-9]{0,18})$/;
export const MAX_INT64 = 2n ** 63n - 1n;
export const MIN_INT64 = -(2n ** 63n);

/**
 * Parses a number like Redis's `string2ll`: a decimal 64-bit integer in canonical form, so not `+1`, `01`, `-0`, ` 1`
 * or an empty text.
 *
 * @returns the number, rounded if it exceeds a double's precision, or undefined.
 */
export function parseInt64(text: string): number | undefined {
  if (!CANONICAL.test(text)) return undefined;
  if (text.length < 19) return Number(text);
  const exact = parseExactInt64(text);
  return exact === undefined ? undefined : Number(exact);
}

/** The sum of two integers with this many digits is still exact as a double. */
const SHORT_DIGITS = 15;

/** Some integers with this many digits are safe, such as a Unix time in microseconds. */
const SAFE_DIGITS = 16;

/** Like `parseInt64` for integers of up to 15 digits, without allocating. Undefined for anything else. */
export function parseShortInteger(bytes: Uint8Array): number | undefined {
  return parseDigits(bytes, SHORT_DIGITS);
}

/** The result may be inexact if it is not a safe integer. */
function parseDigits(bytes: Uint8Array, maxDigits: number): number | undefined {
  const { length } = bytes;
  const first = bytes[0] === MINUS ? 1 : 0;
  if (length === first || length - first > maxDigits || (bytes[first] === ZERO && length > 1)) return undefined;
  let value = 0;
  for (let at = first; at < length; at++) {
    const digit = bytes[at]! - ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = 10 * value + digit;
  }
  return first === 0 ? value : -value;
}

/** Like `parseInt64`, without rounding. */
export function parseExactInt64(text: string): bigint | undefined {
  if (!CANONICAL.test(text)) return undefined;
  const exact = BigInt(text);
  return exact >= MIN_INT64 && exact <= MAX_INT64 ? exact : undefined;
}

/** Parses an unsigned 64-bit integer like C's `strtoul`, which accepts a sign, leading zeros and an empty string. */
export function parseUint64(text: string): number | undefined {
  if (!/^[+-]?[0-9]*$/.test(text)) return undefined;
  const digits = text.replace(/^[+-]/, '');
  const value = BigInt(digits);
  if (value >= 2n ** 64n || (digits === '' && text !== '')) return undefined;
  return Number(text.startsWith('-') ? BigInt.asUintN(64, -value) : value);
}

/** Longer than any 64-bit integer in decimal. */
export const MAX_INTEGER_BYTES = 20;

/** Parses a canonical 64-bit integer (Redis's `string2ll`), rounded to a double; undefined if invalid. */
export function parseInteger(argument: Buffer): number | undefined {
  if (argument.length > MAX_INTEGER_BYTES) return undefined;
  const integer = parseDigits(argument, SAFE_DIGITS);
  return Number.isSafeInteger(integer) ? integer : parseInt64(argument.toString('latin1'));
}
