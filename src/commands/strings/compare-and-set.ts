import { xxh3 } from '@node-rs/xxhash';
import { assert } from '../../lib/assert.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { type DatasetCommand, FIRST_ARGUMENT } from '../core/command.ts';
import type { CrdtKeys, DatasetContext, KeyCommandContext } from '../core/context.ts';
import { replyBoolean, replyOkIfApplied, replyValue, replyValueBefore } from '../core/replies.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import { COMPARISONS, type Comparison, type SetOptions } from './set-options.ts';

/** The compare-and-set commands of Redis and Valkey. The comparison and the write must be atomic. */

/** `SET key value IFEQ expected …`, and the other comparisons. */
export function setIf(context: KeyCommandContext, options: SetOptions, comparison: Comparison): void {
  const { args, keys, reply } = context;
  assert(isDataset(keys), 'Cannot compare and set: it is neither in a strong keyspace nor in a transaction');
  const [, key, value] = args;
  const { expiry, isAbsolute, returnBefore } = options;
  const found = keys.findString(key!);
  compare(context as DatasetContext, found, comparison, (holds, current) => {
    if (holds) {
      const project = returnBefore ? replyValueBefore : replyOkIfApplied;
      keys.write(key!, { kind: 'set', value: value!, expiry, isAbsolute, condition: 'always', returnBefore }, project);
    } else replyValue(reply, returnBefore ? current : undefined);
  });
}

const REDIS_84_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  since: '8.4.0',
  complexity: 'O(N)',
  group: 'string',
  logVersion: SINCE.redis88,
} as const;

const DELEX: DatasetCommand = {
  ...REDIS_84_DEFAULTS,
  name: 'delex',
  usage: 'key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'delete', 'variable_flags'],
  keyFlagsOf: args => [args.length > 2 ? 'RW' : 'RM', 'delete'],
  keyMiss: args => args.length > 2,
  summary: 'Delete a key, optionally depending on its value or digest',
  run(context) {
    const { args, keys, reply } = context;
    if (args.length === 2) return replyBoolean(reply, keys.remove(args[1]!));
    if (args.length !== 4) return reply.error(wrongArity('delex'));
    const found = keys.find(args[1]!);
    if (found === undefined) return reply.integer(0);
    if (found.type !== 'string') return reply.error('ERR Key should be of string type if conditions are specified');
    const kind = keywordIn(args[2]!, COMPARISONS);
    if (kind === undefined) return reply.error('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
    compare(context, found, { kind, operand: args[3]! }, holds => replyBoolean(reply, holds && keys.remove(args[1]!)));
  },
};

const DIGEST: DatasetCommand = {
  ...REDIS_84_DEFAULTS,
  name: 'digest',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
  summary: 'Return the XXH3 hash of a string',
  run(context) {
    const { args, keys, reply } = context;
    const found = keys.findString(args[1]!);
    if (found === undefined) reply.nullBulk();
    else computeDigest(context, found, digest => reply.bulkString(digest));
  },
};

const DELIFEQ: DatasetCommand = {
  name: 'delifeq',
  scope: 'dataset',
  usage: 'key value',
  flags: ['write', 'fast'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RW', 'access', 'delete'],
  summary: 'Delete a key if it has the given value',
  since: '9.0.0',
  complexity: 'O(1)',
  group: 'string',
  run({ args, keys, reply }) {
    const [, key, expected] = args;
    reply.integer(isEqual(keys.findString(key!), expected!) && keys.remove(key!) ? 1 : 0);
  },
};

/** Whether these are the keys of a strong keyspace, on one of its replicas. */
export function isDataset(keys: CrdtKeys | DatasetKeys): keys is DatasetKeys {
  return 'find' in keys;
}

/**
 * Evaluates a condition on the value of the command's key. A missing key differs from everything.
 *
 * @param done also gets the value, since `found` does not outlast a time slice.
 * @throws CommandError
 */
function compare(
  context: DatasetContext,
  found: LiveValue | undefined,
  { kind, operand }: Comparison,
  done: (holds: boolean, current: LiveValue | undefined) => void,
): void {
  const wantsEqual = kind === 'ifeq' || kind === 'ifdeq';
  if (found === undefined || kind === 'ifeq' || kind === 'ifne')
    return done(isEqual(found, operand) === wantsEqual, found);
  if (operand.length !== DIGEST_LENGTH)
    throw new CommandError(`ERR must be exactly ${DIGEST_LENGTH} hexadecimal characters`);
  const expected = operand.toString('latin1').toLowerCase();
  computeDigest(context, found, digest =>
    done((digest === expected) === wantsEqual, context.keys.find(context.args[1]!)),
  );
}

const DIGEST_LENGTH = 16;
const BLOCK_BYTES = 4_096;
/** In the steps of `countSteps`. */
const COST_OF_BLOCK = 10;

/** Hashes a string in time slices. @param done gets lower-case hexadecimal digits. */
function computeDigest({ keys, keyspace }: DatasetContext, found: LiveValue, done: (digest: string) => void): void {
  const value = found.valueInPlace();
  const hash = xxh3.Xxh3.withSeed();
  const slice = (from: number, to: number): void => {
    keyspace.countSteps(COST_OF_BLOCK * (to - from));
    hash.update(value.subarray(from * BLOCK_BYTES, to * BLOCK_BYTES));
  };
  keys.inSlices(Math.ceil(value.length / BLOCK_BYTES), slice, () =>
    done(hash.digest().toString(16).padStart(DIGEST_LENGTH, '0')),
  );
}

function isEqual(found: LiveValue | undefined, expected: Buffer): boolean {
  return found?.length === expected.length && expected.equals(bytesOf(found));
}

export const COMPARE_AND_SET_COMMANDS: readonly DatasetCommand[] = [DELEX, DELIFEQ, DIGEST];
