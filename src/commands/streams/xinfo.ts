import type { Steps } from '../../lib/steps.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Consumer, ConsumerGroup } from '../../types/streams/consumer-group.ts';
import { lagOf } from '../../types/streams/read-counter.ts';
import { NODE_ENTRIES, type Stream } from '../../types/streams/stream.ts';
import { FIRST_ID, textOfId } from '../../types/streams/stream-id.ts';
import { activeMsOf, NEVER_ACTIVE, UNKNOWN } from '../../types/streams/stream-values.ts';
import { type DatasetCommand, SECOND_ARGUMENT } from '../core/command.ts';
import { container } from '../core/container.ts';
import { eachInSlices, stepInSlices, takeInSlices } from '../core/time-slicing.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { wrongSubcommandCall } from '../syntax/errors.ts';
import { type ReplyFields, writeData, writeFields } from '../syntax/reply-map.ts';
import { openStream, STREAM_DEFAULTS, writeEntry } from './stream-command.ts';
import { refuseNamedGroup } from './xgroup.ts';

const INFO_DEFAULTS = {
  ...STREAM_DEFAULTS,
  keys: SECOND_ARGUMENT,
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
} as const;

const NO_KEY = 'ERR no such key';

const DEFAULT_COUNT = 10;

const STREAM: DatasetCommand = {
  ...INFO_DEFAULTS,
  name: 'stream',
  usage: 'key [FULL [COUNT count]]',
  summary: 'Describe a stream, with FULL also its entries and groups',
  run({ args, keys, reply, server }) {
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const [full, count, given] = args.slice(3);
    const isFull = full !== undefined;
    if (
      isFull &&
      !(isKeyword(full, 'full') && (args.length === 4 || (args.length === 6 && isKeyword(count!, 'count'))))
    )
      return reply.errorBytes(wrongSubcommandCall(args));
    const maxCount = given === undefined ? DEFAULT_COUNT : integerOf(given);

    const limit = maxCount < 0 ? DEFAULT_COUNT : maxCount === 0 ? Number.POSITIVE_INFINITY : maxCount;
    stepInSlices(keys, idempotencyFields(stream, server.wallMs()), more => {
      if (!isFull) return writeSummary(reply, stream, more);
      writeFields(reply, { ...stateFields(stream), ...more }, CONTENT_FIELDS);
      takeInSlices(keys, writeContent(reply, stream, limit, keys.logVersion));
    });
  },
};

function stateFields(stream: Stream): ReplyFields {
  const { length } = stream;
  const { lastId, maxDeletedId, entriesAdded } = stream.state;
  // The node count that Redis would have for an append-only stream.
  const nodes = Math.ceil(length / NODE_ENTRIES);
  return {
    length,
    'radix-tree-keys': nodes,
    'radix-tree-nodes': nodes + 1,
    'last-generated-id': textOfId(lastId),
    'max-deleted-entry-id': textOfId(maxDeletedId),
    'entries-added': entriesAdded,
    'recorded-first-entry-id': textOfId(stream.idAt(0) ?? FIRST_ID),
  };
}

function* idempotencyFields(stream: Stream, nowMs: number): Steps<ReplyFields> {
  const { idempotency } = stream.state;
  if (idempotency === undefined) return {};
  const producers = stream.producers(nowMs);
  return {
    'idmp-duration': idempotency.durationSeconds,
    'idmp-maxsize': idempotency.maxSize,
    'pids-tracked': (yield* producers.list()).length,
    'iids-tracked': producers.messageCount,
    'iids-added': idempotency.added,
    'iids-duplicates': idempotency.duplicates,
  };
}

function writeSummary(reply: ReplyWriter, stream: Stream, more: ReplyFields): void {
  const ends = Object.entries({ 'first-entry': 0, 'last-entry': stream.length - 1 });
  writeFields(reply, { ...stateFields(stream), ...more, groups: stream.groupCount }, ends.length);
  for (const [name, position] of ends) {
    reply.bulkString(name);
    if (stream.length === 0) reply.nullBulk();
    else stream.visit(position, 1, entry => writeEntry(reply, entry));
  }
}

const CONTENT_FIELDS = 2;

