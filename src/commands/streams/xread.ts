import { sha1Hex } from '../../lib/sha.ts';
import { DOLLAR, PLUS } from '../../protocol/resp/ascii.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { FIRST_ID, LAST_ID, parseId, type StreamId, textOfId } from '../../types/streams/stream-id.ts';
import type { Awaited, Blocking } from '../core/blocking.ts';
import { type DatasetCommand, NO_KEYS } from '../core/command.ts';
import { stepInSlices } from '../core/time-slicing.ts';
import { isKeyword, isSymbol, MAX_TEXT_BYTES } from '../syntax/arguments.ts';
import { parseRead, type ReadOptions } from './read-options.ts';
import { findClaims, GREATER, NEW, readStreams } from './read-streams.ts';
import { openStream, STREAM_DEFAULTS } from './stream-command.ts';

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
  usage:
    'GROUP (group consumer) [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] STREAMS (key... id...)',
  flags: ['write', 'blocking', 'movablekeys'],
  keysAfter: { keyword: 'STREAMS', from: 4 },
  summary: 'Read streams as a member of a consumer group, which delivers each entry to one consumer',
  blocking: { ...blockingRead(true), whenBlocked: emptyHistoryRead },
  run(context) {
    const options = parseRead(context.args, true, context.keys);
    if (options.minIdleMs === undefined) readStreams(context, options);
    else stepInSlices(context.keys, findClaims(context, options), claims => readStreams(context, options, claims));
  },
};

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
  if (isSymbol(argument, PLUS)) return FIRST_ID;
  return isSymbol(argument, DOLLAR) ? LAST_ID : parseId(argument);
}

function awaitedDeliveries({ count, keys, minIdleMs }: ReadOptions, name: Buffer): Awaited {
  return {
    keys,
    share: `group ${minIdleMs} ${name.length > MAX_TEXT_BYTES ? sha1Hex(name) : name.toString('latin1')}`,
    maxCount: Math.min(count, MAX_AFTER_BLOCKING),
    dependsOnTime: minIdleMs !== undefined,
    countAt(held, key, nowMs) {
      const stream = held.find(key)?.type === 'stream' ? openStream(held, key) : undefined;
      const group = stream?.group(name);
      // If the group is gone, wake the client so that it gets the error.
      if (group === undefined) return Number.POSITIVE_INFINITY;
      const unread = stream!.countAfter(group.state.lastDelivered);
      if (minIdleMs === undefined) return unread;
      // If the group has no index yet, the command of a woken client builds it.
      return unread + (group.isIndexed ? group.countDeliveredBy(Math.floor(nowMs) - minIdleMs) : group.pendingCount());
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

export const XREAD_COMMANDS: readonly DatasetCommand[] = [XREAD, XREADGROUP];
