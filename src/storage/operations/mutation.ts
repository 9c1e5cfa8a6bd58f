import { NEVER, type StoredRecord } from '../records/record.ts';
import { WRONG_TYPE } from '../records/value-type.ts';
import { type Increment, sumOf } from './increment.ts';
import { isCollection, type LiveValue, type Outcome } from './outcome.ts';

/** A change to one key, before a coordinator timestamps it. */
export type Mutation = (
  | {
      readonly kind: 'set';
      readonly value: Uint8Array;
      /** Unix milliseconds, `NEVER`, or `keep` for the key's current expiry. */
      readonly expiry: number | 'keep';
      readonly condition: 'always' | 'absent' | 'present';
      /** The whole command has passed the memory check, so no node rejects it halfway. */
      readonly isAdmitted?: boolean;
      /** `keep` has found a key without an expiry, which a keyspace's default TTL must not change. */
      readonly staysPersistent?: boolean;
    }
  | { readonly kind: 'delete' }
  /** `atMs: NEVER` removes the expiry, and `DELETED` deletes a field. */
  | {
      readonly kind: 'expire';
      readonly atMs: number;
      readonly condition: ExpireCondition;
      /** The version of the field that a deletion removes, if that may be older than the stored one. */
      readonly observed?: StoredRecord;
    }
  | Increment
  | Raise
) & {
  /** Whether the client gave the expiry as a Unix time, not as a TTL. */
  readonly isAbsolute?: boolean;
  /** Whether the client wants the previous value. */
  readonly returnBefore?: boolean;
  /** The time for its timestamp, if not the present: a field uses the time at which its command read the key. */
  readonly madeAtMs?: number;
  /** It belongs to a transaction, which has read the key and must not be applied twice. It keeps its timestamp. */
  readonly isFinal?: boolean;
};

/**
 * Raises the registers of the key's HyperLogLog, or of a new one, and keeps its TTL. Only a transaction's coordinator
 * makes it, after it has read the key, so it is never forwarded.
 */
export interface Raise {
  readonly kind: 'raise';
  /** The whole HyperLogLog after the transaction. */
  readonly value: Uint8Array;
  /** As in `Increment`. */
  readonly readAtMs?: number;
}

/**
 * A coordinator's write whose record is ready, and merges with whatever a replica has: a field map, or the second round
 * of a `SET` that has left increments in place.
 */
export interface Merge {
  readonly kind: 'merge';
  readonly record: StoredRecord;
}

/** Whether the mutation merges with concurrent ones of its kind. It creates a missing key, and keeps a TTL. */
export function isCommutative(mutation: Mutation): mutation is Extract<Mutation, Increment | Raise> {
  return mutation.kind === 'add' || mutation.kind === 'raise';
}

/** `EXPIRE` without an option, with NX, XX, GT, LT, and with XX and LT. `PERSIST` uses `expiring`. */
export type ExpireCondition = 'always' | 'not-expiring' | 'expiring' | 'later' | 'sooner' | 'expiring-sooner';

/** Whether the outcome depends on the key's current value, so that the coordinator must read before it writes. */
export function needsRead(mutation: Mutation): boolean {
  if (mutation.kind !== 'set') return true;
  return mutation.condition !== 'always' || mutation.expiry === 'keep' || mutation.returnBefore === true;
}

/**
 * The bytes that must fit into the memory limit; undefined if the mutation is exempt. An increment may create its key,
 * so it is rejected at the limit, as in Redis.
 */
export function bytesToAdmit(key: Uint8Array, mutation: Mutation): number | undefined {
  if (mutation.kind === 'add') return key.length;
  if (mutation.kind === 'raise') return mutation.value.length;
  return mutation.kind === 'set' && mutation.isAdmitted !== true ? mutation.value.length : undefined;
}

/** The bytes that a mutation adds to the disk; undefined for a deletion or an expiry, which a full disk takes too. */
export function bytesToStore(key: Uint8Array, mutation: Mutation): number | undefined {
  if (mutation.kind === 'delete' || mutation.kind === 'expire') return undefined;
  return key.length + (mutation.kind === 'add' ? 0 : mutation.value.length);
}

