import { type KeyPositions, keyIndexes } from '../../commands/command.ts';
import type { Call } from '../../store/operation.ts';
import type { MergingType } from '../../store/value-type.ts';
import { knownCommand } from '../strong/commands.ts';
import { nameOf } from './field-names.ts';
import { MAX_FIELD_BYTES } from './limits.ts';

const at = (first: number, last = first, step = 1): KeyPositions => ({ first, last, step });

/** The commands that look at no other fields than those that they name, and where they name them. */
const POSITIONS = new Map<string | undefined, KeyPositions>([
  ...['hget', 'hexists', 'hstrlen', 'hsetnx', 'hincrby', 'hincrbyfloat', 'sismember', 'zscore'].map(
    name => [name, at(2)] as const,
  ),
  ...['hmget', 'hdel', 'sadd', 'srem', 'smismember', 'zrem', 'zmscore'].map(name => [name, at(2, -1)] as const),
  ['hset', at(2, -1, 2)],
  ['hmset', at(2, -1, 2)],
  ['zincrby', at(3)],
]);

/** The names of the fields that a call may look at, if its key has this type. Undefined if it may look at all. */
export function namesIn({ args }: Call, type: MergingType): readonly Buffer[] | undefined {
  const command = knownCommand(args)?.fullName;
  // The last argument of ZADD is a member, whatever its options.
  const positions = command === 'zadd' ? at(3 + (args.length % 2), -1, 2) : POSITIONS.get(command);
  if (positions === undefined) return undefined;
  const fields = keyIndexes(positions, args.length).map(index => args[index]!);
  return fields.filter(({ length }) => length <= MAX_FIELD_BYTES).map(field => nameOf(type, field));
}
