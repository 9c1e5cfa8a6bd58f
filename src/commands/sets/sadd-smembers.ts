import { SINCE } from '../../protocol/redis/log-version.ts';
import type { MemberSet } from '../../types/collections/interfaces.ts';
import { type Command, type DatasetCommand, FIRST_ARGUMENT, TWO_KEYS } from '../core/command.ts';
import { deleteArguments, replyBoolean, replyForEach } from '../core/replies.ts';
import { scanCollection } from '../core/scan-options.ts';
import { type ElementLoop, runLoop } from '../core/time-slicing.ts';
import { replyMembers } from './set-selection.ts';

export const SET_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'set',
  crdt: true,
  logVersion: SINCE.dataTypes,
} as const;

const ADD_EACH: ElementLoop<MemberSet> = { each: (set, args, i) => set.add(args[2 + i]!) };

const SADD: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'sadd',
  usage: 'key member...',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'insert'],
  summary: 'Add members to a set, and return the number of new ones',
  run: context => runLoop(context, ADD_EACH, context.keys.open(context.args[1]!, 'set'), context.args.length - 2),
};

const SREM: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'srem',
  usage: 'key member...',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'delete'],
  summary: 'Remove members from a set, and return the number removed',
  run: context => deleteArguments(context, context.keys.open(context.args[1]!, 'set')),
};

const SMOVE: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'smove',
  usage: 'source destination member',
  flags: ['write', 'fast'],
  keys: TWO_KEYS,
  keyFlags: ['RW', 'access', 'delete'],
  laterKeyFlags: ['RW', 'insert'],
  summary: 'Move a member between two sets atomically',
  run({ args, keys, reply }) {
    const [, from, to, member] = args;
    const source = keys.open(from!, 'set');
    // As in Redis, the destination's type is not checked in this case.
    if (source.size === 0) return reply.integer(0);
    const destination = keys.open(to!, 'set');
    if (from!.equals(to!)) return replyBoolean(reply, source.has(member!));
    const isThere = source.delete(member!);
    if (isThere) {
      keys.notify(from!, 'srem');
      if (destination.add(member!)) keys.notify(to!, 'sadd');
    }
    replyBoolean(reply, isThere);
  },
};

const SISMEMBER: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'sismember',
  usage: 'key member',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO'],
  summary: 'Check whether a set has a member',
  run: ({ args, keys, reply }) => replyBoolean(reply, keys.open(args[1]!, 'set').has(args[2]!)),
};

const SMISMEMBER: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'smismember',
  usage: 'key member...',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
  summary: 'Check for each of several members whether a set has it',
  run(context) {
    const set = context.keys.open(context.args[1]!, 'set');
    replyForEach(context, member => replyBoolean(context.reply, set.has(member)));
  },
};

const SCARD: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'scard',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO'],
  summary: 'Count the members of a set',
  run: ({ args, keys, reply }) => reply.integer(keys.open(args[1]!, 'set').size),
};

const SMEMBERS: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'smembers',
  usage: 'key',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Read a whole set',
  run: ({ args, keys, reply }) => replyMembers(keys, reply, keys.open(args[1]!, 'set')),
};

const SSCAN: DatasetCommand = {
  ...SET_DEFAULTS,
  name: 'sscan',
  usage: 'key cursor [MATCH pattern] [COUNT count]',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Iterate over a set with a cursor',
  run: context =>
    scanCollection(
      context,
      key => context.keys.open(key, 'set'),
      (set, cursor, count, found) => set.scan(cursor, count, member => found.push([member])),
    ),
};

export const SADD_SMEMBERS_COMMANDS: readonly Command[] = [
  SADD,
  SREM,
  SMOVE,
  SISMEMBER,
  SMISMEMBER,
  SCARD,
  SMEMBERS,
  SSCAN,
];
