import type { Steps } from '../../lib/steps.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { DOLLAR, PLUS } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { CompactList, type Sequence } from '../../types/dataset/compact-list.ts';
import { OPEN_KEY_BYTES, type PlannedReply, requireReply } from '../../types/dataset/require-memory.ts';
import type { Consumer, ConsumerGroup } from '../../types/streams/consumer-group.ts';
import { afterDelivery } from '../../types/streams/read-counter.ts';
import type { Entry, Stream } from '../../types/streams/stream.ts';
import { LAST_ID, parseId, STREAM_IDS, type StreamId, writeId } from '../../types/streams/stream-id.ts';
import type { DatasetContext } from '../core/context.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { isSymbol } from '../syntax/arguments.ts';
import type { ReadOptions } from './read-options.ts';
import {
  buildIndex,
  nextDeliveries,
  openStream,
  refuseGroup,
  requirePending,
  touchConsumer,
  writeEntry,
  writeEntryOf,
} from './stream-command.ts';

export const GREATER = 0x3e;

/** Represents `>`. As in Redis, the maximum ID means the same. */
export const NEW = LAST_ID;

/** The entries to read from one stream. */
interface Part {
  readonly key: Buffer;
  /** The position of the first entry: in the stream, or for history in the consumer's PEL. */
  readonly position: number;
  /** The pending entries that precede those. */
  readonly claimed: Sequence<StreamId>;
  /** Includes the claimed entries. */
  readonly count: number;
  readonly isHistory: boolean;
}

type Claims = readonly (Sequence<StreamId> | undefined)[];

const NO_IDS: Sequence<StreamId> = [];

/** For each stream of the command, the pending entries that `CLAIM` takes. Errors are left to `readStreams`. */
export function* findClaims({ keys, server }: DatasetContext, options: ReadOptions): Steps<Claims> {
  const claims: Sequence<StreamId>[] = [];
  /** Entries already claimed by earlier occurrences of the same stream. */
  const taken = new Map<string, number>();
  for (const [i, key] of options.keys.entries()) {
    yield;
    if (!isSymbol(options.ids[i]!, GREATER) || keys.find(key)?.type !== 'stream') continue;
    const stream = openStream(keys, key);
    const group = stream.group(options.reader!.group);
    if (group === undefined) continue;
    yield* buildIndex(keys, group);
    const first = taken.get(key.toString('latin1')) ?? 0;
    const ids = new CompactList(STREAM_IDS, keys.memory);
    const idle = group.countDeliveredBy(server.wallMs() - options.minIdleMs!);
    for (let left = idle - first; left > 0 && ids.length < options.count; left--) {
      const id = group.indexedId(first + ids.length);
      // A deleted entry cannot be claimed, and must not keep waking blocked clients.
      if (stream.has(id)) ids.push(id);
      else group.unindex(group.pending(id)!);
      yield;
    }
    taken.set(key.toString('latin1'), first + ids.length);
    claims[i] = ids;
  }
  return claims;
}

/** Replies to `XREAD` or `XREADGROUP`. */
export function readStreams(context: DatasetContext, options: ReadOptions, claims?: Claims): void {
  const { keys } = context;
  const { reader } = options;
  keys.memory.hold(OPEN_KEY_BYTES * options.keys.length, 'heap');
  const parts: Part[] = [];
  let maxBytes = 0;
  let pendingCount = 0;
  /** New entries already claimed by earlier occurrences of the same stream. */
  const taken = reader !== undefined && options.keys.length > 1 ? new Map<string, number>() : undefined;
  const findParts = (from: number, to: number): boolean => {
    for (let i = from; i < to; i++) {
      const key = options.keys[i]!;
      const stream = openStream(keys, key);
      const group = reader && stream.group(reader.group);
      if (reader !== undefined && group === undefined) {
        refuseGroup(context, key, reader.group, ' in XREADGROUP with GROUP option');
        return true;
      }
      const part = partOf(stream, group, key, options.ids[i]!, options, taken, claims?.[i] ?? NO_IDS, keys.logVersion);
      if (part === undefined) continue;
      parts.push(part);
      if (reader !== undefined && keys.quota.limits !== undefined) {
        pendingCount += options.noAck && !part.isHistory ? part.claimed.length : part.count;
        requirePending(keys, group!, pendingCount);
      }
      maxBytes += stream.maxReplyBytes(part.count);
    }
    return false;
  };
  keys.searchInSlices(options.keys.length, findParts, isRefused => {
    if (isRefused) return;
    if (reader === undefined || keys.logVersion < SINCE.redis72) return readParts(context, options, parts);
    // The consumer is seen also in streams that have nothing for it.
    const touch = (key: Buffer) =>
      touchConsumer(context, key, openStream(keys, key).group(reader.group)!, reader.consumer);
    requireReply(keys, plannedReply(context, options, parts, maxBytes), () =>
      eachInSlices(
        keys,
        options.keys.length,
        i => touch(options.keys[i]!),
        () => readParts(context, options, parts),
      ),
    );
  });
}

function plannedReply(
  { keys }: DatasetContext,
  { reader }: ReadOptions,
  parts: readonly Part[],
  maxBytes: number,
): PlannedReply {
  let sizes: Iterator<number> | undefined;
  return {
    count: parts.reduce((sum, { count }) => sum + count, 0),
    maxBytes,
    bytesAt() {
      sizes ??= entrySizes(keys, reader!, parts);
      return sizes.next().value;
    },
  };
}

