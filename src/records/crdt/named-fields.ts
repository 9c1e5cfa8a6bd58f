import type { Call } from '../../commands/core/key-operation.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import { type KeyPositions, keyIndexes } from '../../commands/syntax/description.ts';
import type { CrdtType, ValueType } from '../../storage/records/value-type.ts';
import { nameOf } from './field-names.ts';
import { MAX_FIELD_BYTES, MAX_RECORDS_OF_TRANSACTION } from './limits.ts';

const at = (first: number, last = first, step = 1): KeyPositions => ({ first, last, step });

const FIELD_EXPIRY_COMMANDS = [
  ...['hexpire', 'hpexpire', 'hexpireat', 'hpexpireat', 'hpersist', 'hgetex', 'hsetex', 'hgetdel'],
  ...['httl', 'hpttl', 'hexpiretime', 'hpexpiretime'],
];

/** The commands that access only the fields that they name, with the positions of those arguments. */
const POSITIONS = new Map<string | undefined, KeyPositions>([
  ...['hget', 'hexists', 'hstrlen', 'hsetnx', 'hincrby', 'hincrbyfloat', 'sismember', 'zscore'].map(
    name => [name, at(2)] as const,
  ),
  ...['hmget', 'hdel', 'sadd', 'srem', 'smismember', 'zrem', 'zmscore', 'geopos', 'geohash'].map(
    name => [name, at(2, -1)] as const,
  ),
  // These name their fields after options in any order. Taking those for fields too does no harm.
  ...FIELD_EXPIRY_COMMANDS.map(name => [name, at(2, -1)] as const),
  ['hset', at(2, -1, 2)],
  ['hmset', at(2, -1, 2)],
  ['zincrby', at(3)],
  ['geodist', at(2, 3)],
]);

/** The commands that reply with the size of a collection, by its type. */
const SIZE_COMMANDS: Partial<Record<ValueType, string>> = { hash: 'hlen', set: 'scard', zset: 'zcard' };

/** The commands that delete the fields that they name, with the type that they apply to. */
const DELETIONS = new Map<string | undefined, CrdtType>([
  ['hdel', 'hash'],
  ['srem', 'set'],
  ['zrem', 'zset'],
]);

/** The record names that `HDEL`, `SREM` or `ZREM` deletes, whether or not they exist. Undefined as for `namesIn`. */
export function namesDeletedBy(call: Call): readonly Buffer[] | undefined {
  const type = DELETIONS.get(call.command?.fullName);
  return type && namesIn(call, type);
}

/**
 * The record names that a call may access if its key has this type. Undefined if it may access any field, or names more
 * than a command may change.
 */
export function namesIn(call: Call, type: CrdtType): readonly Buffer[] | undefined {
  const { args } = call;
  const positions = positionsIn(call);
  if (positions === undefined || args.length > positions.first + positions.step * MAX_RECORDS_OF_TRANSACTION)
    return undefined;
  const fields = keyIndexes(positions, args.length).map(index => args[index]!);
  return fields.filter(({ length }) => length <= MAX_FIELD_BYTES).map(field => nameOf(type, field));
}

/** Whether the call accesses only the fields that it names. */
export function namesFields(call: Call): boolean {
  return positionsIn(call) !== undefined;
}

/** Whether the call only returns the size of a collection of this type. */
export function isSizeQuery({ command, args }: Call, type: ValueType | undefined): boolean {
  return args.length === 2 && type !== undefined && command?.fullName === SIZE_COMMANDS[type];
}

/** Whether the call changes only fields of one collection, and never the key as a whole. */
export function changesOnlyFields({ command, args }: Call): boolean {
  if (command?.fullName === 'restore') return !args.slice(4).some(option => isKeyword(option, 'replace'));
  return command?.isOnFields === true && command.hasOneKey;
}

/** The last argument of `ZADD` and `GEOADD` is a member, whatever their options. */
function positionsIn({ command, args }: Call): KeyPositions | undefined {
  const name = command?.fullName;
  if (name === 'zadd') return at(3 + (args.length % 2), -1, 2);
  return name === 'geoadd' ? at(2 + (args.length % 3), -1, 3) : POSITIONS.get(name);
}
