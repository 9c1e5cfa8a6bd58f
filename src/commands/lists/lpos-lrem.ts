import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { List } from '../../types/collections/interfaces.ts';
import { CompactList, NUMBERS } from '../../types/dataset/compact-list.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { CHANGE_BYTES } from '../../types/dataset/disk-quota.ts';
import { requireRemoval } from '../../types/dataset/require-disk.ts';
import type { DatasetCommand } from '../core/command.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { integerFrom, integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { type End, LIST_DEFAULTS } from './list-command.ts';

const LPOS: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'lpos',
  usage: 'key element [RANK rank] [COUNT num-matches] [MAXLEN len]',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Return the indexes at which a value occurs in a list',
  run({ args, keys, reply }) {
    const { rank, count, maxLength } = parsePositionOptions(args, keys.logVersion);
    const list = keys.open(args[1]!, 'list');
    const end = rank < 0 ? 'right' : 'left';
    const wanted = count === 0 ? Number.POSITIVE_INFINITY : (count ?? 1);
    const positions = new CompactList(NUMBERS, keys.memory);
    let skipped = Math.abs(rank) - 1;
    const isEnough = (found: readonly number[]): boolean => {
      const rest = found.slice(skipped);
      skipped -= found.length - rest.length;
      for (const position of rest.slice(0, wanted - positions.length)) positions.push(position);
      return positions.length === wanted;
    };
    searchList(keys, list, { element: args[2]!, end, maxLength }, isEnough, () => {
      if (count === undefined && positions.length === 0) return reply.nullBulk();
      if (count !== undefined) reply.array(positions.length);
      eachInSlices(keys, positions.length, i => reply.integer(positions.at(i)!));
    });
  },
};

interface PositionOptions {
  readonly rank: number;
  /** 0 for all matches; undefined to reply with a single position instead of an array. */
  readonly count: number | undefined;
  readonly maxLength: number;
}

const MIN_INT64 = Buffer.from('-9223372036854775808');
const RANK_OUT_OF_RANGE = 'ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807';
const RANK_OF_ZERO =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list";

function parsePositionOptions(args: readonly Buffer[], logVersion: number): PositionOptions {
  let rank = 1;
  let count: number | undefined;
  let maxLength = 0;
  for (let i = 3; i < args.length; i += 2) {
    const [option, value] = [args[i]!, args[i + 1]];
    if (value === undefined) throw new CommandError(SYNTAX_ERROR);
    if (isKeyword(option, 'rank')) {
      rank = integerOf(value);
      if (value.equals(MIN_INT64) && logVersion >= SINCE.redis72) throw new CommandError(RANK_OUT_OF_RANGE);
      if (rank === 0) throw new CommandError(RANK_OF_ZERO);
    } else if (isKeyword(option, 'count')) count = integerFrom(0, value, "ERR COUNT can't be negative");
    else if (isKeyword(option, 'maxlen')) maxLength = integerFrom(0, value, "ERR MAXLEN can't be negative");
    else throw new CommandError(SYNTAX_ERROR);
  }
  return { rank, count, maxLength: maxLength === 0 ? Number.POSITIVE_INFINITY : maxLength };
}

const LREM: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'lrem',
  usage: 'key count element',
  flags: ['write'],
  keyFlags: ['RW', 'delete'],
  summary: 'Delete occurrences of a value in a list',
  run({ args, keys, reply }) {
    const count = integerOf(args[2]!);
    const list = keys.open(args[1]!, 'list');
    const wanted = count === 0 ? Number.POSITIVE_INFINITY : Math.abs(count);
    let removed = 0;
    const isEnough = (found: readonly number[]): boolean => {
      const due = found.slice(0, wanted - removed);
      removed += due.length;
      removeAll(list, due);
      return removed === wanted;
    };
    const search = { element: args[3]!, end: count < 0 ? 'right' : 'left' } as const;
    const remove = (): void => searchList(keys, list, search, isEnough, () => reply.integer(removed));
    if (wanted === 1 || keys.fitsRewrite(args[1]!, wanted * CHANGE_BYTES)) return remove();
    // The disk cannot take the whole list again, but there may be only a few matches.
    let matches = 0;
    const hasCounted = (found: readonly number[]): boolean => {
      matches = Math.min(wanted, matches + found.length);
      return matches === wanted;
    };
    searchList(keys, list, search, hasCounted, () => {
      requireRemoval(keys, args[1]!, matches, list.size);
      remove();
    });
  },
};

/** Removes each run of adjacent positions in one call. @param left ascending or descending; it is emptied. */
function removeAll(list: List, left: number[]): void {
  // Back to front, so that the remaining positions stay valid.
  if (left.length > 1 && left[0]! > left[1]!) left.reverse();
  while (left.length > 0) {
    const last = left.pop()!;
    let first = last;
    while (left.at(-1) === first - 1) first = left.pop()!;
    list.remove(first, last - first + 1);
  }
}

const LINSERT: DatasetCommand = {
  ...LIST_DEFAULTS,
  name: 'linsert',
  usage: 'key (BEFORE|AFTER) pivot element',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'insert'],
  summary: 'Insert an element before or after a pivot in a list',
  run({ args, keys, reply }) {
    const [, key, where, pivot, element] = args;
    const isAfter = isKeyword(where!, 'after');
    if (!isAfter && !isKeyword(where!, 'before')) return reply.error(SYNTAX_ERROR);
    const list = keys.open(key!, 'list');
    if (list.size === 0) return reply.integer(0);
    let isInserted = false;
    const insertAt = ([position]: readonly number[]): boolean => {
      if (position === undefined) return false;
      list.insert(isAfter ? position + 1 : position, element!);
      isInserted = true;
      return true;
    };
    searchList(keys, list, { element: pivot!, end: 'left' }, insertAt, () =>
      reply.integer(isInserted ? list.size : -1),
    );
  },
};

interface Search {
  readonly element: Buffer;
  /** The end at which the search starts. */
  readonly end: End;
  /** The maximum number of elements to compare. */
  readonly maxLength?: number;
}

/**
 * A match is usually near the end at which the search starts, so the search begins with a short range and doubles it.
 * In earlier log versions it visits whole slices, and scripts are charged for those.
 */
export const FIRST_RANGE = 8;

/**
 * Finds the elements of a list that equal `element`.
 *
 * @param isEnough receives the matches of each range in search order, and may remove them.
 */
function searchList(
  keys: DatasetKeys,
  list: List,
  { element, end, maxLength = Number.POSITIVE_INFINITY }: Search,
  isEnough: (positions: readonly number[]) => boolean,
  done: () => void,
): void {
  const { size } = list;
  const searchRange = (from: number, to: number): boolean => {
    // When searching from the left, all removed elements preceded this range.
    const first = end === 'left' ? from - (size - list.size) : size - to;
    const positions = list.positionsOf(element, first, to - from);
    return isEnough(end === 'left' ? positions : positions.reverse());
  };
  const searchSlice = (from: number, to: number): boolean => {
    const firstEnd = keys.logVersion >= SINCE.earlyListExit ? FIRST_RANGE : to;
    for (let start = from; start < to;) {
      const rangeEnd = Math.min(to, Math.max(firstEnd, 2 * start));
      if (searchRange(start, rangeEnd)) return true;
      start = rangeEnd;
    }
    return false;
  };
  keys.searchInSlices(Math.min(size, maxLength), searchSlice, done);
}

export const LPOS_LREM_COMMANDS: readonly DatasetCommand[] = [LPOS, LREM, LINSERT];
