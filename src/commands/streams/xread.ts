import { sha1Hex } from '../../lib/sha.ts';
import { DOLLAR } from '../../resp/ascii.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import { isKeyword, isSymbol, MAX_TEXT_BYTES } from '../core/arguments.ts';
import type { Awaited, Blocking } from '../core/blocking.ts';
import { type DatasetCommand, NO_KEYS } from '../core/command.ts';
import { CommandError } from '../core/command-error.ts';
import type { DatasetContext, DatasetKeys } from '../core/context.ts';
import { isRedis72 } from '../core/redis-version.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import type { Consumer, ConsumerGroup } from './consumer-group.ts';
import { afterDelivery } from './read-counter.ts';
import { parseRead, type ReadOptions } from './read-options.ts';
import type { Stream } from './stream.ts';
import {
  openStream,
  refuseGroup,
  STREAM_DEFAULTS,
  touchConsumer,
  writeEntry,
  writeEntryOf,
  writeId,
} from './stream-command.ts';
import { LAST_ID, parseId, type StreamId, textOfId } from './stream-id.ts';

const READ_DEFAULTS = {
  ...STREAM_DEFAULTS,
  keys: NO_KEYS,
  keyFlags: ['RO', 'access'],
  optionalKeyIndexes: streamIndexes,
} as const;

const XREAD: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'xread',
  complexity: 'O(N)',
  usage: '[COUNT count] [BLOCK milliseconds] STREAMS (key... id...)',
  arity: -4,
  flags: ['readonly', 'blocking', 'movablekeys'],
  keysAfter: { keyword: 'STREAMS', from: 1 },
  summary: 'Read entries after the given IDs, and optionally block for new ones',
  blocking: {
    ...blockingRead(false),
    beginsNow: args => parseRead(args, false).ids.some(id => isSymbol(id, DOLLAR)),
    resolved: resolvedRead,
  },
  run: context => readStreams(context, parseRead(context.args, false, context.keys)),
};

const XREADGROUP: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'xreadgroup',
  usage: 'GROUP (group consumer) [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS (key... id...)',
  arity: -7,
  flags: ['write', 'blocking', 'movablekeys'],
  keysAfter: { keyword: 'STREAMS', from: 4 },
  summary: 'Read streams as a member of a consumer group, which delivers each entry to one consumer',
  blocking: { ...blockingRead(true), whenBlocked: emptyHistoryRead },
  run: context => readStreams(context, parseRead(context.args, true, context.keys)),
};

const GREATER = 0x3e;

/** Represents `>`. As in Redis, the maximum ID means the same. */
const NEW = LAST_ID;

/** The first half of the arguments after `STREAMS`. A group or consumer may also be named `streams`. */
function streamIndexes(args: readonly Buffer[]): number[] {
  let at = 1;
  while (at < args.length && !isKeyword(args[at]!, 'streams')) at += isKeyword(args[at]!, 'group') ? 3 : 1;
  return Array.from({ length: Math.max(0, args.length - 1 - at) >> 1 }, (_, i) => at + 1 + i);
}

// Blocking

/** The limit on entries for a client that was blocked, unless it gives `COUNT`. */
const MAX_AFTER_BLOCKING = 1_000;

function blockingRead(isGroup: boolean): Blocking {
  return {
    timeoutMsOf(args) {
      const { blockMs, ids } = parseRead(args, isGroup, { isInScript: false, logVersion: Number.POSITIVE_INFINITY });
      // Reading a consumer's history never blocks.
      return !isGroup || ids.every(id => isSymbol(id, GREATER)) ? blockMs : undefined;
    },
    awaited(args) {
      const options = parseRead(args, isGroup);
      return options.reader === undefined ? awaitedEntries(options) : awaitedDeliveries(options, options.reader.group);
    },
  };
}

function awaitedEntries({ count, keys, ids }: ReadOptions): Awaited {
  /** The lowest ID of each stream, which may be named more than once. */
  const after = new Map<string, StreamId>();
  for (const [i, key] of keys.entries()) {
    const [name, id] = [key.toString('latin1'), idAfter(ids[i]!)];
    if (id <= (after.get(name) ?? LAST_ID)) after.set(name, id);
  }
  return {
    keys,
    share: undefined,
    maxCount: Math.min(count, MAX_AFTER_BLOCKING),
    countAt(held, key) {
      const found = held.find(key);
      if (found === undefined) return 0;
      if (found.type !== 'stream') return 'other type';
      return openStream(held, key).countAfter(after.get(key.toString('latin1'))!);
    },
  };
}

