import type { DeadlinePair, EarliestDeadlines } from '../../../storage/records/deadline.ts';
import type { Hash } from '../interfaces.ts';

/**
 * An encoding of a hash in which each field may have a deadline. It only stores the
 * deadlines, and `OpenExpiringHash` interprets them. `set` keeps a field's deadline, and `delete` needs it cleared.
 */
export interface HashWithDeadlines extends Hash {
  readonly earliest: EarliestDeadlines;
  /** `NEVER` if the field has none, or does not exist. */
  deadlineOf(field: Uint8Array): number;
  /** The field must exist. @param deadline `NEVER` clears it. */
  setDeadline(field: Uint8Array, deadline: number): void;
  /** Counts the fields whose deadline has passed. */
  countDue(until: DeadlinePair): number;
  /** Copies of the names of a range of those fields, in an order that depends only on the content. */
  dueFields(until: DeadlinePair, from: number, count: number): Buffer[];
  /** The position of an existing field in `visit`. */
  positionOf(field: Uint8Array): number;
}

/** Copies a range of fields with their deadlines. */
export function copyWithDeadlines(
  from: HashWithDeadlines,
  to: HashWithDeadlines,
  position: number,
  count: number,
): void {
  from.visit(position, count, (field, value) => {
    to.set(field, value);
    to.setDeadline(field, from.deadlineOf(field));
  });
}
