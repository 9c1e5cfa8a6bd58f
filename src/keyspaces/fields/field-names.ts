import { isInfinite } from '../../lib/decimals.ts';
import { latin1Of } from '../../store/counter.ts';
import { NEVER } from '../../store/record.ts';
import { MERGING_TYPES, type MergingType } from '../../store/value-type.ts';

/*
 * The records of a collection. The first byte of a name is the type, so that a key which was written as two types at the
 * same time keeps them apart.
 *
 *     name            value
 *     0               the key's expiry: `atMs` f64 · `cutMs` f64
 *     1 · field       the value of a hash's field
 *     2 · member      nothing: the member of a set
 *     3 · member      the score as text, to which `ZINCRBY` adds as `INCRBYFLOAT` does
 */

export const EXPIRY_NAME = Buffer.of(0);

export function isExpiryName(name: Uint8Array): boolean {
  return name.length === 1 && name[0] === 0;
}

export function nameOf(type: MergingType, field: Uint8Array): Buffer {
  const name = Buffer.allocUnsafe(1 + field.length);
  name[0] = 1 + MERGING_TYPES.indexOf(type);
  name.set(field, 1);
  return name;
}

/** Undefined for the name of the expiry. */
export function typeOfName(name: Uint8Array): MergingType | undefined {
  return MERGING_TYPES[name[0]! - 1];
}

export function fieldIn<N extends Uint8Array>(name: N): N {
  return name.subarray(1) as N;
}

export const NO_VALUE = Buffer.alloc(0);

export function valueOfScore(score: number): Buffer {
  return Buffer.from(String(score));
}

export function scoreIn(value: Uint8Array): number {
  const text = latin1Of(value);
  if (isInfinite(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  return Number(text) || 0;
}

/**
 * The last `EXPIRE` or `PERSIST` of a collection. Of two the later one stands. When its time has come, all fields that were
 * written before that time are gone, whether the node that wrote the expiry has seen them or not. Times are Unix milliseconds.
 */
export interface KeyExpiry {
  /** `NEVER` after `PERSIST`. */
  readonly atMs: number;
  /** The time of an earlier expiry that had come when this one was written; 0 if there was none. */
  readonly cutMs: number;
}

export const NO_EXPIRY: KeyExpiry = { atMs: NEVER, cutMs: 0 };

const EXPIRY_BYTES = 16;

export function valueOfExpiry({ atMs, cutMs }: KeyExpiry): Buffer {
  const value = Buffer.allocUnsafe(EXPIRY_BYTES);
  value.writeDoubleBE(atMs);
  value.writeDoubleBE(cutMs, 8);
  return value;
}

export function expiryIn(value: Buffer): KeyExpiry {
  return value.length === EXPIRY_BYTES ? { atMs: value.readDoubleBE(), cutMs: value.readDoubleBE(8) } : NO_EXPIRY;
}

/** Fields that were written before this time have expired. */
export function cutOf({ atMs, cutMs }: KeyExpiry, nowMs: number): number {
  return atMs !== NEVER && atMs <= nowMs ? atMs : cutMs;
}

/** When the key will expire; `NEVER` if no expiry is to come. */
export function pendingExpiryOf({ atMs }: KeyExpiry, nowMs: number): number {
  return atMs > nowMs ? atMs : NEVER;
}
