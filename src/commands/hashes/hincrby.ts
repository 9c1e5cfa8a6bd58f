import { isInfinite } from '../../protocol/redis/decimals.ts';
import { decimalBytes } from '../../protocol/resp/decimal.ts';
import { parseShortInteger } from '../../protocol/resp/int64.ts';
import { type Increment, NOT_A_FLOAT, NOT_AN_INTEGER, sumWith } from '../../storage/operations/increment.ts';
import { latin1Of, MAX_NUMBER_BYTES } from '../../storage/records/counter-crdt.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { HASH_DEFAULTS } from './hset-hget.ts';

const NUMBER_DEFAULTS = {
  ...HASH_DEFAULTS,
  usage: 'key field increment',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'access', 'update'],
} as const;

const HINCRBY: DatasetCommand = {
  ...NUMBER_DEFAULTS,
  name: 'hincrby',
  summary: 'Increment a hash field by an integer',
  run(context) {
    const sum = addShortToField(context.keys, context.args);
    if (sum === undefined) addToField(context, true);
    else context.reply.integer(sum);
  },
};

const HINCRBYFLOAT: DatasetCommand = {
  ...NUMBER_DEFAULTS,
  name: 'hincrbyfloat',
  summary: 'Increment a hash field by a floating-point number',
  run: context => addToField(context, false),
};

/** Redis's errors for a field that does not hold a number. */
const HASH_VALUE_ERRORS = new Map([
  [NOT_AN_INTEGER, 'ERR hash value is not an integer'],
  [NOT_A_FLOAT, 'ERR hash value is not a float'],
]);

/** The common case, without BigInt. @returns the sum; undefined, without a change, if a number is not a short integer. */
export function addShortToField(keys: DatasetKeys, args: readonly Buffer[]): number | undefined {
  const amount = parseShortInteger(args[3]!);
  if (amount === undefined) return undefined;
  const hash = keys.open(args[1]!, 'hash');
  const stored = hash.get(args[2]!);
  const before = stored === undefined ? 0 : parseShortInteger(stored);
  if (before === undefined) return undefined;
  hash.set(args[2]!, decimalBytes(before + amount), 'sum');
  return before + amount;
}

function addToField({ args, keys, reply }: DatasetContext, isInteger: boolean): void {
  const [, key, field, increment] = args;
  const amount = increment!.length > MAX_NUMBER_BYTES ? '' : latin1Of(increment!);
  if (!isInteger && isInfinite(amount)) return reply.error('ERR value is NaN or Infinity');
  const delta: Increment = { kind: 'add', amount, isInteger };
  // An invalid increment is reported before any error about the key.
  const first = sumWith(undefined, delta);
  if ('error' in first) return reply.error(first.error);
  const hash = keys.open(key!, 'hash');
  const result = sumWith(hash.get(field!), delta);
  if ('error' in result) return reply.error(HASH_VALUE_ERRORS.get(result.error) ?? result.error);
  hash.set(field!, Buffer.from(result.sum), 'sum');
  if (isInteger) reply.integer(BigInt(result.sum));
  else reply.bulkString(result.sum);
}

export const HINCRBY_COMMANDS: readonly DatasetCommand[] = [HINCRBY, HINCRBYFLOAT];