/** Writes the fields of `FULL`: the first entries, and all groups. Each element is one step. */
function* writeContent(reply: ReplyWriter, stream: Stream, maxCount: number, logVersion: number): Steps<void> {
  const count = Math.min(maxCount, stream.length);
  reply.bulkString('entries');
  reply.array(count);
  for (let position = 0; position < count; position++) {
    stream.visit(position, 1, entry => writeEntry(reply, entry));
    yield;
  }
  const groups = stream.groups();
  reply.bulkString('groups');
  reply.array(groups.length);
  for (const group of groups) yield* writeGroup(reply, stream, group, maxCount, logVersion);
}

function* writeGroup(
  reply: ReplyWriter,
  stream: Stream,
  group: ConsumerGroup,
  maxCount: number,
  logVersion: number,
): Steps<void> {
  writeFields(
    reply,
    {
      name: group.name,
      ...readFields(stream, group, logVersion),
      'pel-count': group.pendingCount(),
      'nacked-count': stream.state.idempotency && group.releasedCount,
    },
    2,
  );
  yield* writePending(reply, group, maxCount);
  const consumers = group.consumers();
  reply.bulkString('consumers');
  reply.array(consumers.length);
  for (const consumer of consumers) {
    const { name, seenMs } = consumer;
    const activeMs = logVersion >= SINCE.redis72 ? activeMsOf(consumer) : undefined;
    writeFields(
      reply,
      { name, 'seen-time': seenMs, 'active-time': activeMs, 'pel-count': group.pendingCount(consumer) },
      1,
    );
    yield* writePending(reply, group, maxCount, consumer);
  }
}

/** The group's read position and lag. */
function readFields(stream: Stream, group: ConsumerGroup, logVersion: number): ReplyFields {
  const { lastDelivered, entriesRead } = group.state;
  return {
    'last-delivered-id': textOfId(lastDelivered),
    'entries-read': entriesRead === UNKNOWN ? null : entriesRead,
    lag: lagOf(stream, group, logVersion) ?? null,
  };
}

/** Writes the first pending entries of a group, or of one consumer, whose name is then omitted. */
function* writePending(reply: ReplyWriter, group: ConsumerGroup, maxCount: number, consumer?: Consumer): Steps<void> {
  const count = Math.min(maxCount, group.pendingCount(consumer));
  reply.bulkString('pending');
  reply.array(count);
  yield;
  for (let position = 0; position < count; position++) {
    const id = group.pendingIds(position, 1, consumer)[0]!;
    const pending = group.listed(id, consumer);
    const owner = consumer === undefined ? [group.nameOf(pending.consumer)] : [];
    writeData(reply, [textOfId(id), ...owner, pending.deliveredMs, pending.deliveries]);
    yield;
  }
}

const GROUPS: DatasetCommand = {
  ...INFO_DEFAULTS,
  name: 'groups',
  usage: 'key',
  summary: 'Show the position and lag of each consumer group of a stream',
  run({ args, keys, reply }) {
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const groups = stream.groups();
    reply.array(groups.length);
    eachInSlices(keys, groups.length, i => {
      const group = groups.at(i)!;
      const counts = { consumers: group.consumerCount, pending: group.pendingCount() };
      writeFields(reply, { name: group.name, ...counts, ...readFields(stream, group, keys.logVersion) });
    });
  },
};

const CONSUMERS: DatasetCommand = {
  ...INFO_DEFAULTS,
  name: 'consumers',
  usage: 'key groupname',
  summary: 'Show the pending count and idle time of each consumer in a group',
  run(context) {
    const { args, keys, reply, server } = context;
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const group = stream.group(args[3]!);
    if (group === undefined) return refuseNamedGroup(context);
    const consumers = group.consumers();
    reply.array(consumers.length);
    eachInSlices(keys, consumers.length, i => {
      const consumer = consumers.at(i)!;
      const idle = Math.max(0, server.wallMs() - consumer.seenMs);
      const inactive = keys.logVersion >= SINCE.redis72 ? inactiveMs(consumer, server.wallMs()) : undefined;
      writeFields(reply, { name: consumer.name, pending: group.pendingCount(consumer), idle, inactive });
    });
  },
};

function inactiveMs(consumer: Consumer, nowMs: number): number {
  const activeMs = activeMsOf(consumer);
  return activeMs === NEVER_ACTIVE ? NEVER_ACTIVE : Math.max(0, nowMs - activeMs);
}

export const XINFO = container({ name: 'xinfo', summary: 'Describe streams, groups and consumers', group: 'stream' }, [
  STREAM,
  GROUPS,
  CONSUMERS,
]);
