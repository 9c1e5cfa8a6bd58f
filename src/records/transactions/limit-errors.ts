import { needsStrong } from '../../commands/syntax/errors.ts';
import {
  FIELD_IS_TOO_LONG,
  KEY_IS_TOO_LONG,
  MAX_KEYS_OF_TRANSACTION,
  TOO_MANY_ELEMENTS,
  TOO_MANY_FIELDS,
  TOO_MANY_RECORDS,
} from '../crdt/limits.ts';

/** A transaction cannot yield, so its node stands still meanwhile. This many steps of a script take about 0.2 s. */
export const MAX_STEPS = 15_000_000;

export const TOO_MANY_STEPS = needsStrong(`a script of more than ${MAX_STEPS} steps`);
export const TOO_MUCH_WORK = needsStrong('a script or transaction with this many commands and elements');
export const TOO_MANY_KEYS = needsStrong(`a script or transaction on more than ${MAX_KEYS_OF_TRANSACTION} keys`);
export const TOO_MANY_DECLARED_KEYS = needsStrong(
  `a command or transaction on more than ${MAX_KEYS_OF_TRANSACTION} keys`,
);

/** The error for an `MSET` or `DEL` that has exceeded a limit, and from an owner of 0.8.0 also for a `MULTI`. */
export const TOO_LARGE_TO_BE_ATOMIC = 'ERR the commands are too large to run at one instant';

const LIMIT_ERRORS: ReadonlySet<string> = new Set([
  ...[TOO_MANY_STEPS, TOO_MUCH_WORK, TOO_MANY_KEYS, TOO_MANY_DECLARED_KEYS, TOO_MANY_RECORDS, TOO_LARGE_TO_BE_ATOMIC],
  ...[TOO_MANY_FIELDS, TOO_MANY_ELEMENTS, KEY_IS_TOO_LONG, FIELD_IS_TOO_LONG],
]);

/** Whether a transaction has been refused for its size. It has changed nothing, and its commands may fit one by one. */
export function isBeyondLimit(error: string): boolean {
  return LIMIT_ERRORS.has(error) || /^OOM .* working memory/.test(error);
}
