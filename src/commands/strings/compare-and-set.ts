import { bytesOf } from '../../store/operations/detached-value.ts';
import type { LiveValue } from '../../store/operations/outcome.ts';
import { type DatasetCommand, FIRST_ARGUMENT } from '../core/command.ts';
import type { CrdtKeys, DatasetKeys, KeyCommandContext } from '../core/context.ts';
import { needsStrong } from '../core/errors.ts';
import { replyOkIfApplied, replyValue, replyValueBefore } from '../core/replies.ts';
import type { SetOptions } from './set-options.ts';

/** Valkey's compare-and-set commands. The comparison and the write must be atomic. */

/** `SET key value IFEQ expected …`. */
export function setIfEqual({ args, keys, reply }: KeyCommandContext, options: SetOptions, expected: Buffer): void {
  if (!isDataset(keys)) return reply.error(needsStrong('SET with IFEQ'));
  const [, key, value] = args;
  const { expiry, returnBefore } = options;
  const found = keys.findString(key!);
  if (isEqual(found, expected)) {
    const project = returnBefore ? replyValueBefore : replyOkIfApplied;
    keys.write(key!, { kind: 'set', value: value!, expiry, condition: 'always', returnBefore }, project);
  } else if (returnBefore) replyValue(reply, found);
  else reply.nullBulk();
}

const DELIFEQ: DatasetCommand = {
  name: 'delifeq',
  scope: 'dataset',
  usage: 'key value',
  arity: 3,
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

function isEqual(found: LiveValue | undefined, expected: Buffer): boolean {
  return found?.length === expected.length && expected.equals(bytesOf(found));
}

export const COMPARE_AND_SET_COMMANDS: readonly DatasetCommand[] = [DELIFEQ];
