import { textOfUnits } from '../../protocol/redis/decimals.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_INT64, MIN_INT64, parseExactInt64 } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { MAX_UNITS, parseFloatUnits } from '../../storage/operations/increment.ts';
import { latin1Of, MAX_NUMBER_BYTES } from '../../storage/records/counter-crdt.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { KeyEvent } from '../../types/dataset/key-events.ts';
import { type DatasetCommand, FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { ExpiryOption } from './expiry-option.ts';

/** Integers, or floats in the fixed-point units of `INCRBYFLOAT`. */
interface NumberType {
  readonly min: bigint;
  readonly max: bigint;
  readonly event: KeyEvent;
  /** Parts of error texts. */
  readonly invalid: string;
  readonly overflow: string;
  parse(text: string): bigint | undefined;
  format(value: bigint): string;
  write(reply: ReplyWriter, value: bigint): void;
}

const INTEGER: NumberType = {
  min: MIN_INT64,
  max: MAX_INT64,
  event: 'incrby',
  invalid: 'is not an integer or out of range',
  overflow: 'would overflow',
  parse: parseExactInt64,
  format: String,
  write: (reply, value) => reply.integer(value),
};

const FLOAT: NumberType = {
  min: -MAX_UNITS,
  max: MAX_UNITS,
  event: 'incrbyfloat',
  invalid: 'is not a valid float',
  overflow: 'would be Infinity',
  parse: parseFloatUnits,
  format: textOfUnits,
  write: (reply, value) => reply.decimal(textOfUnits(value)),
};

interface Options {
  readonly type: NumberType;
  readonly increment: bigint;
  readonly min: bigint;
  readonly max: bigint;
  readonly saturates: boolean;
  /** Unix milliseconds, or `NEVER` for `PERSIST`. */
  readonly expiry: number | 'keep';
  readonly isAbsolute: boolean;
  /** `ENX`: a key that has an expiry keeps it. */
  readonly keepsExpiry: boolean;
}

export const INCREX: DatasetCommand = {
  name: 'increx',
  scope: 'dataset',
  usage:
    'key [BYFLOAT increment|BYINT increment] [SATURATE] [LBOUND min] [UBOUND max] [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST] [ENX]',
  flags: ['write', 'denyoom', 'fast'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RW', 'access', 'update'],
  summary: 'Increment a number within bounds, and set its expiry',
  since: '8.8.0',
  complexity: 'O(1)',
  group: 'string',
  logVersion: SINCE.redis88,
  run(context) {
    const { args, keys, reply, server } = context;
    const options = parseOptions(args, server.wallMs());
    const { type, increment, saturates } = options;
    const found = keys.findString(args[1]!);
    const before = found === undefined ? 0n : numberOf(type, found.valueInPlace(), 'value');
    if (!isWithin(type, before)) return reply.error('ERR value cannot be Infinity');
    const isApplied = saturates || isWithin(options, before + increment);
    const after = isApplied ? clamp(options, before + increment) : before;
    if (!isWithin(type, after - before) || !isWithin(type, after))
      return reply.error(`ERR applied increment ${type.overflow}`);
    if (isApplied) store(context, options, after, (found?.expiryAtMs ?? NEVER) !== NEVER);
    reply.array(2);
    type.write(reply, after);
    type.write(reply, after - before);
  },
};

function store({ args, keys, server }: DatasetContext, options: Options, value: bigint, hasExpiry: boolean): void {
  const key = args[1]!;
  const expiry = hasExpiry && options.keepsExpiry ? 'keep' : options.expiry;
  if (expiry !== 'keep' && expiry !== NEVER && expiry <= server.wallMs()) return void keys.remove(key);
  keys.put(key, Buffer.from(options.type.format(value)), 'keep');
  keys.notify(key, options.type.event);
  if (expiry === 'keep') return;
  const condition = expiry === NEVER ? 'expiring' : 'always';
  keys.write(key, { kind: 'expire', atMs: expiry, isAbsolute: options.isAbsolute, condition }, () => {});
}

type Bounds = Pick<Options, 'min' | 'max'>;

function clamp({ min, max }: Bounds, value: bigint): bigint {
  return value < min ? min : value > max ? max : value;
}

function isWithin(bounds: Bounds, value: bigint): boolean {
  return clamp(bounds, value) === value;
}

/** @throws CommandError */
function numberOf(type: NumberType, text: Uint8Array, name: string): bigint {
  const value = text.length > MAX_NUMBER_BYTES ? undefined : type.parse(latin1Of(text));
  if (value === undefined) throw new CommandError(`ERR ${name} ${type.invalid}`);
  return value;
}

const KEYWORDS = ['byint', 'byfloat', 'lbound', 'ubound', 'saturate', 'enx'] as const;

/** Each option may occur once. Errors are in Redis's order. @throws CommandError */
function parseOptions(args: readonly Buffer[], nowMs: number): Options {
  const time = new ExpiryOption('persist');
  const given: Partial<Record<(typeof KEYWORDS)[number], Buffer>> = {};
  let [type, increment] = [INTEGER, 1n];
  for (let i = 2; i < args.length; i++) {
    const taken = time.isTimeGiven || time.isKeywordGiven ? 0 : time.parse(args, i);
    const name = keywordIn(args[i]!, KEYWORDS);
    if (taken > 0) i += taken - 1;
    else {
      const value = name === 'saturate' || name === 'enx' ? args[i] : args[++i];
      if (name === undefined || name in given || value === undefined) throw new CommandError(SYNTAX_ERROR);
      given[name] = value;
    }
    if ((given.byint && given.byfloat) || (given.enx && time.isKeywordGiven)) throw new CommandError(SYNTAX_ERROR);
    if (name !== 'byint' && name !== 'byfloat') continue;
    type = name === 'byint' ? INTEGER : FLOAT;
    increment = numberOf(type, args[i]!, 'Increment');
    if (!isWithin(type, increment)) throw new CommandError('ERR BYFLOAT increment cannot be Infinity');
  }
  const min = given.lbound ? numberOf(type, given.lbound, 'LBOUND') : type.min;
  const max = given.ubound ? numberOf(type, given.ubound, 'UBOUND') : type.max;
  if (min > max) throw new CommandError("ERR LBOUND can't be greater than UBOUND");
  if (given.enx && !time.isTimeGiven) throw new CommandError('ERR ENX flag requires an expiration');
  const atMs = time.atMs(nowMs, 'increx');
  if (typeof atMs === 'string') throw new CommandError(atMs);
  const expiry = time.isTimeGiven || time.isKeywordGiven ? atMs : 'keep';
  return {
    type,
    increment,
    min,
    max,
    saturates: 'saturate' in given,
    expiry,
    isAbsolute: time.isAbsolute,
    keepsExpiry: 'enx' in given,
  };
}
