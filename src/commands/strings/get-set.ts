import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import { NEVER } from '../../storage/records/record.ts';
import {
  type Command,
  type DatasetCommand,
  EVERY_ARGUMENT,
  EVERY_OTHER_ARGUMENT,
  FIRST_ARGUMENT,
  type KeyCommand,
} from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { lastOccurrences } from '../core/distinct-keys.ts';
import { replyOk, replyOkIfApplied, replyValue, replyValueBefore, replyValues } from '../core/replies.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import { isDataset, setIf } from './compare-and-set.ts';
import { isComparison, parseSetOptions } from './set-options.ts';

export const STRING_DEFAULTS = { scope: 'keys', keys: FIRST_ARGUMENT, group: 'string' } as const;

const GET: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'get',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
  summary: 'Read a string',
  run: context => context.keys.read(context.args[1]!, 'value', replyValue),
};

const hasGetOption = (args: readonly Buffer[]): boolean => args.some((option, i) => i >= 3 && isKeyword(option, 'get'));

const SET: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'set',
  needsTransaction: args => args.length > 4 && args.slice(3).some(isComparison),
  usage:
    'key value [NX|XX|IFEQ comparison-value|IFNE comparison-value|IFDEQ digest|IFDNE digest] [GET] [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL]',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'access', 'update', 'variable_flags'],
  keyNotes: 'With GET it also reads the old value',
  keyFlagsOf: args => (hasGetOption(args) ? ['RW', 'access', 'update'] : ['OW', 'update']),
  keyMiss: hasGetOption,
  summary: 'Set a string, optionally with an expiry or a condition',
  run(context) {
    const { args, keys } = context;
    if (args.length === 3) keys.set(args[1]!, args[2]!);
    else setWithOptions(context);
  },
};

function setWithOptions(context: KeyCommandContext): void {
  const { args, keys, reply, server } = context;
  const options = parseSetOptions(args, server.wallMs(), !isDataset(keys) || keys.logVersion >= SINCE.redis88);
  if (typeof options === 'string') return reply.error(options);
  const { expiry, isAbsolute, condition, comparison, returnBefore } = options;
  if (comparison !== undefined) return setIf(context, options, comparison);
  const project = returnBefore ? replyValueBefore : replyOkIfApplied;
  keys.write(args[1]!, { kind: 'set', value: args[2]!, expiry, isAbsolute, condition, returnBefore }, project);
}

const MGET: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'mget',
  usage: 'key...',
  flags: ['readonly', 'fast'],
  keys: EVERY_ARGUMENT,
  keyFlags: ['RO', 'access'],
  summary: 'Read several strings',
  run: ({ args, keys }) => keys.readAll(args.slice(1), true, replyValues),
};

const MSET: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'mset',
  event: 'set',
  usage: '(key value)...',
  flags: ['write', 'denyoom'],
  keys: EVERY_OTHER_ARGUMENT,
  keyFlags: ['OW', 'update'],
  summary: 'Set several strings',
  run({ args, keys, reply }) {
    if (args.length % 2 === 0) reply.error(wrongArity('mset'));
    else if (args.length === 3) keys.set(args[1]!, args[2]!);
    else {
      const indexes = lastOccurrences(args, 2);
      const mutationOf = (i: number): Mutation => {
        const value = args[indexes[i]! + 1]!;
        return { kind: 'set', value, expiry: NEVER, condition: 'always', returnBefore: false, isAdmitted: true };
      };
      keys.writeAll(
        indexes.map(index => args[index]!),
        mutationOf,
        replyOk,
      );
    }
  },
};

const STRLEN: KeyCommand = {
  ...STRING_DEFAULTS,
  name: 'strlen',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO'],
  summary: 'Return the length of a string in bytes',
  run: ({ args, keys }) =>
    keys.read(args[1]!, 'length', (reply, found) => reply.integer(found === undefined ? 0 : found.length)),
};

const MSETNX: DatasetCommand = {
  name: 'msetnx',
  event: 'set',
  scope: 'dataset',
  usage: '(key value)...',
  flags: ['write', 'denyoom'],
  keys: EVERY_OTHER_ARGUMENT,
  keyFlags: ['OW', 'insert'],
  summary: 'Set several strings, or none if any of the keys exists',
  // One node sets all keys atomically, so a cluster client must not split the command.
  tips: [],
  group: 'string',
  run({ args, keys, reply }) {
    if (args.length % 2 === 0) return reply.error(wrongArity('msetnx'));
    for (let i = 1; i < args.length; i += 2) if (keys.find(args[i]!) !== undefined) return reply.integer(0);
    for (let i = 1; i < args.length; i += 2) keys.put(args[i]!, args[i + 1]!, NEVER);
    reply.integer(1);
  },
};

export const GET_SET_COMMANDS: readonly Command[] = [GET, SET, MGET, MSET, MSETNX, STRLEN];
