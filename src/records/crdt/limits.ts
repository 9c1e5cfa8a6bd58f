import { needsStrong } from '../../commands/syntax/errors.ts';

/** Visiting more fields at once would block the node, so a larger collection is loaded, compared and exported in slices. */
export const MAX_FIELDS = 10_000;
/** From this size on, a collection is indexed in `write-order.ts`, and its deletion is one record. */
export const ORDERED_FIELDS = 1_000;
/** The record of each field repeats the key. */
export const MAX_COLLECTION_KEY_BYTES = 1024;
/** Replicas send each other the names of fields to compare them. */
export const MAX_FIELD_BYTES = 16 * 1024;
/** A command runs without yielding, so the elements of all its keys together are limited to about this many. */
export const MAX_ELEMENTS_OF_COMMAND = 100_000;

/** A transaction reads each of its keys, and the client's node tracks each for its session. */
export const MAX_KEYS_OF_TRANSACTION = 1_000;

/** The records that one command or transaction may change. */
export const MAX_RECORDS_OF_TRANSACTION = 3 * MAX_FIELDS;

/** The extra timeout for replicas to store and acknowledge `count` fields. */
export function fieldsMs(count: number): number {
  return Math.floor(count / 10);
}

/** The extra timeout for a forwarding node: the coordinator first stores the fields itself, then waits for replicas. */
export function forwardedFieldsMs(count: number): number {
  return 2 * fieldsMs(count);
}

export function tooLittleMemory(bytes: number | undefined, limitBytes: number): string {
  const amount = bytes === undefined ? 'more' : `about ${bytes} bytes of`;
  return `OOM the command needs ${amount} working memory, and this node has ${limitBytes}`;
}

export const TOO_MANY_FIELDS = needsStrong(`a collection of more than ${MAX_FIELDS} elements`);
export const TOO_MANY_RECORDS = needsStrong(
  `a command or transaction that changes more than ${MAX_RECORDS_OF_TRANSACTION} elements`,
);
export const KEY_IS_TOO_LONG = needsStrong(`a collection with a key of more than ${MAX_COLLECTION_KEY_BYTES} bytes`);
export const FIELD_IS_TOO_LONG = needsStrong(`a field or member of more than ${MAX_FIELD_BYTES} bytes`);
export const TOO_MANY_ELEMENTS = needsStrong(`a command on more than ${MAX_ELEMENTS_OF_COMMAND} elements`);