/** `$` is resolved before a client blocks. @throws CommandError */
function idAfter(argument: Buffer): StreamId {
  return isSymbol(argument, DOLLAR) ? LAST_ID : parseId(argument);
}

function awaitedDeliveries({ count, keys }: ReadOptions, name: Buffer): Awaited {
  return {
    keys,
    share: `group ${name.length > MAX_TEXT_BYTES ? sha1Hex(name) : name.toString('latin1')}`,
    maxCount: Math.min(count, MAX_AFTER_BLOCKING),
    countAt(held, key) {
      const stream = held.find(key)?.type === 'stream' ? openStream(held, key) : undefined;
      const group = stream?.group(name);
      // If the group is gone, wake the client so that it gets the error.
      return group === undefined ? Number.POSITIVE_INFINITY : stream!.countAfter(group.state.lastDelivered);
    },
  };
}

/** Replaces `$` with the stream's last ID at the time when the client blocks. */
function resolvedRead(args: readonly Buffer[], held: DatasetKeys): readonly Buffer[] {
  const { keys, ids } = parseRead(args, false);
  const lastId = (key: Buffer): Buffer => Buffer.from(textOfId(openStream(held, key).state.lastId));
  const resolved = ids.map((id, i) => (isSymbol(id, DOLLAR) ? lastId(keys[i]!) : id));
  return [...args.slice(0, -ids.length), ...resolved];
}

/** A read of the consumer's history after every ID. It only creates the consumer, or updates its seen time. */
function emptyHistoryRead(args: readonly Buffer[]): readonly Buffer[] {
  const { ids } = parseRead(args, true);
  return [...args.slice(0, -ids.length), ...ids.map(() => Buffer.from(textOfId(NEW - 1n)))];
}

// Reading

/** The entries to read from one stream. */
interface Part {
  readonly key: Buffer;
  /** The position of the first entry: in the stream, or for history in the consumer's PEL. */
  readonly position: number;
  readonly count: number;
  readonly isHistory: boolean;
}

function readStreams(context: DatasetContext, options: ReadOptions): void {
  const { keys, reply } = context;
  const { reader } = options;
  const parts: Part[] = [];
  /** New entries already claimed by earlier occurrences of the same stream. */
  const taken = new Map<string, number>();
  const findParts = (from: number, to: number): boolean => {
    for (let i = from; i < to; i++) {
      const key = options.keys[i]!;
      const stream = openStream(keys, key);
      if (reader !== undefined && stream.group(reader.group) === undefined) {
        refuseGroup(reply, key, reader.group, ' in XREADGROUP with GROUP option');
        return true;
      }
      const part = partOf(stream, key, options.ids[i]!, options, taken);
      if (part !== undefined) parts.push(part);
    }
    return false;
  };
  keys.searchInSlices(options.keys.length, findParts, isRefused => {
    if (isRefused) return;
    if (reader === undefined || !isRedis72(keys.logVersion)) return readParts(context, options, parts);
    // The consumer is seen also in streams that have nothing for it.
    const touch = (key: Buffer) =>
      touchConsumer(context, key, openStream(keys, key).group(reader.group)!, reader.consumer);
    eachInSlices(
      keys,
      options.keys.length,
      i => touch(options.keys[i]!),
      () => readParts(context, options, parts),
    );
  });
}

function readParts(context: DatasetContext, options: ReadOptions, parts: readonly Part[]): void {
  const { keys, reply } = context;
  if (parts.length === 0) return reply.nullArray();
  if (reply.protocol === 2) reply.array(parts.length);
  else reply.map(parts.length);
  let current = 0;
  let reader: PartReader | undefined;
  const slice = (from: number, to: number): void => {
    for (let left = to - from; left > 0; ) {
      reader ??= new PartReader(context, options, parts[current]!);
      left -= reader.read(left);
      if (!reader.hasEnded) continue;
      reader = undefined;
      current++;
    }
  };
  keys.inSlices(
    parts.reduce((sum, { count }) => sum + Math.max(1, count), 0),
    slice,
  );
}