function* entrySizes(
  keys: DatasetContext['keys'],
  reader: NonNullable<ReadOptions['reader']>,
  parts: readonly Part[],
): Generator<number> {
  for (const { key, position, claimed, count, isHistory } of parts) {
    const stream = openStream(keys, key);
    const group = stream.group(reader.group)!;
    const consumer = group.consumer(reader.consumer);
    for (const id of claimed) yield stream.replyBytesOf(id);
    for (let at = position; at < position + count - claimed.length; at++)
      yield stream.replyBytesOf(isHistory ? group.pendingIds(at, 1, consumer)[0]! : stream.idAt(at)!);
  }
}

function readParts(context: DatasetContext, options: ReadOptions, parts: readonly Part[]): void {
  const { keys, reply } = context;
  if (parts.length === 0) return reply.nullArray();
  if (reply.protocol === 2) reply.array(parts.length);
  else reply.map(parts.length);
  let current = 0;
  let reader: PartReader | undefined;
  const slice = (from: number, to: number): void => {
    for (let left = to - from; left > 0;) {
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
function startOf(argument: Buffer, stream: Stream, isGroup: boolean, logVersion: number): StreamId {
  if (isSymbol(argument, DOLLAR)) {
    if (isGroup) throw new CommandError(meaninglessInGroup('$'));
    return stream.state.lastId;
  }
  if (isSymbol(argument, PLUS) && logVersion >= SINCE.redis88) {
    if (isGroup) throw new CommandError(meaninglessInGroup('+'));
    return (stream.lastEntryId ?? 1n) - 1n;
  }
  if (!isSymbol(argument, GREATER)) return parseId(argument);
  if (!isGroup) throw new CommandError(GREATER_WITHOUT_GROUP);
  return NEW;
}

const meaninglessInGroup = (id: string): string =>
  `ERR The ${id} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The ${id} ID would just return an empty result set.`;
const GREATER_WITHOUT_GROUP =
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.';

/** @returns undefined if there is nothing new. @throws CommandError */
function partOf(
  stream: Stream,
  group: ConsumerGroup | undefined,
  key: Buffer,
  id: Buffer,
  { reader, count }: ReadOptions,
  taken: Map<string, number> | undefined,
  claimed: Sequence<StreamId>,
  logVersion: number,
): Part | undefined {
  const start = startOf(id, stream, group !== undefined, logVersion);
  if (group !== undefined && start !== NEW) {
    const consumer = group.consumer(reader!.consumer);
    const position = consumer === undefined ? 0 : group.pendingBefore(start + 1n, consumer);
    const left = consumer === undefined ? 0 : group.pendingCount(consumer) - position;
    return { key, position, claimed, count: Math.min(left, count), isHistory: true };
  }
  const before = taken?.get(key.toString('latin1')) ?? 0;
  const left = stream.countAfter(group?.state.lastDelivered ?? start) - before;
  if (left + claimed.length <= 0) return undefined;
  const limit = Math.min(left, count - claimed.length);
  taken?.set(key.toString('latin1'), before + limit);
  return { key, position: stream.length - left, claimed, count: claimed.length + limit, isHistory: false };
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
  /** Whether each entry is followed by its idle time and its earlier deliveries. */
  readonly #isClaim: boolean;
  readonly #logVersion: number;
  #done = 0;

  constructor(context: DatasetContext, { reader, noAck, minIdleMs }: ReadOptions, part: Part) {
    const { keys, reply, server } = context;
    this.#reply = reply;
    this.#nowMs = server.wallMs();
    this.#part = part;
    this.#stream = openStream(keys, part.key);
    this.#group = reader && this.#stream.group(reader.group)!;
    const isActive = part.claimed.length > 0 || (!part.isHistory && !noAck);
    this.#consumer = reader && touchConsumer(context, part.key, this.#group!, reader.consumer, isActive);
    this.#noAck = noAck;
    this.#isClaim = minIdleMs !== undefined;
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
    const { position, claimed, count, isHistory } = this.#part;
    if (this.#done < claimed.length) {
      this.#claim(claimed.at(this.#done++)!);
      return 1;
    }
    const from = position + this.#done - claimed.length;
    const read = Math.min(limit, count - this.#done);
    this.#done += read;
    if (isHistory) this.#readAgain(from, read);
    else this.#readNew(from, read);
    return Math.max(1, read);
  }

  #claim(id: StreamId): void {
    const { deliveredMs, deliveries } = this.#group!.pending(id)!;
    this.#stream.visit(this.#stream.countBefore(id), 1, entry =>
      this.#writeClaimed(entry, this.#nowMs - deliveredMs, deliveries),
    );
    this.#deliver(id, nextDeliveries(deliveries, this.#logVersion));
  }

  #writeClaimed(entry: Entry, idleMs: number, deliveries: bigint): void {
    writeEntry(this.#reply, entry, 2);
    this.#reply.integer(idleMs);
    this.#reply.integer(deliveries);
  }

  #readNew(from: number, count: number): void {
    const ids: StreamId[] = [];
    this.#stream.visit(from, count, entry => {
      if (this.#isClaim) this.#writeClaimed(entry, 0, 0n);
      else writeEntry(this.#reply, entry);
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
        this.#deliver(id, nextDeliveries(this.#group!.listed(id, this.#consumer).deliveries, this.#logVersion));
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
