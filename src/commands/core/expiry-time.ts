import { MINUS } from '../../protocol/resp/ascii.ts';
import { MIN_INT64 } from '../../protocol/resp/int64.ts';

export interface TimeUnit {
  readonly unitMs: 1 | 1000;
  readonly isRelative: boolean;
}

/** The ways to give a time, by the name of their option in `SET`. */
export const TIME_UNITS = {
  ex: { unitMs: 1000, isRelative: true },
  px: { unitMs: 1, isRelative: true },
  exat: { unitMs: 1000, isRelative: false },
  pxat: { unitMs: 1, isRelative: false },
} as const satisfies Record<string, TimeUnit>;

export const TIME_OPTIONS = ['ex', 'px', 'exat', 'pxat'] as const;

/** Returned by `expiryAtMs` for a time beyond the range. */
export const OUT_OF_RANGE = -1;

/** 0 means that there is no expiry. */
const EARLIEST_MS = 1;

/**
 * The time `amount` units after `baseMs`; 1 ms for any time before the Unix epoch. Redis accepts times up to 2^63 ms.
 * Here the range ends with the safe integers, in the year 287396.
 *
 * @returns Unix milliseconds above 0, or `OUT_OF_RANGE`.
 */
export function expiryAtMs(amount: number, unitMs: 1 | 1000, baseMs: number): number {
  const atMs = amount * unitMs + Math.floor(baseMs);
  return atMs <= Number.MAX_SAFE_INTEGER ? Math.max(atMs, EARLIEST_MS) : OUT_OF_RANGE;
}

/**
 * Whether a valid integer underflows 64 bits in milliseconds, which Redis rejects. Uses BigInt, because the seconds on
 * both sides of the limit round to the same double.
 */
export function underflowsInt64(amount: Buffer, unitMs: 1 | 1000): boolean {
  return amount[0] === MINUS && BigInt(amount.toString('latin1')) * BigInt(unitMs) < MIN_INT64;
}

export function invalidExpireTime(command: string): string {
  return `ERR invalid expire time in '${command}' command`;
}
