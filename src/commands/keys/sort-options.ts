import { CommandError } from '../../protocol/resp/command-error.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';

export interface SortOptions {
  /** The pattern of the sort keys; undefined to compare the elements themselves. */
  by: SortPattern | undefined;
  /** Whether sorting is skipped, because a `BY` pattern has no `*`. */
  isUnsorted: boolean;
  isDescending: boolean;
  /** Whether to compare bytewise instead of numerically. */
  isAlpha: boolean;
  offset: number;
  /** Negative means no limit. */
  count: number;
  readonly gets: SortPattern[];
  destination: Buffer | undefined;
}

/** @param mayStore false for `SORT_RO`. @throws CommandError */
export function parseSortOptions(args: readonly Buffer[], mayStore: boolean): SortOptions {
  const options: SortOptions = {
    by: undefined,
    isUnsorted: false,
    isDescending: false,
    isAlpha: false,
    offset: 0,
    count: -1,
    gets: [],
    destination: undefined,
  };
  for (let i = 2; i < args.length; i++) {
    const option = args[i]!;
    const left = args.length - i - 1;
    if (isKeyword(option, 'asc')) options.isDescending = false;
    else if (isKeyword(option, 'desc')) options.isDescending = true;
    else if (isKeyword(option, 'alpha')) options.isAlpha = true;
    else if (isKeyword(option, 'limit') && left >= 2) {
      options.offset = integerOf(args[++i]!);
      options.count = integerOf(args[++i]!);
    } else if (left === 0) throw new CommandError(SYNTAX_ERROR);
    else if (isKeyword(option, 'get')) options.gets.push(parseSortPattern(args[++i]!));
    else if (isKeyword(option, 'by')) {
      const pattern = args[++i]!;
      options.by = parseSortPattern(pattern);
      options.isUnsorted ||= !pattern.includes('*');
    } else if (mayStore && isKeyword(option, 'store')) options.destination = args[++i]!;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return options;
}

/** The index of the key after the last `STORE`, if any. */
export function destinationIndexes(args: readonly Buffer[]): readonly number[] {
  return indexesOfNames(args)
    .filter(i => isKeyword(args[i - 1]!, 'store'))
    .slice(-1);
}

/** The index of the first pattern that requires read permission on all keys, as in Redis. */
export function patternIndex(args: readonly Buffer[]): number | undefined {
  return indexesOfNames(args).find(
    i => isKeyword(args[i - 1]!, 'get') || (isKeyword(args[i - 1]!, 'by') && args[i]!.includes('*')),
  );
}

/** The patterns that name keys, up to their `*`. */
export function keyPatternsOf(
  args: readonly Buffer[],
): readonly { readonly option: string; readonly prefix: Buffer }[] {
  return indexesOfNames(args).flatMap(i => {
    const [option, pattern] = [String(args[i - 1]).toUpperCase(), parseSortPattern(args[i]!)];
    return option === 'STORE' || typeof pattern === 'string' ? [] : { option, prefix: pattern.before };
  });
}

/** The indexes of the arguments after `BY`, `GET` and `STORE`. Does not validate other options. */
function indexesOfNames(args: readonly Buffer[]): readonly number[] {
  const indexes: number[] = [];
  for (let i = 2; i < args.length - 1; i++) {
    if (isKeyword(args[i]!, 'limit')) i += 2;
    else if (['get', 'by', 'store'].some(name => isKeyword(args[i]!, name))) indexes.push(++i);
  }
  return indexes;
}

/** A `BY` or `GET` pattern, which maps an element to a value. */
export type SortPattern =
  /** `#`: the element itself. */
  | 'element'
  /** A pattern without `*`, which yields no value. */
  | 'nothing'
  /** The key is `before + element + after`. It holds a string, or a hash with `field`. */
  | { readonly before: Buffer; readonly after: Buffer; readonly field: Buffer | undefined };

/** A trailing `->` without a field is part of the key name. */
function parseSortPattern(pattern: Buffer): SortPattern {
  if (pattern.equals(ELEMENT)) return 'element';
  const star = pattern.indexOf('*');
  if (star < 0) return 'nothing';
  const arrow = pattern.indexOf('->', star + 1);
  const hasField = arrow >= 0 && arrow + 2 < pattern.length;
  return {
    before: pattern.subarray(0, star),
    after: pattern.subarray(star + 1, hasField ? arrow : pattern.length),
    field: hasField ? pattern.subarray(arrow + 2) : undefined,
  };
}

const ELEMENT = Buffer.from('#');

/** Looks up the value for an element. It is valid until any key changes. */
export function namedValue(keys: DatasetKeys, pattern: SortPattern, element: Buffer): Uint8Array | undefined {
  if (pattern === 'element') return element;
  if (pattern === 'nothing') return undefined;
  const key = Buffer.concat([pattern.before, element, pattern.after]);
  const found = keys.find(key);
  if (pattern.field !== undefined)
    return found?.type === 'hash' ? keys.open(key, 'hash').get(pattern.field) : undefined;
  return found?.type === 'string' ? bytesOf(found) : undefined;
}
