import { type Addition, sumOf } from './addition.ts';
import { type Found, isCollection, type Outcome } from './outcome.ts';
import { NEVER } from './record.ts';
import { WRONG_TYPE } from './value-type.ts';

/** A change to one key, before a coordinator stamps it. */
export type Mutation = (
  | {
      readonly kind: 'set';
      readonly value: Uint8Array;
      /** Unix milliseconds, `NEVER`, or `keep` for the expiry that the key has. */
      readonly expiry: number | 'keep';
      readonly condition: 'always' | 'absent' | 'present';
      /** There was room for all values of the command when it began, so no node stops it halfway. */
      readonly isAdmitted?: boolean;
    }
  | { readonly kind: 'delete' }
  /** `atMs: NEVER` removes the expiry, and `DELETED` deletes a field. */
  | { readonly kind: 'expire'; readonly atMs: number; readonly condition: ExpireCondition }
  | Addition
) & {
  /** Whether the client wants the previous value. */
  readonly returnBefore?: boolean;
  /** The time for its stamp, if that is not the present: a field is stamped with the time at which its key was looked at. */
  readonly madeAtMs?: number;
};

/** `EXPIRE` without an option, with NX, XX, GT, LT, and with XX and LT. `PERSIST` uses `expiring`. */
export type ExpireCondition = 'always' | 'not-expiring' | 'expiring' | 'later' | 'sooner' | 'expiring-sooner';

/** Whether the outcome depends on the key's current value, so that the coordinator must read before it writes. */
export function needsRead(mutation: Mutation): boolean {
  if (mutation.kind !== 'set') return true;
  return mutation.condition !== 'always' || mutation.expiry === 'keep' || mutation.returnBefore === true;
}

/** The outcome if the mutation cannot be applied to the key's value, because that is no string or no number. */
export function refusalOf(
  mutation: Mutation,
  before: Found | undefined,
): Extract<Outcome, { status: 'refused' }> | undefined {
  const needsString = mutation.kind === 'add' || mutation.returnBefore === true;
  if (needsString && isCollection(before)) return { status: 'refused', error: WRONG_TYPE };
  const result = mutation.kind === 'add' ? sumOf(before, mutation) : undefined;
  return result !== undefined && 'error' in result ? { status: 'refused', error: result.error } : undefined;
}

/** @param before the key's live value, or undefined if there is none. */
export function conditionHolds(mutation: Mutation, before: Found | undefined): boolean {
  if (mutation.kind === 'delete') return before !== undefined;
  if (mutation.kind === 'expire') return before !== undefined && expiryConditionHolds(mutation, before.expiryAtMs);
  if (mutation.kind === 'add') return true;
  if (mutation.condition === 'absent') return before === undefined;
  if (mutation.condition === 'present') return before !== undefined;
  return true;
}

/**
 * Whether a replica may store the mutation beside a later write that it has already: as if it had happened right before
 * that one. Otherwise the coordinator has to stamp it again. An addition must never be stamped again: it would count
 * twice.
 */
export function toleratesLaterWrites({ kind }: Mutation): boolean {
  return kind === 'expire' || kind === 'add';
}

/** Replaces `keep` by the expiry that the key has now, so that stamping the mutation again does not change it. */
export function resolveExpiry<M extends Mutation>(mutation: M, before: Found | undefined): M {
  if (mutation.kind !== 'set' || mutation.expiry !== 'keep') return mutation;
  return { ...mutation, expiry: before?.expiryAtMs ?? NEVER };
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
