import { MIN_INT64, parseExactInt64, parseShortInteger } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { type Increment, type Sum, sumOf } from '../../storage/operations/increment.ts';
import { latin1Of, MAX_NUMBER_BYTES } from '../../storage/records/counter-crdt.ts';
import type { KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { truncatedText } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER } from '../syntax/errors.ts';
import { STRING_DEFAULTS } from './get-set.ts';

const COUNTER_DEFAULTS = {
  ...STRING_DEFAULTS,
  keyFlags: ['RW', 'access', 'update'],
  flags: ['write', 'denyoom', 'fast'],
} as const;

const INCR: KeyCommand = {
  ...COUNTER_DEFAULTS,
  name: 'incr',
  usage: 'key',
  summary: 'Increment a counter by 1',
  run: context => addInteger(context, 1),
};

const DECR: KeyCommand = {
  ...COUNTER_DEFAULTS,
  name: 'decr',
  usage: 'key',
  summary: 'Decrement a counter by 1',
  run: context => addInteger(context, -1),
};

const INCRBY: KeyCommand = {
  ...COUNTER_DEFAULTS,
  name: 'incrby',
  usage: 'key increment',
  summary: 'Increment a counter by an integer',
  run(context) {
    const increment = integerIn(context);
    if (increment === undefined) context.reply.error(NOT_AN_INTEGER);
    else addInteger(context, increment);
  },
};

const DECRBY: KeyCommand = {
  ...COUNTER_DEFAULTS,
  name: 'decrby',
  usage: 'key decrement',
  summary: 'Decrement a counter by an integer',
  run(context) {
    const decrement = integerIn(context);
    if (decrement === undefined) context.reply.error(NOT_AN_INTEGER);
    // Its negation overflows 64 bits.
    else if (decrement === MIN_INT64) context.reply.error('ERR decrement would overflow');
    else addInteger(context, -decrement);
  },
};

const INCRBYFLOAT: KeyCommand = {
  ...COUNTER_DEFAULTS,
  name: 'incrbyfloat',
  usage: 'key increment',
  summary: 'Increment a number by a floating-point amount',
  run(context) {
    const amount = context.args[2]!;
    add(context, amount.length > MAX_NUMBER_BYTES ? '' : latin1Of(amount), false);
  },
};

function integerIn({ args }: KeyCommandContext): number | bigint | undefined {
  return parseShortInteger(args[2]!) ?? parseExactInt64(truncatedText(args[2]!));
}

function addInteger(context: KeyCommandContext, increment: number | bigint): void {
  const { args, keys, reply } = context;
  const sum = typeof increment === 'number' && 'addShort' in keys ? keys.addShort(args[1]!, increment) : undefined;
  if (sum === undefined) add(context, String(increment), true);
  else reply.integer(sum);
}

/** In a leaderless keyspace, the sum is computed from the previous value that the coordinator returns. */
function add({ args, keys, reply }: KeyCommandContext, amount: string, isInteger: boolean): void {
  const increment: Increment = { kind: 'add', amount, isInteger };
  if ('increment' in keys) return replySum(reply, keys.increment(args[1]!, increment), isInteger);
  keys.write(args[1]!, { ...increment, returnBefore: true }, (later, { before }) =>
    replySum(later, sumOf(before, increment), isInteger),
  );
}

function replySum(reply: ReplyWriter, result: Sum, isInteger: boolean): void {
  if ('error' in result) reply.error(result.error);
  else if (isInteger) reply.integer(BigInt(result.sum));
  else reply.bulkString(result.sum);
}

export const INCR_COMMANDS: readonly KeyCommand[] = [INCR, DECR, INCRBY, DECRBY, INCRBYFLOAT];
