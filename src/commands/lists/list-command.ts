import { copyOfRange } from '../../lib/byte-range.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { List } from '../../types/collections/interfaces.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';

/** Shared by most list commands. */
export const LIST_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'list',
  logVersion: SINCE.dataTypes,
} as const;

export type End = 'left' | 'right';

/** The keyspace events by list end, for commands whose name does not determine them. */
export const PUSHED = { left: 'lpush', right: 'rpush' } as const;
export const POPPED = { left: 'lpop', right: 'rpop' } as const;

/** @throws CommandError if the argument is neither LEFT nor RIGHT. */
export function endOf(argument: Buffer): End {
  if (isKeyword(argument, 'left')) return 'left';
  if (isKeyword(argument, 'right')) return 'right';
  throw new CommandError(SYNTAX_ERROR);
}

export function push(list: List, end: End, element: Uint8Array): void {
  list.insert(end === 'left' ? 0 : list.size, element);
}

/** Pops an element from a non-empty list. @returns a copy. */
export function pop(list: List, end: End): Buffer {
  const position = end === 'left' ? 0 : list.size - 1;
  const stored = list.at(position)!;
  const element = copyOfRange(stored, 0, stored.length);
  list.remove(position, 1);
  return element;
}
