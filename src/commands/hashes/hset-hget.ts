import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Hash } from '../../types/collections/interfaces.ts';
import { type DatasetCommand, FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { deleteArguments, replyBoolean, replyBulk, replyForEach } from '../core/replies.ts';
import { type ElementLoop, runLoop } from '../core/time-slicing.ts';
import { wrongArity } from '../syntax/errors.ts';
import { liveSize } from './live-fields.ts';

export const HASH_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'hash',
  crdt: true,
  logVersion: SINCE.dataTypes,
} as const;

const SET_EACH: ElementLoop<Hash> = { each: (hash, args, i) => hash.set(args[2 + 2 * i]!, args[3 + 2 * i]!) };
const SET_EACH_THEN_OK: ElementLoop<Hash> = { each: SET_EACH.each, done: ({ reply }) => reply.ok() };

const HSET: DatasetCommand = {
  ...HASH_DEFAULTS,
  name: 'hset',
  usage: 'key (field value)...',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'update'],
  summary: 'Set hash fields, and return the number of new ones',
  run: context => setFields(context, 'hset', SET_EACH),
};

const HMSET: DatasetCommand = {
  ...HSET,
  name: 'hmset',
  event: 'hset',
  summary: 'Like HSET, but reply OK',
  run: context => setFields(context, 'hmset', SET_EACH_THEN_OK),
};

function setFields(context: DatasetContext, name: string, loop: ElementLoop<Hash>): void {
  const { args, keys, reply } = context;
  if (args.length % 2 !== 0) reply.error(wrongArity(name));
  else runLoop(context, loop, keys.open(args[1]!, 'hash'), (args.length - 2) / 2);
}

const HSETNX: DatasetCommand = {
  ...HASH_DEFAULTS,
  name: 'hsetnx',
  event: 'hset',
  usage: 'key field value',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'insert'],
  summary: 'Set a hash field unless it exists',
  run({ args, keys, reply }) {
    const [, key, field, value] = args;
    const hash = keys.open(key!, 'hash');
    const isNew = hash.get(field!) === undefined;
    if (isNew) hash.set(field!, value!);
    replyBoolean(reply, isNew);
  },
};

const HDEL: DatasetCommand = {
  ...HASH_DEFAULTS,
  name: 'hdel',
  usage: 'key field...',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'delete'],
  summary: 'Delete hash fields, and return the number deleted',
  run: context => deleteArguments(context, context.keys.open(context.args[1]!, 'hash')),
};

const HGET: DatasetCommand = {
  ...HASH_DEFAULTS,
  name: 'hget',
  usage: 'key field',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO', 'access'],
  summary: 'Read one field of a hash',
  run: ({ args, keys, reply }) => replyBulk(reply, keys.open(args[1]!, 'hash').get(args[2]!)),
};

const HMGET: DatasetCommand = {
  ...HGET,
  name: 'hmget',
  usage: 'key field...',
  summary: 'Read several fields of a hash',
  run(context) {
    const hash = context.keys.open(context.args[1]!, 'hash');
    replyForEach(context, field => replyBulk(context.reply, hash.get(field)));
  },
};

const HEXISTS: DatasetCommand = {
  ...HGET,
  name: 'hexists',
  keyFlags: ['RO'],
  summary: 'Check whether a hash has a field',
  run: ({ args, keys, reply }) => replyBoolean(reply, keys.open(args[1]!, 'hash').get(args[2]!) !== undefined),
};

const HSTRLEN: DatasetCommand = {
  ...HGET,
  name: 'hstrlen',
  keyFlags: ['RO'],
  summary: "Return the length of a hash field's value in bytes",
  run: ({ args, keys, reply }) => reply.integer(keys.open(args[1]!, 'hash').get(args[2]!)?.length ?? 0),
};

const HLEN: DatasetCommand = {
  ...HGET,
  name: 'hlen',
  usage: 'key',
  keyFlags: ['RO'],
  summary: 'Count the fields of a hash',
  run: ({ args, keys, reply }) => reply.integer(liveSize(keys.open(args[1]!, 'hash'))),
};

export const HSET_HGET_COMMANDS: readonly DatasetCommand[] = [
  HSET,
  HMSET,
  HSETNX,
  HDEL,
  HGET,
  HMGET,
  HEXISTS,
  HSTRLEN,
  HLEN,
];
