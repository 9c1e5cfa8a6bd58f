import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { deleteArguments, replyForEach } from '../core/replies.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR, wrongArity } from '../syntax/errors.ts';
import { lexRange, type MemberRange, scoreRange } from './member-range.ts';
import { SORTED_SET_DEFAULTS, writeScore } from './sorted-set-command.ts';

const READ_DEFAULTS = { ...SORTED_SET_DEFAULTS, flags: ['readonly', 'fast'], keyFlags: ['RO', 'access'] } as const;

const ZREM: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zrem',
  usage: 'key member...',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'delete'],
  summary: 'Remove members from a sorted set, and return the number removed',
  run: context => deleteArguments(context, context.keys.open(context.args[1]!, 'zset')),
};

const ZCARD: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zcard',
  usage: 'key',
  keyFlags: ['RO'],
  summary: 'Count the members of a sorted set',
  run: ({ args, keys, reply }) => reply.integer(keys.open(args[1]!, 'zset').size),
};

const ZSCORE: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zscore',
  usage: 'key member',
  summary: 'Read the score of one member',
  run: context => replyScore(context, context.keys.open(context.args[1]!, 'zset').score(context.args[2]!)),
};

const ZMSCORE: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zmscore',
  usage: 'key member...',
  summary: 'Read the scores of several members',
  run(context) {
    const members = context.keys.open(context.args[1]!, 'zset');
    replyForEach(context, member => replyScore(context, members.score(member)));
  },
};

function replyScore(context: DatasetContext, score: number | undefined): void {
  if (score === undefined) context.reply.nullBulk();
  else writeScore(context, score);
}

const RANK_DEFAULTS = { ...READ_DEFAULTS, usage: 'key member [WITHSCORE]', formerly: { arity: 3 } } as const;

const ZRANK: DatasetCommand = {
  ...RANK_DEFAULTS,
  name: 'zrank',
  summary: "Return a member's rank in ascending order of scores",
  run: context => replyRank(context, rank => rank),
};

const ZREVRANK: DatasetCommand = {
  ...RANK_DEFAULTS,
  name: 'zrevrank',
  summary: "Return a member's rank in descending order of scores",
  run: context => replyRank(context, (rank, size) => size - 1 - rank),
};

function replyRank(context: DatasetContext, shown: (rank: number, size: number) => number): void {
  const { args, keys, reply } = context;
  const withScore = args.length === 4;
  if (args.length > 4) return reply.error(wrongArity(args[0]!.toString('latin1').toLowerCase()));
  if (withScore && !isKeyword(args[3]!, 'withscore')) return reply.error(SYNTAX_ERROR);
  const members = keys.open(args[1]!, 'zset');
  const rank = members.rank(args[2]!);
  if (rank === undefined) return withScore ? reply.nullArray() : reply.nullBulk();
  if (withScore) reply.array(2);
  reply.integer(shown(rank, members.size));
  if (withScore) writeScore(context, members.score(args[2]!)!);
}

const COUNT_DEFAULTS = { ...READ_DEFAULTS, usage: 'key min max' } as const;

const ZCOUNT: DatasetCommand = {
  ...COUNT_DEFAULTS,
  name: 'zcount',
  summary: 'Count the members in a range of scores',
  run: context => replyCount(context, scoreRange(context.args[2]!, context.args[3]!, context.keys.logVersion)),
};

const ZLEXCOUNT: DatasetCommand = {
  ...COUNT_DEFAULTS,
  name: 'zlexcount',
  summary: 'Count the members in a lexicographical range',
  run: context => replyCount(context, lexRange(context.args[2]!, context.args[3]!)),
};

function replyCount({ args, keys, reply }: DatasetContext, range: MemberRange): void {
  const { from, to } = range(keys.open(args[1]!, 'zset'));
  reply.integer(Math.max(0, to - from));
}

export const ZSCORE_ZRANK_COMMANDS: readonly DatasetCommand[] = [
  ZREM,
  ZCARD,
  ZSCORE,
  ZMSCORE,
  ZRANK,
  ZREVRANK,
  ZCOUNT,
  ZLEXCOUNT,
];