/** The bytes of a value that has passed the memory check with its whole command. */
export function admittedBytesOf(mutation: Mutation): number {
  return mutation.kind === 'set' && mutation.isAdmitted === true ? mutation.value.length : 0;
}

/** The error if the mutation needs a string or a number, and the key holds something else. */
export function refusalOf(
  mutation: Mutation,
  before: LiveValue | undefined,
): Extract<Outcome, { status: 'refused' }> | undefined {
  const needsString = isCommutative(mutation) || mutation.returnBefore === true;
  if (needsString && isCollection(before)) return { status: 'refused', error: WRONG_TYPE };
  const result = mutation.kind === 'add' ? sumOf(before, mutation) : undefined;
  return result !== undefined && 'error' in result ? { status: 'refused', error: result.error } : undefined;
}

/** @param before the key's live value, or undefined if there is none. */
export function conditionHolds(mutation: Mutation, before: LiveValue | undefined): boolean {
  if (mutation.kind === 'delete') return before !== undefined;
  if (mutation.kind === 'expire') return before !== undefined && expiryConditionHolds(mutation, before.expiryAtMs);
  if (isCommutative(mutation)) return true;
  if (mutation.condition === 'absent') return before === undefined;
  if (mutation.condition === 'present') return before !== undefined;
  return true;
}

export function isPersist(mutation: Mutation): boolean {
  return mutation.kind === 'expire' && mutation.atMs === NEVER;
}

/** Whether it is an `EXPIRE` that applies to a key without a TTL. */
export function setsFirstTtl(mutation: Mutation): boolean {
  return mutation.kind === 'expire' && mutation.atMs > NEVER && expiryConditionHolds(mutation, NEVER);
}

/**
 * Whether a replica that already has a later write may accept the mutation, as if it had happened just before that
 * write. Otherwise the coordinator retries with a new timestamp. An increment must never be retried so: it would count
 * twice.
 */
export function toleratesLaterWrites(mutation: Mutation): boolean {
  return mutation.isFinal === true || mutation.kind === 'expire' || isCommutative(mutation);
}

/** Replaces `keep` by the key's current expiry, so that a retry with a new timestamp sets the same expiry. */
export function resolveExpiry<M extends Mutation>(mutation: M, before: LiveValue | undefined): M {
  if (mutation.kind !== 'set' || mutation.expiry !== 'keep') return mutation;
  if (before?.expiryAtMs === NEVER) return { ...mutation, expiry: NEVER, staysPersistent: true };
  return { ...mutation, expiry: before?.expiryAtMs ?? NEVER };
}

/** Moves an expiry that was given as a TTL to a clock that is ahead by this much. */
export function withShiftedTtl(mutation: Mutation, aheadMs: number): Mutation {
  const shifted = (atMs: number): number => Math.min(Math.max(1, atMs + aheadMs), Number.MAX_SAFE_INTEGER);
  if (mutation.isAbsolute === true) return mutation;
  if (mutation.kind === 'expire' && mutation.atMs !== NEVER) return { ...mutation, atMs: shifted(mutation.atMs) };
  if (mutation.kind !== 'set' || mutation.expiry === 'keep' || mutation.expiry === NEVER) return mutation;
  return { ...mutation, expiry: shifted(mutation.expiry) };
}

/**
 * Ties an increment to the time at which its key was read. If the key expired before the write, the counter would
 * restart without a TTL, while the reply continued the old count and so told no client to set one.
 */
export function asOf(mutation: Mutation, wallMs: number): Mutation {
  return isCommutative(mutation) ? { ...mutation, readAtMs: wallMs } : mutation;
}

/** A key without expiry counts as expiring infinitely late (Redis's rule for GT and LT). */
function expiryConditionHolds(mutation: { atMs: number; condition: ExpireCondition }, heldAtMs: number): boolean {
  switch (mutation.condition) {
    case 'always':
      return true;
    case 'not-expiring':
      return heldAtMs === NEVER;
    case 'expiring':
      return heldAtMs !== NEVER;
    case 'later':
      return heldAtMs !== NEVER && mutation.atMs > heldAtMs;
    case 'sooner':
      return heldAtMs === NEVER || mutation.atMs < heldAtMs;
    case 'expiring-sooner':
      return heldAtMs !== NEVER && mutation.atMs < heldAtMs;
  }
}
