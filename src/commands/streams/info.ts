import type { Steps } from '../../lib/steps.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import { isWord } from '../arguments.ts';
import { integerOf } from '../checked-arguments.ts';
import { type OrderedCommand, SECOND_ARGUMENT } from '../command.ts';
import { container } from '../container.ts';
import type { OrderedKeys } from '../context.ts';
import { wrongSubcommandCall } from '../errors.ts';
import type { Consumer, ConsumerGroup } from './consumer-group.ts';
import { refuseNamedGroup } from './groups.ts';
import { lagOf } from './read-counter.ts';
import { NODE_ENTRIES, type Stream } from './stream.ts';
import { OF_STREAM, openStream, writeEntry, writeId } from './stream-command.ts';
import { FIRST_ID } from './stream-id.ts';
import { UNKNOWN } from './stream-values.ts';

const OF_INFO = {
  ...OF_STREAM,
  keys: SECOND_ARGUMENT,
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
} as const;

const NO_KEY = 'ERR no such key';

/** A field of a reply: its name, and what writes its value. */
type Field = readonly [name: string, write: () => void];

/** @param more how many fields follow that the caller writes. */
function writeFields(reply: ReplyWriter, fields: readonly Field[], more = 0): void {
  reply.map(fields.length + more);
  for (const [name, write] of fields) {
    reply.bulkString(name);
    write();
  }
}

const DEFAULT_COUNT = 10;

const STREAM: OrderedCommand = {
  ...OF_INFO,
  name: 'stream',
  usage: 'key [FULL [COUNT count]]',
  arity: -3,
  summary: 'Get information about a stream',
  run({ args, keys, reply }) {
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const [full, count, given] = args.slice(3);
    const isFull = full !== undefined;
    if (isFull && !(isWord(full, 'full') && (args.length === 4 || (args.length === 6 && isWord(count!, 'count')))))
      return reply.errorBytes(wrongSubcommandCall(args));
    const most = given === undefined ? DEFAULT_COUNT : integerOf(given);
    const state = stateFields(reply, stream);
    if (!isFull) return writeFields(reply, [...state, ...edgeFields(reply, stream)]);
    const limit = most < 0 ? DEFAULT_COUNT : most === 0 ? Number.POSITIVE_INFINITY : most;
    writeFields(reply, state, CONTENT_FIELDS);
    runInPieces(keys, writeContent(reply, stream, limit));
  },
};

function stateFields(reply: ReplyWriter, stream: Stream): readonly Field[] {
  const { length } = stream;
  const { lastId, maxDeletedId, entriesAdded } = stream.state;
  // What Redis has for a stream that was only appended to.
  const nodes = Math.ceil(length / NODE_ENTRIES);
  return [
    ['length', () => reply.integer(length)],
    ['radix-tree-keys', () => reply.integer(nodes)],
    ['radix-tree-nodes', () => reply.integer(nodes + 1)],
    ['last-generated-id', () => writeId(reply, lastId)],
    ['max-deleted-entry-id', () => writeId(reply, maxDeletedId)],
    ['entries-added', () => reply.integer(entriesAdded)],
    ['recorded-first-entry-id', () => writeId(reply, stream.idAt(0) ?? FIRST_ID)],
  ];
}

function edgeFields(reply: ReplyWriter, stream: Stream): readonly Field[] {
  const { length } = stream;
  const writeAt = (position: number) => (): void => {
    if (length === 0) reply.nullBulk();
    else stream.visit(position, 1, entry => writeEntry(reply, entry));
  };
  return [
    ['groups', () => reply.integer(stream.groupCount)],
    ['first-entry', writeAt(0)],
    ['last-entry', writeAt(length - 1)],
  ];
}

const CONTENT_FIELDS = 2;

/** Writes the fields that only `FULL` has: the first entries, and all groups. Each element is a step. */
function* writeContent(reply: ReplyWriter, stream: Stream, most: number): Steps<void> {
  const count = Math.min(most, stream.length);
  reply.bulkString('entries');
  reply.array(count);
  for (let position = 0; position < count; position++) {
    stream.visit(position, 1, entry => writeEntry(reply, entry));
    yield;
  }
  const groups = stream.groups();
  reply.bulkString('groups');
  reply.array(groups.length);
  for (const group of groups) yield* writeGroup(reply, stream, group, most);
}

