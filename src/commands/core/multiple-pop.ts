import { CommandError } from '../../protocol/resp/command-error.ts';
import { integerFrom, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import type { DatasetContext } from './context.ts';

/** The arguments of LMPOP, ZMPOP and their blocking variants: `numkeys key… end [COUNT count]`. */
export interface MultiplePop<E> {
  readonly names: readonly Buffer[];
  readonly end: E;
  readonly count: number;
}

/**
 * @param countAt the index of `numkeys`.
 * @param endOf parses the end to pop from, such as `LEFT` or `MIN`.
 * @throws CommandError
 */
export function parseMultiplePop<E>(
  args: readonly Buffer[],
  countAt: number,
  endOf: (argument: Buffer) => E,
): MultiplePop<E> {
  const keyCount = integerFrom(1, args[countAt]!, 'ERR numkeys should be greater than 0');
  const endAt = countAt + 1 + keyCount;
  if (endAt >= args.length) throw new CommandError(SYNTAX_ERROR);
  const end = endOf(args[endAt]!);
  const options = args.slice(endAt + 1);
  if (options.length === 1 || (options.length > 0 && !isKeyword(options[0]!, 'count')))
    throw new CommandError(SYNTAX_ERROR);
  const count = options.length === 0 ? 1 : integerFrom(1, options[1]!, 'ERR count should be greater than 0');
  if (options.length > 2) throw new CommandError(SYNTAX_ERROR);
  return { names: args.slice(countAt + 1, endAt), end, count };
}

/** Calls `found` with the first non-empty key, or replies with null. @throws CommandError */
export function findFirst<C extends { readonly size: number }>(
  { keys, reply }: DatasetContext,
  names: readonly Buffer[],
  open: (key: Buffer) => C,
  found: (key: Buffer, collection: C) => void,
): void {
  let at = 0;
  let collection: C | undefined;
  const hasElements = (from: number, to: number): boolean => {
    for (at = from; at < to; at++) {
      collection = open(names[at]!);
      if (collection.size > 0) return true;
    }
    return false;
  };
  keys.searchInSlices(names.length, hasElements, isFound => {
    if (isFound) found(names[at]!, collection!);
    else reply.nullArray();
  });
}
