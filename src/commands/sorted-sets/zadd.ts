import { keepShape } from '../../lib/keep-shape.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { SortedSet } from '../../types/collections/interfaces.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { type ElementLoop, runLoop } from '../core/time-slicing.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { NOT_A_FLOAT, SYNTAX_ERROR } from '../syntax/errors.ts';
import { parseScore } from './member-range.ts';
import { SORTED_SET_DEFAULTS, writeScore } from './sorted-set-command.ts';

const OPTIONS = ['nx', 'xx', 'gt', 'lt', 'ch', 'incr'] as const;
type Option = (typeof OPTIONS)[number];

/** The arguments of `ZADD` or `GEOADD`. */
export class ScoreUpdate {
  nx = false;
  xx = false;
  gt = false;
  lt = false;
  ch = false;
  incr = false;
  /** The index of the first argument after the options. */
  readonly first: number = 2;
  /** The arguments for each member, which is the last of them. */
  readonly step: number;
  /** The caller parses all of them first: nothing may change if one is invalid. */
  readonly scores: number[] = [];

  constructor(args: readonly Buffer[], options: readonly Option[], step: number) {
    this.step = step;
    for (; this.first < args.length; this.first++) {
      const option = keywordIn(args[this.first]!, options);
      if (option === undefined) break;
      this[option] = true;
    }
  }
}

export const ZADD: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zadd',
  usage: 'key [NX|XX] [GT|LT] [CH] [INCR] (score member)...',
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
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'access', 'update'],
  summary: "Increment a member's score",
  run: context => changeScores(context, true),
};

function changeScores(context: DatasetContext, isIncrement: boolean): void {
  const { args, keys } = context;
  const update = new ScoreUpdate(args, OPTIONS, 2);
  update.incr ||= isIncrement;
  const count = (args.length - update.first) / 2;
  const error = errorIn(update, count);
  if (error !== undefined) throw new CommandError(error);
  runLoop(context, PARSE_EACH, { update, logVersion: keys.logVersion }, count);
}

const PARSE_EACH: ElementLoop<{ readonly update: ScoreUpdate; readonly logVersion: number }> = {
  each({ update, logVersion }, args, i) {
    const score = parseScore(args[update.first + 2 * i]!, logVersion);
    if (score === undefined) throw new CommandError(NOT_A_FLOAT);
    update.scores.push(score);
    return true;
  },
  done(context, { update }) {
    if (update.incr) increment(context, update, context.args[update.first + 1]!, update.scores[0]!);
    else setScores(context, update);
  },
};

function errorIn(options: ScoreUpdate, count: number): string | undefined {
  if (count === 0 || !Number.isInteger(count)) return SYNTAX_ERROR;
  if (options.nx && options.xx) return 'ERR XX and NX options at the same time are not compatible';
  if ((options.gt && options.lt) || (options.nx && (options.gt || options.lt)))
    return 'ERR GT, LT, and/or NX options at the same time are not compatible';
  return options.incr && count > 1 ? 'ERR INCR option supports a single increment-element pair' : undefined;
}

/** Whether the options allow setting `score`, given the member's current score, if any. */
function allows(options: ScoreUpdate, held: number | undefined, score: number): boolean {
  if (held === undefined) return !options.xx;
  if (options.nx || (options.gt && score <= held)) return false;
  return !options.lt || score < held;
}

const SET_EACH: ElementLoop<{ readonly update: ScoreUpdate; readonly members: SortedSet }> = {
  each({ update, members }, args, i) {
    const member = args[update.first + update.step * (i + 1) - 1]!;
    const score = update.scores[i]!;
    const held = members.score(member);
    if (!allows(update, held, score)) return false;
    if (held === score) members.confirm?.(member);
    else members.set(member, score);
    return held === undefined || (update.ch && held !== score);
  },
};

/** Sets the scores, and replies like `ZADD`. */
export function setScores(context: DatasetContext, update: ScoreUpdate): void {
  runLoop(context, SET_EACH, { update, members: context.keys.open(context.args[1]!, 'zset') }, update.scores.length);
}

function increment(context: DatasetContext, options: ScoreUpdate, member: Buffer, amount: number): void {
  const { args, keys, reply } = context;
  const members = keys.open(args[1]!, 'zset');
  const held = members.score(member);
  const score = held === undefined ? amount : held + amount;
  const isLeftOut = held !== undefined && options.nx;
  if (Number.isNaN(score) && !isLeftOut) throw new CommandError('ERR resulting score is not a number (NaN)');
  if (!allows(options, held, score)) return reply.nullBulk();
  if (score !== held) {
    members.set(member, score, 'sum');
    keys.notify(args[1]!, 'zincr');
  }
  writeScore(context, score);
}

keepShape(new ScoreUpdate([], OPTIONS, 2));
