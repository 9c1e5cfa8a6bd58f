import { SINCE } from '../../protocol/redis/log-version.ts';
import { DOLLAR } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import type { ConsumerGroup } from '../../types/streams/consumer-group.ts';
import type { Stream } from '../../types/streams/stream.ts';
import { parseId, parseIdOrEnd } from '../../types/streams/stream-id.ts';
import { NEVER_ACTIVE, UNKNOWN } from '../../types/streams/stream-values.ts';
import { type DatasetCommand, SECOND_ARGUMENT } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { DatasetContext } from '../core/context.ts';
import { replyBoolean } from '../core/replies.ts';
import { integerOf, isKeyword, isSymbol } from '../syntax/arguments.ts';
import { wrongSubcommandCall } from '../syntax/errors.ts';
import { openStream, quoteIn, requirePending, STREAM_DEFAULTS } from './stream-command.ts';

const GROUP_DEFAULTS = { ...STREAM_DEFAULTS, keys: SECOND_ARGUMENT, flags: ['write'] } as const;

const NEEDS_KEY =
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.';

const CREATE: DatasetCommand = {
  ...GROUP_DEFAULTS,
  name: 'create',
  usage: 'key groupname (ID|$) [MKSTREAM] [ENTRIESREAD entries_read]',
  arity: -5,
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'insert'],
  summary: 'Create a consumer group that starts after an ID',
  run({ args, keys, reply }) {
    const { entriesRead, mayCreate } = parseOptions(args, true);
    const stream = openStream(keys, args[2]!);
    if (!stream.exists && !mayCreate) return reply.error(NEEDS_KEY);
    const id = isSymbol(args[4]!, DOLLAR) ? stream.state.lastId : parseId(args[4]!);
    if (stream.group(args[3]!) !== undefined) return reply.error('BUSYGROUP Consumer Group name already exists');
    stream.createGroup(args[3]!, id, entriesRead);
    reply.ok();
  },
};

const SETID: DatasetCommand = {
  ...GROUP_DEFAULTS,
  name: 'setid',
  usage: 'key groupname (ID|$) [ENTRIESREAD entries_read]',
  arity: -5,
  keyFlags: ['RW', 'update'],
  summary: 'Set the last delivered ID of a consumer group',
  run(context) {
    const { args, reply } = context;
    const { entriesRead } = parseOptions(args, false);
    const found = findGroup(context);
    if (found === undefined) return;
    const lastDelivered = isSymbol(args[4]!, DOLLAR) ? found.stream.state.lastId : parseIdOrEnd(args[4]!);
    found.group.change({ lastDelivered, entriesRead });
    reply.ok();
  },
};

/** @throws CommandError */
function parseOptions(
  args: readonly Buffer[],
  isCreate: boolean,
): { readonly entriesRead: bigint; readonly mayCreate: boolean } {
  let entriesRead = UNKNOWN;
  let mayCreate = false;
  for (let i = 5; i < args.length; i++) {
    if (isCreate && isKeyword(args[i]!, 'mkstream')) mayCreate = true;
    else if (isKeyword(args[i]!, 'entriesread') && i + 1 < args.length) {
      const value = args[++i]!;
      if (integerOf(value) < -1) throw new CommandError('ERR value for ENTRIESREAD must be positive or -1');
      entriesRead = BigInt(value.toString('latin1'));
    } else throw new CommandError(wrongSubcommandCall(args));
  }
  return { entriesRead, mayCreate };
}

const DESTROY: DatasetCommand = {
  ...GROUP_DEFAULTS,
  name: 'destroy',
  usage: 'key groupname',
  keyFlags: ['RW', 'delete'],
  summary: 'Delete a consumer group with its consumers and pending entries',
  run({ args, keys, reply }) {
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NEEDS_KEY);
    const group = stream.group(args[3]!);
    if (group === undefined) return reply.integer(0);
    group.remove();
    removeRemains(keys, stream, group, () => reply.integer(1));
  },
};

/** Deletes the consumers and the PEL of a deleted group, time-sliced. */
function removeRemains(keys: DatasetKeys, stream: Stream, group: ConsumerGroup, done: () => void): void {
  const { remains } = group;
  if (remains === undefined) return done();
  keys.inSlices(
    remains.count,
    (from, to) => stream.removeElements(remains.from, to - from),
    () => removeRemains(keys, stream, group, done),
  );
}

const CREATECONSUMER: DatasetCommand = {
  ...GROUP_DEFAULTS,
  name: 'createconsumer',
  usage: 'key groupname consumername',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'insert'],
  summary: 'Add a consumer to a group before it reads',
  run(context) {
    const { args, keys, reply, server } = context;
    const group = findGroup(context)?.group;
    if (group === undefined) return;
    const isNew = group.consumer(args[4]!) === undefined;
    const activeMs = keys.logVersion >= SINCE.redis72 ? NEVER_ACTIVE : undefined;
    if (isNew) group.touch(args[4]!, { seenMs: server.wallMs(), activeMs });
    replyBoolean(reply, isNew);
  },
};

const DELCONSUMER: DatasetCommand = {
  ...GROUP_DEFAULTS,
  name: 'delconsumer',
  usage: 'key groupname consumername',
  keyFlags: ['RW', 'delete'],
  summary: 'Delete a consumer and its pending entries',
  run(context) {
    const { args, keys, reply } = context;
    const group = findGroup(context)?.group;
    if (group === undefined) return;
    const consumer = group.consumer(args[4]!);
    if (consumer === undefined) return reply.integer(0);
    const count = group.pendingCount(consumer);
    requirePending(keys, group, count);
    keys.inSlices(
      count,
      (from, to) => {
        for (const id of group.pendingIds(0, to - from, consumer)) group.acknowledge(id);
      },
      () => {
        group.removeConsumer(consumer);
        reply.integer(count);
      },
    );
  },
};

/** Finds the group of `XGROUP subcommand key group`. Replies with an error if it does not exist. */
function findGroup(context: DatasetContext): { readonly stream: Stream; readonly group: ConsumerGroup } | undefined {
  const { args, keys, reply } = context;
  const stream = openStream(keys, args[2]!);
  const group = stream.group(args[3]!);
  if (group !== undefined) return { stream, group };
  if (stream.exists) refuseNamedGroup(context);
  else reply.error(NEEDS_KEY);
  return undefined;
}

/** The `NOGROUP` error of `XGROUP` and `XINFO`. */
export function refuseNamedGroup({ args: [, , key, group], keys, reply }: DatasetContext): void {
  reply.errorBytes(`NOGROUP No such consumer group '${quoteIn(keys, group!)}' for key name '${quoteIn(keys, key!)}'`);
}

export const XGROUP = container(
  { name: 'xgroup', summary: 'Manage the consumer groups of a stream', group: 'stream' },
  [CREATE, SETID, DESTROY, CREATECONSUMER, DELCONSUMER],
);
