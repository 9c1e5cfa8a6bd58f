import type { Steps } from '../../lib/steps.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_INT64 } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { CHANGE_BYTES } from '../../types/dataset/disk-quota.ts';
import { requireDisk } from '../../types/dataset/require-disk.ts';
import type { Consumer, ConsumerGroup } from '../../types/streams/consumer-group.ts';
import { type Entry, Stream } from '../../types/streams/stream.ts';
import {
  FIRST_ID,
  LAST_ID,
  type MissingSequence,
  parseId,
  parseIdOrEnd,
  type StreamId,
  writeId,
} from '../../types/streams/stream-id.ts';
import { activeMsOf, damagedEntry, NEVER_ACTIVE } from '../../types/streams/stream-values.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { maxTextBytesIn } from '../syntax/arguments.ts';
import { echo } from '../syntax/errors.ts';

/** Shared by the stream commands. */
export const STREAM_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'stream',
  logVersion: SINCE.dataTypes,
} as const;

/** Shared by the stream commands that Redis has added since 8.2. */
export const REDIS_88_DEFAULTS = {
  ...STREAM_DEFAULTS,
  flags: ['write', 'fast'],
  complexity: 'O(1)',
  logVersion: SINCE.redis88,
} as const;

/** The delivery count after one more delivery. It stays at the maximum, with which `XNACK` marks a fatal failure. */
export function nextDeliveries(deliveries: bigint, logVersion: number): bigint {
  return deliveries === MAX_INT64 && logVersion >= SINCE.redis88 ? deliveries : deliveries + 1n;
}

/** Opens the key's stream until the command ends. @throws CommandError if the key has another type. */
export function openStream(keys: DatasetKeys, key: Buffer): Stream {
  return new Stream(keys.open(key, 'stream'));
}

/**
 * Updates the seen time of a consumer that reads or claims, creating it if needed.
 *
 * @param isActive whether entries become pending for it, which also updates its active time.
 */
export function touchConsumer(
  { keys, server }: DatasetContext,
  key: Buffer,
  group: ConsumerGroup,
  name: Buffer,
  isActive = false,
): Consumer {
  const known = group.consumer(name);
  if (known === undefined) keys.notify(key, 'xgroup-createconsumer');
  const seenMs = server.wallMs();
  if (keys.logVersion < SINCE.redis72) return group.touch(name, { seenMs }, known);
  return group.touch(name, { seenMs, activeMs: isActive ? seenMs : known ? activeMsOf(known) : NEVER_ACTIVE }, known);
}

/** Parses IDs, time-sliced: a command may have a million. @throws CommandError */
export function parseIds(keys: DatasetKeys, texts: readonly Buffer[], done: (ids: readonly StreamId[]) => void): void {
  const ids: StreamId[] = [];
  const parse = (i: number) => ids.push(parseId(texts[i]!));
  eachInSlices(keys, texts.length, parse, () => done(ids));
}

export interface IdRange {
  readonly from: StreamId;
  /** Inclusive. */
  readonly to: StreamId;
}

const OPEN = 0x28;

/** Parses an ID range. Bounds are inclusive unless prefixed with `(`. @throws CommandError */
export function parseIdRange(start: Buffer, end: Buffer): IdRange {
  const from = parseRangeStart(start);
  const { id, isExcluded } = parseBound(end, 'last');
  if (isExcluded && id === FIRST_ID) throw new CommandError('ERR invalid end ID for the interval');
  return { from, to: isExcluded ? id - 1n : id };
}

/** @throws CommandError */
export function parseRangeStart(argument: Buffer): StreamId {
  const { id, isExcluded } = parseBound(argument, 'first');
  if (isExcluded && id === LAST_ID) throw new CommandError('ERR invalid start ID for the interval');
  return isExcluded ? id + 1n : id;
}

function parseBound(
  argument: Buffer,
  missing: MissingSequence,
): { readonly id: StreamId; readonly isExcluded: boolean } {
  const isExcluded = argument.length > 1 && argument[0] === OPEN;
  return { id: isExcluded ? parseId(argument.subarray(1), missing) : parseIdOrEnd(argument, missing), isExcluded };
}

/** @param more the number of further elements, which the caller writes. */
export function writeEntry(reply: ReplyWriter, { id, parts }: Entry, more = 0): void {
  reply.array(2 + more);
  writeId(reply, id);
  const count = parts.count();
  // Only the fields are replaced by the error, so that a consumer group can advance past the entry.
  if (count === undefined) return reply.error(damagedEntry(id));
  reply.array(count);
  parts.writeTo(reply);
}

/** Writes the entry with this ID. @returns false if there is none. */
export function writeEntryOf(reply: ReplyWriter, stream: Stream, id: StreamId): boolean {
  if (!stream.has(id)) return false;
  stream.visit(stream.countBefore(id), 1, entry => writeEntry(reply, entry));
  return true;
}

/** Replies with `NOGROUP`. */
export function refuseGroup({ keys, reply }: DatasetContext, key: Buffer, group: Buffer, where = ''): void {
  reply.errorBytes(`NOGROUP No such key '${quoteIn(keys, key)}' or consumer group '${quoteIn(keys, group)}'${where}`);
}

/** Like `quote`. The length of a write's reply decides where its log entry ends, so all replicas must truncate alike. */
export function quoteIn({ logVersion }: DatasetKeys, argument: Buffer): string {
  return echo(argument, maxTextBytesIn(logVersion));
}

/** Writes `count` entries starting at a position, without the array header. */
export function writeEntries(
  keys: DatasetKeys,
  reply: ReplyWriter,
  stream: Stream,
  position: number,
  count: number,
  done: () => void,
): void {
  const slice = (from: number, to: number): void =>
    stream.visit(position + from, to - from, entry => writeEntry(reply, entry));
  keys.inSlices(count, slice, done);
}

/** About what a pending entry takes in its group's list, its consumer's, and the index. */
const PENDING_BYTES = 200;

/** Call this before a command adds, changes or removes this many pending entries. @throws DiskQuotaError */
export function requirePending(keys: DatasetKeys, group: ConsumerGroup, count: number): void {
  if (!keys.quota.fits(count * CHANGE_BYTES))
    requireDisk(keys, Math.min(count * CHANGE_BYTES, (group.pendingCount() + count) * PENDING_BYTES));
}

/** `ConsumerGroup.buildIndex`, which changes all pending entries. @throws DiskQuotaError */
export function* buildIndex(keys: DatasetKeys, group: ConsumerGroup): Steps<void> {
  if (!group.isIndexed) requireDisk(keys, group.pendingCount() * PENDING_BYTES);
  yield* group.buildIndex();
}
