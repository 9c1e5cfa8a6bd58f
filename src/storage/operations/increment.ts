import { isInfinite, parseUnits, textOfUnits } from '../../protocol/redis/decimals.ts';
import {
  MAX_INT64,
  MAX_INTEGER_BYTES,
  MIN_INT64,
  parseExactInt64,
  parseShortInteger,
} from '../../protocol/resp/int64.ts';
import { latin1Of, MAX_NUMBER_BYTES, MAX_TOTALS } from '../records/counter-crdt.ts';
import type { LiveValue, Outcome } from './outcome.ts';

/** Increments a key's number. A missing key counts as 0. The key keeps its TTL. */
export interface Increment {
  readonly kind: 'add';
  /** A decimal number; a 64-bit integer if `isInteger`. */
  readonly amount: string;
  /** Whether the sum must be a 64-bit integer, too. */
  readonly isInteger: boolean;
  /** The Unix time in milliseconds that decides whether the key has expired, if not the present (`asOf`). */
  readonly readAtMs?: number;
}

/** As for `parseShortInteger`: the sum of two is exact as a double. */
const SHORT_INTEGER = /^-?[1-9]\d{0,14}$/;
/** The sum of two has at most 15 digits, which a double keeps, and is never printed with an exponent. */
const SHORT_DECIMAL = /^-?\d{1,8}(?:\.\d{1,6})?$/;
const NO_NUMBER = new Uint8Array(0);
/** The limit for a decimal sum: 10^308, in units of 10^−17. */
export const MAX_UNITS = 10n ** 325n;
const MIN_UNITS = -MAX_UNITS;

// The error texts of Redis 7.
export const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';
const WOULD_OVERFLOW = 'ERR increment or decrement would overflow';
export const NOT_A_FLOAT = 'ERR value is not a valid float';
const NOT_FINITE = 'ERR increment would produce NaN or Infinity';

/** The outcome if `RecordStore.canIncrement` is false. */
export const TOO_MANY_COUNTER_ACTORS = {
  status: 'refused',
  error: `ERR ${MAX_TOTALS} processes have incremented this key, which is the limit: read it with GETDEL, and add the value to another key`,
} as const satisfies Outcome;

export type Sum = { readonly sum: string } | { readonly error: string };

/** The sum as text, or the error for the client. @param before the key's live value. */
export function sumOf(before: LiveValue | undefined, increment: Increment): Sum {
  return sumWith(before && (before.length > MAX_NUMBER_BYTES ? NO_NUMBER : before.valueInPlace()), increment);
}

/** Like `sumOf`, for a raw value. */
export function sumWith(value: Uint8Array | undefined, { amount, isInteger }: Increment): Sum {
  const short = value === undefined ? 0 : parseShortInteger(value);
  if (short !== undefined && SHORT_INTEGER.test(amount)) return { sum: String(short + Number(amount)) };
  const isNumber = value === undefined || value.length <= (isInteger ? MAX_INTEGER_BYTES : MAX_NUMBER_BYTES);
  const text = value === undefined ? '0' : isNumber ? latin1Of(value) : '';
  return isInteger ? sumOfIntegers(text, amount) : sumOfDecimals(text, amount);
}

function sumOfIntegers(a: string, b: string): Sum {
  const [x, y] = [parseExactInt64(a), parseExactInt64(b)];
  if (x === undefined || y === undefined) return { error: NOT_AN_INTEGER };
  const sum = x + y;
  return sum < MIN_INT64 || sum > MAX_INT64 ? { error: WOULD_OVERFLOW } : { sum: String(sum) };
}

/** Like `parseUnits`, but an infinity is a number beyond `MAX_UNITS`. */
export function parseFloatUnits(text: string): bigint | undefined {
  return isInfinite(text) ? MAX_UNITS * (text.startsWith('-') ? -4n : 4n) : parseUnits(text);
}

function millionthsOf(shortDecimal: string): number {
  return Math.round(1e6 * Number(shortDecimal));
}

function sumOfDecimals(a: string, b: string): Sum {
  if (SHORT_DECIMAL.test(a) && SHORT_DECIMAL.test(b)) return { sum: String((millionthsOf(a) + millionthsOf(b)) / 1e6) };
  const [x, y] = [parseFloatUnits(a), parseFloatUnits(b)];
  if (x === undefined || y === undefined) return { error: NOT_A_FLOAT };
  const sum = x + y;
  return isInRange(x) && isInRange(y) && isInRange(sum) ? { sum: textOfUnits(sum) } : { error: NOT_FINITE };
}

function isInRange(units: bigint): boolean {
  return units <= MAX_UNITS && units >= MIN_UNITS;
}

/** The amount in units of 10^−17. */
export function unitsOf({ amount }: Increment): bigint {
  return parseUnits(amount)!;
}
