/** The classes that `A` is an alias for. */
const ALL = 'g$lshzxetd';
/** All letters of `notify-keyspace-events`, in the order in which Redis shows them. */
export const EVENT_LETTERS = `${ALL}nKEm`;

/**
 * Normalizes a `notify-keyspace-events` value: expands `A`, and lists each letter once, in order. Returns undefined for
 * a letter that is not supported.
 */
export function parseEventSelection(text: string): string | undefined {
  const given = text.replaceAll('A', ALL);
  if ([...given].some(letter => !EVENT_LETTERS.includes(letter))) return undefined;
  return [...EVENT_LETTERS].filter(letter => given.includes(letter)).join('');
}

/** Formats a parsed selection for `CONFIG GET`. Like Redis it omits `n` after an `A`. */
export function shownEventSelection(selection: string): string {
  return selection.startsWith(ALL) ? selection.replace(`${ALL}n`, 'A').replace(ALL, 'A') : selection;
}

/** The name of the setting. */
export const KEYSPACE_EVENTS = 'notify-keyspace-events';
