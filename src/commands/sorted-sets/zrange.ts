import { CommandError } from '../../protocol/resp/command-error.ts';
import { requireRemoval } from '../../types/dataset/require-disk.ts';
import { type DatasetCommand, TWO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { removePositions } from '../core/time-slicing.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { applyLimit, lexRange, type MemberRange, rankRange, scoreRange } from './member-range.ts';
import { ScoredMembers } from './scored-members.ts';
import { beginMembers, SORTED_SET_DEFAULTS, visitSpan, writeMember } from './sorted-set-command.ts';

type Order = 'rank' | 'score' | 'lex';

/** What the command's name fixes. Undefined fields are set by options. */
interface Kind {
  readonly order?: Order;
  readonly isReversed?: boolean;
  /** Whether the first key is the destination. */
  readonly isStored?: boolean;
}

interface Query {
  readonly range: MemberRange;
  readonly isReversed: boolean;
  readonly withScores: boolean;
  readonly offset: number;
  /** Negative means no limit. */
  readonly count: number;
}

const RANGE_DEFAULTS = { ...SORTED_SET_DEFAULTS, flags: ['readonly'], keyFlags: ['RO', 'access'] } as const;

const ZRANGE: DatasetCommand = {
  ...RANGE_DEFAULTS,
  name: 'zrange',
  usage: 'key start stop [BYSCORE|BYLEX] [REV] [LIMIT (offset count)] [WITHSCORES]',
  summary: 'Read a range of a sorted set by rank, score or lexicographical order',
  run: context => replyRange(context, {}),
};

const RANGE_NAMES = { rank: 'range of ranks', score: 'range of scores', lex: 'lexicographical range' } as const;

/** Like `ZRANGE`, but the name fixes the order and the direction. */
function fixedRangeCommand(
  name: string,
  order: Order,
  direction: 'ascending' | 'descending',
  usage: string,
): DatasetCommand {
  const kind = { order, isReversed: direction === 'descending' };
  const summary = `Read a ${RANGE_NAMES[order]} in ${direction} order`;
  return { ...RANGE_DEFAULTS, name, usage, summary, run: context => replyRange(context, kind) };
}

function replyRange(context: DatasetContext, kind: Kind): void {
  const { args, keys, reply } = context;
  const { range, isReversed, withScores, offset, count } = parseQuery(args.slice(2), kind, keys.logVersion);
  const members = keys.open(args[1]!, 'zset');
  const span = applyLimit(range(members), offset, count, isReversed);
  beginMembers(reply, Math.max(0, span.to - span.from), withScores);
  const write = (member: Buffer, score: number): void => writeMember(context, member, score, withScores);
  visitSpan(keys, members, span, isReversed, write, () => {});
}

const ZRANGESTORE: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zrangestore',
  usage: 'dst src min max [BYSCORE|BYLEX] [REV] [LIMIT (offset count)]',
  flags: ['write', 'denyoom'],
  keys: TWO_KEYS,
  keyFlags: ['OW', 'update'],
  laterKeyFlags: ['RO', 'access'],
  summary: 'Like ZRANGE, but store the result in a key',
  run(context) {
    const { args, keys } = context;
    const { range, isReversed, offset, count } = parseQuery(args.slice(3), { isStored: true }, keys.logVersion);
    const members = keys.open(args[2]!, 'zset');
    const span = applyLimit(range(members), offset, count, isReversed);
    const found = new ScoredMembers(keys.memory, Math.max(0, span.to - span.from));
    const add = (member: Buffer, score: number): void => found.add(member, score);
    visitSpan(keys, members, span, false, add, () => found.store(context, args[1]!));
  },
};

/** @param args two bounds, then options. @throws CommandError */
function parseQuery(args: readonly Buffer[], { order, isReversed, isStored }: Kind, logVersion: number): Query {
  let by = order;
  let reversed = isReversed;
  let [withScores, offset, count] = [false, 0, -1];
  for (let i = 2; i < args.length; i++) {
    const option = args[i]!;
    if (isStored !== true && isKeyword(option, 'withscores')) withScores = true;
    else if (isKeyword(option, 'limit') && i + 2 < args.length) {
      offset = integerOf(args[++i]!);
      count = integerOf(args[++i]!);
    } else if (reversed === undefined && isKeyword(option, 'rev')) reversed = true;
    else if (by === undefined && isKeyword(option, 'byscore')) by = 'score';
    else if (by === undefined && isKeyword(option, 'bylex')) by = 'lex';
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (count !== -1 && (by ?? 'rank') === 'rank')
    throw new CommandError(`${SYNTAX_ERROR}, LIMIT is only supported in combination with either BYSCORE or BYLEX`);
  if (withScores && by === 'lex')
    throw new CommandError(`${SYNTAX_ERROR}, WITHSCORES not supported in combination with BYLEX`);
  const range = parseRange(args, by ?? 'rank', reversed === true, logVersion);
  const isRanked = by === undefined || by === 'rank';
  return { range, isReversed: reversed === true, withScores, offset: isRanked ? 0 : offset, count };
}

/** Reversed score and lex ranges give the upper bound first; rank ranges do not. */
function parseRange(args: readonly Buffer[], order: Order, isReversed: boolean, logVersion: number): MemberRange {
  const [first, second] = [args[0]!, args[1]!];
  if (order === 'rank') return rankRange(first, second, isReversed);
  const [min, max] = isReversed ? [second, first] : [first, second];
  return order === 'score' ? scoreRange(min, max, logVersion) : lexRange(min, max);
}

function removalCommand(name: string, order: Order, usage: string, summary: string): DatasetCommand {
  return {
    ...SORTED_SET_DEFAULTS,
    name,
    usage,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    summary,
    run: context => removeRange(context, order),
  };
}

function removeRange({ args, keys, reply }: DatasetContext, order: Order): void {
  const key = args[1]!;
  const range = parseRange(args.slice(2), order, false, keys.logVersion);
  const members = keys.open(key, 'zset');
  const { from, to } = range(members);
  requireRemoval(keys, key, to - from, members.size);
  if (to > from) keys.notify(key);
  removePositions(keys, key, members, { from, to }, () => reply.integer(Math.max(0, to - from)));
}

export const ZRANGE_COMMANDS: readonly DatasetCommand[] = [
  ZRANGE,
  fixedRangeCommand('zrevrange', 'rank', 'descending', 'key start stop [WITHSCORES]'),
  fixedRangeCommand('zrangebyscore', 'score', 'ascending', 'key min max [WITHSCORES] [LIMIT (offset count)]'),
  fixedRangeCommand('zrevrangebyscore', 'score', 'descending', 'key max min [WITHSCORES] [LIMIT (offset count)]'),
  fixedRangeCommand('zrangebylex', 'lex', 'ascending', 'key min max [LIMIT (offset count)]'),
  fixedRangeCommand('zrevrangebylex', 'lex', 'descending', 'key max min [LIMIT (offset count)]'),
  ZRANGESTORE,
  removalCommand('zremrangebyrank', 'rank', 'key start stop', 'Delete the members between two ranks'),
  removalCommand('zremrangebyscore', 'score', 'key min max', 'Delete the members between two scores'),
  removalCommand('zremrangebylex', 'lex', 'key min max', 'Delete the members in a lexicographical range'),
];
