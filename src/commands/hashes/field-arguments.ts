import { absolute } from '../../storage/records/deadline.ts';
import { TIME_OPTIONS, TIME_UNITS, type TimeUnit } from '../core/expiry-time.ts';
import { keywordIn } from '../syntax/arguments.ts';
// The arguments of the commands that take `FIELDS numfields field…`. The error texts are those of Redis 8.8.

import { MAX_FIELD_EXPIRY_MS } from '../../protocol/rdb/expiring-hashes.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { invalidExpireTime } from '../core/expiry-time.ts';
import { integerFrom, integerOf, isKeyword } from '../syntax/arguments.ts';
import { echo, wrongArity } from '../syntax/errors.ts';

/** Where the fields are among a command's arguments. */
export interface FieldList {
  readonly first: number;
  readonly count: number;
}

const CONDITIONS = ['nx', 'xx', 'gt', 'lt'] as const;

export type ExpireCondition = (typeof CONDITIONS)[number];

const WRONG_COUNT = 'ERR wrong number of arguments';
const FIELDS_TWICE = 'ERR FIELDS keyword specified multiple times';
const NO_FIELDS = 'ERR missing FIELDS argument';

/** @returns Unix milliseconds above 0, as `absolute` unless the unit is relative. @throws CommandError */
export function parseFieldExpiry(argument: Buffer, unit: TimeUnit, nowMs: number, command: string): number {
  const amount = integerOf(argument);
  if (amount < 0) throw new CommandError('ERR invalid expire time, must be >= 0');
  const atMs = amount * unit.unitMs + (unit.isRelative ? Math.floor(nowMs) : 0);
  if (atMs > MAX_FIELD_EXPIRY_MS) throw new CommandError(invalidExpireTime(command));
  return unit.isRelative ? Math.max(1, atMs) : absolute(Math.max(1, atMs));
}

/** Parses `key FIELDS numfields field…`. @throws CommandError */
export function parseOnlyFields(args: readonly Buffer[]): FieldList {
  if (!isKeyword(args[2]!, 'fields'))
    throw new CommandError('ERR Mandatory argument FIELDS is missing or not at the right position');
  const count = integerFrom(1, args[3]!, 'ERR Number of fields must be a positive integer');
  if (count !== args.length - 4)
    throw new CommandError('ERR The `numfields` parameter must match the number of arguments');
  return { first: 4, count };
}

/** Parses what follows the time of `HEXPIRE`: a condition and the fields, in any order. @throws CommandError */
export function parseExpireOptions(args: readonly Buffer[]): FieldList & { condition: ExpireCondition | undefined } {
  let fields: FieldList | undefined;
  const conditions = new Set<ExpireCondition>();
  for (let at = 3; at < args.length; at++) {
    const condition = keywordIn(args[at]!, CONDITIONS);
    if (condition !== undefined) conditions.add(condition);
    else if (!isKeyword(args[at]!, 'fields')) throw unknownArgument(args[at]!);
    else if (fields !== undefined) throw new CommandError(FIELDS_TWICE);
    else if (at + 2 >= args.length)
      throw new CommandError('ERR FIELDS requires at least numfields and one field argument');
    else {
      fields = fieldsAt(args, at, 1, 'ERR Parameter `numFields` should be greater than 0');
      at += 1 + fields.count;
    }
  }
  if (fields === undefined) throw new CommandError(NO_FIELDS);
  if (conditions.size > 1) throw new CommandError('ERR Multiple condition flags specified');
  return { ...fields, condition: [...conditions][0] };
}

export interface AccessOptions extends FieldList {
  /** Unix milliseconds, or the keyword that was given instead of a time. */
  readonly expiry: number | 'persist' | 'keepttl' | undefined;
  readonly condition: 'fnx' | 'fxx' | undefined;
}

/** Parses the options and fields of `HGETEX` or `HSETEX`, in any order. @throws CommandError */
export function parseAccessOptions(
  args: readonly Buffer[],
  command: 'hgetex' | 'hsetex',
  nowMs: number,
): AccessOptions {
  const [step, timeless] = command === 'hsetex' ? [2, 'keepttl' as const] : [1, 'persist' as const];
  let fields: FieldList | undefined;
  let expiry: AccessOptions['expiry'];
  let condition: AccessOptions['condition'];
  for (let at = 2; at < args.length; at++) {
    const word = keywordIn(args[at]!, ['fields', 'fnx', 'fxx', timeless, ...TIME_OPTIONS]);
    if (word === 'fields') {
      if (fields !== undefined) throw new CommandError(FIELDS_TWICE);
      if (at + 1 === args.length) throw new CommandError(wrongArity(command));
      fields = fieldsAt(args, at, step, 'ERR invalid number of fields');
      at += 1 + step * fields.count;
    } else if (word === 'fnx' || word === 'fxx') {
      if (command === 'hgetex') throw unknownArgument(args[at]!);
      if (condition !== undefined) throw new CommandError('ERR Only one of FXX or FNX arguments can be specified');
      condition = word;
    } else if (word === undefined) throw unknownArgument(args[at]!);
    else if (expiry !== undefined)
      throw new CommandError(
        `ERR Only one of EX, PX, EXAT, PXAT or ${timeless.toUpperCase()} arguments can be specified`,
      );
    else if (word === 'keepttl' || word === 'persist') expiry = word;
    else if (++at === args.length) throw new CommandError('ERR missing expire time');
    else expiry = parseFieldExpiry(args[at]!, TIME_UNITS[word], nowMs, command);
  }
  if (fields === undefined) throw new CommandError(NO_FIELDS);
  return { ...fields, expiry, condition };
}

/** @param at the index of `FIELDS`. @param step the arguments of each field. */
function fieldsAt(args: readonly Buffer[], at: number, step: number, invalidCount: string): FieldList {
  const count = integerFrom(1, args[at + 1]!, invalidCount);
  if (count >= 2 ** 31) throw new CommandError(invalidCount);
  if (at + 2 + step * count > args.length) throw new CommandError(WRONG_COUNT);
  return { first: at + 2, count };
}

function unknownArgument(argument: Buffer): CommandError {
  return new CommandError(`ERR unknown argument: ${Buffer.from(echo(argument), 'latin1')}`);
}