/** The ID after which entries are read. @throws CommandError */
function startOf(argument: Buffer, stream: Stream, isGroup: boolean): StreamId {
  if (isSymbol(argument, DOLLAR)) {
    if (isGroup) throw new CommandError(DOLLAR_IN_GROUP);
    return stream.state.lastId;
  }
  if (!isSymbol(argument, GREATER)) return parseId(argument);
  if (!isGroup) throw new CommandError(GREATER_WITHOUT_GROUP);
  return NEW;
}

const DOLLAR_IN_GROUP =
  'ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.';
const GREATER_WITHOUT_GROUP =
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.';

/** @returns undefined if there is nothing new. @throws CommandError */
function partOf(
  stream: Stream,
  key: Buffer,
  id: Buffer,
  { reader, count }: ReadOptions,
  taken: Map<string, number>,
): Part | undefined {
  const group = reader && stream.group(reader.group)!;
  const start = startOf(id, stream, group !== undefined);
  if (group !== undefined && start !== NEW) {
    const consumer = group.consumer(reader!.consumer);
    const position = consumer === undefined ? 0 : group.pendingBefore(start + 1n, consumer);
    const left = consumer === undefined ? 0 : group.pendingCount(consumer) - position;
    return { key, position, count: Math.min(left, count), isHistory: true };
  }
  const name = key.toString('latin1');
  const before = group === undefined ? 0 : (taken.get(name) ?? 0);
  const left = stream.countAfter(group?.state.lastDelivered ?? start) - before;
  if (left <= 0) return undefined;
  const limit = Math.min(left, count);
  taken.set(name, before + limit);
  return { key, position: stream.length - left, count: limit, isHistory: false };
}

/** Writes the entries of one stream, and delivers them to the consumer if there is one. */
class PartReader {
  readonly #reply: ReplyWriter;
  readonly #nowMs: number;
  readonly #part: Part;
  readonly #stream: Stream;
  readonly #group: ConsumerGroup | undefined;
  readonly #consumer: Consumer | undefined;
  readonly #noAck: boolean;
  readonly #logVersion: number;
  #done = 0;

  constructor(context: DatasetContext, { reader, noAck }: ReadOptions, part: Part) {
    const { keys, reply, server } = context;
    this.#reply = reply;
    this.#nowMs = server.wallMs();
    this.#part = part;
    this.#stream = openStream(keys, part.key);
    this.#group = reader && this.#stream.group(reader.group)!;
    this.#consumer =
      reader && touchConsumer(context, part.key, this.#group!, reader.consumer, !part.isHistory && !noAck);
    this.#noAck = noAck;
    this.#logVersion = keys.logVersion;
    if (reply.protocol === 2) reply.array(2);
    reply.bulk(part.key);
    reply.array(part.count);
  }

  get hasEnded(): boolean {
    return this.#done >= this.#part.count;
  }

  /** Reads up to `limit` entries. @returns the number read, but at least 1. */
  read(limit: number): number {
    const { position, count, isHistory } = this.#part;
    const from = position + this.#done;
    const read = Math.min(limit, count - this.#done);
    this.#done += read;
    if (isHistory) this.#readAgain(from, read);
    else this.#readNew(from, read);
    return Math.max(1, read);
  }

  #readNew(from: number, count: number): void {
    const ids: StreamId[] = [];
    this.#stream.visit(from, count, entry => {
      writeEntry(this.#reply, entry);
      ids.push(entry.id);
    });
    if (this.#group === undefined) return;
    const state = afterDelivery(this.#stream, this.#group.state, ids, this.#logVersion);
    if (!this.#noAck) for (const id of ids) this.#deliver(id, 1n);
    this.#group.change(state);
  }

  /** Redelivers the consumer's unacknowledged entries, some of which may have been deleted. */
  #readAgain(from: number, count: number): void {
    for (const id of this.#group!.pendingIds(from, count, this.#consumer)) {
      if (writeEntryOf(this.#reply, this.#stream, id))
        this.#deliver(id, this.#group!.listed(id, this.#consumer).deliveries + 1n);
      else {
        this.#reply.array(2);
        writeId(this.#reply, id);
        this.#reply.nullArray();
      }
    }
  }

  #deliver(id: StreamId, deliveries: bigint): void {
    this.#group!.setPending(id, { consumer: this.#consumer!.number, deliveredMs: this.#nowMs, deliveries });
  }
}

export const XREAD_COMMANDS: readonly DatasetCommand[] = [XREAD, XREADGROUP];