function* writeGroup(reply: ReplyWriter, stream: Stream, group: ConsumerGroup, most: number): Steps<void> {
  const fields: readonly Field[] = [
    ['name', () => reply.bulk(group.name)],
    ...readFields(reply, stream, group),
    ['pel-count', () => reply.integer(group.pendingCount())],
  ];
  writeFields(reply, fields, 2);
  yield* writePending(reply, group, most);
  const consumers = group.consumers();
  reply.bulkString('consumers');
  reply.array(consumers.length);
  for (const consumer of consumers) {
    const fieldsOfConsumer: readonly Field[] = [
      ['name', () => reply.bulk(consumer.name)],
      ['seen-time', () => reply.integer(consumer.seenMs)],
      ['pel-count', () => reply.integer(group.pendingCount(consumer))],
    ];
    writeFields(reply, fieldsOfConsumer, 1);
    yield* writePending(reply, group, most, consumer);
  }
}

/** How far the group has read. */
function readFields(reply: ReplyWriter, stream: Stream, group: ConsumerGroup): readonly Field[] {
  const writeCount = (count: bigint | undefined): void => {
    if (count === undefined) reply.nullBulk();
    else reply.integer(count);
  };
  const { lastDelivered, entriesRead } = group.state;
  return [
    ['last-delivered-id', () => writeId(reply, lastDelivered)],
    ['entries-read', () => writeCount(entriesRead === UNKNOWN ? undefined : entriesRead)],
    ['lag', () => writeCount(lagOf(stream, group))],
  ];
}

/** The first pending entries of a group, or of one consumer. The latter are not named. */
function* writePending(reply: ReplyWriter, group: ConsumerGroup, most: number, consumer?: Consumer): Steps<void> {
  const count = Math.min(most, group.pendingCount(consumer));
  reply.bulkString('pending');
  reply.array(count);
  yield;
  for (let position = 0; position < count; position++) {
    const id = group.pendingIds(position, 1, consumer)[0]!;
    const pending = group.pending(id)!;
    reply.array(consumer === undefined ? 4 : 3);
    writeId(reply, id);
    if (consumer === undefined) reply.bulk(group.nameOf(pending.consumer));
    reply.integer(pending.deliveredMs);
    reply.integer(pending.deliveries);
    yield;
  }
}

/** Takes 1,000 steps in each turn of the event loop. */
function runInPieces(keys: OrderedKeys, steps: Steps<void>): void {
  const piece = (from: number, to: number): boolean => {
    for (let left = to - from; left > 0; left--) if (steps.next().done) return true;
    return false;
  };
  keys.searchInPieces(Number.POSITIVE_INFINITY, piece, () => {});
}

const GROUPS: OrderedCommand = {
  ...OF_INFO,
  name: 'groups',
  usage: 'key',
  arity: 3,
  summary: 'List the consumer groups of a stream',
  run({ args, keys, reply }) {
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const groups = stream.groups();
    reply.array(groups.length);
    const piece = (from: number, to: number): void => {
      for (const group of groups.slice(from, to))
        writeFields(reply, [
          ['name', () => reply.bulk(group.name)],
          ['consumers', () => reply.integer(group.consumerCount)],
          ['pending', () => reply.integer(group.pendingCount())],
          ...readFields(reply, stream, group),
        ]);
    };
    keys.inPieces(groups.length, piece, () => {});
  },
};

const CONSUMERS: OrderedCommand = {
  ...OF_INFO,
  name: 'consumers',
  usage: 'key groupname',
  arity: 4,
  summary: 'List the consumers in a consumer group',
  run({ args, keys, reply, server }) {
    const stream = openStream(keys, args[2]!);
    if (!stream.exists) return reply.error(NO_KEY);
    const group = stream.group(args[3]!);
    if (group === undefined) return refuseNamedGroup(reply, args);
    const consumers = group.consumers();
    reply.array(consumers.length);
    const piece = (from: number, to: number): void => {
      for (const consumer of consumers.slice(from, to))
        writeFields(reply, [
          ['name', () => reply.bulk(consumer.name)],
          ['pending', () => reply.integer(group.pendingCount(consumer))],
          ['idle', () => reply.integer(Math.max(0, server.wallMs() - consumer.seenMs))],
        ]);
    };
    keys.inPieces(consumers.length, piece, () => {});
  },
};

export const XINFO = container(
  { name: 'xinfo', summary: 'A container for stream introspection commands', group: 'stream' },
  [STREAM, GROUPS, CONSUMERS],
  [
    'CONSUMERS <key> <groupname>',
    '    Show consumers of <groupname>.',
    'GROUPS <key>',
    '    Show the stream consumer groups.',
    'STREAM <key> [FULL [COUNT <count>]',
    '    Show information about the stream.',
  ],
);
