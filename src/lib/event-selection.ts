/** What `A` stands for. */
const ALL = 'g$lshzxetd';
/** All letters of `notify-keyspace-events`, in the order in which Redis shows them. */
const LETTERS = `${ALL}nKEm`;

/**
 * The value of `notify-keyspace-events` with each letter once, in order, and what `A` stands for in its place; undefined if
 * Redis does not know one of the letters.
 */
export function parseEventSelection(text: string): string | undefined {
  const given = text.replaceAll('A', ALL);
  if ([...given].some(letter => !LETTERS.includes(letter))) return undefined;
  return [...LETTERS].filter(letter => given.includes(letter)).join('');
}

/** A parsed selection as `CONFIG GET` shows it. Like Redis it leaves out `n` behind an `A`. */
export function shownEventSelection(selection: string): string {
  return selection.startsWith(ALL) ? selection.replace(`${ALL}n`, 'A').replace(ALL, 'A') : selection;
}

/** The name of the setting. */
export const KEYSPACE_EVENTS = 'notify-keyspace-events';
