import { isKeyword } from '../core/arguments.ts';
import type { DatasetCommand } from '../core/command.ts';
import { CommandError } from '../core/command-error.ts';
import type { DatasetContext } from '../core/context.ts';
import { NOT_A_FLOAT, SYNTAX_ERROR } from '../core/errors.ts';
import { parseScore } from './member-range.ts';
import { SORTED_SET_DEFAULTS, writeScore } from './sorted-set-command.ts';

const OPTIONS = ['nx', 'xx', 'gt', 'lt', 'ch', 'incr'] as const;
type Options = ReadonlySet<(typeof OPTIONS)[number]>;

export const ZADD: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zadd',
  usage: 'key [NX|XX] [GT|LT] [CH] [INCR] (score member)...',
  arity: -4,
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'update'],
  summary: 'Add members to a sorted set, or update their scores',
  run: context => changeScores(context, false),
};

/** As in Redis this is `ZADD` with `INCR`, so it parses options in the position of the increment. */
export const ZINCRBY: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zincrby',
  usage: 'key increment member',
  arity: 4,
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'access', 'update'],
  summary: "Increment a member's score",
  run: context => changeScores(context, true),
};

function changeScores(context: DatasetContext, isIncrement: boolean): void {
  const { args, keys } = context;
  const options = new Set<(typeof OPTIONS)[number]>(isIncrement ? ['incr'] : []);
  let first = 2;
  for (; first < args.length; first++) {
    const option = OPTIONS.find(name => isKeyword(args[first]!, name));
    if (option === undefined) break;
    options.add(option);
  }
  const count = (args.length - first) / 2;
  const error = errorIn(options, count);
  if (error !== undefined) throw new CommandError(error);
  // Parse all scores first: nothing may change if one is invalid.
  const scores = new Float64Array(count);
  const parse = (from: number, to: number): void => {
    for (let i = from; i < to; i++) {
      const score = parseScore(args[first + 2 * i]!, keys.logVersion);
      if (score === undefined) throw new CommandError(NOT_A_FLOAT);
      scores[i] = score;
    }
  };
  keys.inSlices(count, parse, () => {
    if (options.has('incr')) increment(context, options, args[first + 1]!, scores[0]!);
    else setScores(context, options, scores, i => args[first + 1 + 2 * i]!);
  });
}

function errorIn(options: Options, count: number): string | undefined {
  if (count === 0 || !Number.isInteger(count)) return SYNTAX_ERROR;
  if (options.has('nx') && options.has('xx')) return 'ERR XX and NX options at the same time are not compatible';
  if (['gt', 'lt', 'nx'].filter(option => (options as ReadonlySet<string>).has(option)).length > 1)
    return 'ERR GT, LT, and/or NX options at the same time are not compatible';
  return options.has('incr') && count > 1 ? 'ERR INCR option supports a single increment-element pair' : undefined;
}

/** Whether the options allow setting `score`, given the member's current score, if any. */
function allows(options: Options, held: number | undefined, score: number): boolean {
  if (held === undefined) return !options.has('xx');
  if (options.has('nx') || (options.has('gt') && score <= held)) return false;
  return !options.has('lt') || score < held;
}

/** Sets the scores, and replies like `ZADD`. @param memberAt returns the member for each score. */
export function setScores(
  { args, keys, reply }: DatasetContext,
  options: Options,
  scores: Float64Array,
  memberAt: (index: number) => Buffer,
): void {
  const members = keys.openSortedSet(args[1]!);
  let added = 0;
  let updated = 0;
  const slice = (from: number, to: number): void => {
    for (let i = from; i < to; i++) {
      const member = memberAt(i);
      const held = members.score(member);
      if (!allows(options, held, scores[i]!)) continue;
      if (held === scores[i]) {
        members.confirm?.(member);
        continue;
      }
      members.set(member, scores[i]!);
      if (held === undefined) added++;
      else updated++;
    }
  };
  keys.inSlices(scores.length, slice, () => reply.integer(options.has('ch') ? added + updated : added));
}

function increment(context: DatasetContext, options: Options, member: Buffer, amount: number): void {
  const { args, keys, reply } = context;
  const members = keys.openSortedSet(args[1]!);
  const held = members.score(member);
  const score = held === undefined ? amount : held + amount;
  const isLeftOut = held !== undefined && options.has('nx');
  if (Number.isNaN(score) && !isLeftOut) throw new CommandError('ERR resulting score is not a number (NaN)');
  if (!allows(options, held, score)) return reply.nullBulk();
  if (score !== held) {
    members.set(member, score, 'sum');
    keys.notify(args[1]!, 'zincr');
  }
  writeScore(context, score);
}
