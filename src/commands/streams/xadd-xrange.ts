import { SINCE } from '../../protocol/redis/log-version.ts';
import { STAR } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { CHANGE_BYTES } from '../../types/dataset/disk-quota.ts';
import { contentHash } from '../../types/streams/content-hash.ts';
import type { Entry, Stream } from '../../types/streams/stream.ts';
import {
  idAt,
  LAST_ID,
  lastOfMillisecond,
  parseId,
  parseNewId,
  type StreamId,
  writeId,
} from '../../types/streams/stream-id.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { replyCount } from '../core/replies.ts';
import { stepInSlices } from '../core/time-slicing.ts';
import { integerOf, isKeyword, isSymbol } from '../syntax/arguments.ts';
import { SYNTAX_ERROR, wrongArity } from '../syntax/errors.ts';
import { openStream, parseIdRange, parseIds, STREAM_DEFAULTS, writeEntries, writeEntry } from './stream-command.ts';
import { excessOf, trimStream } from './trim.ts';
import { parseTrimOptions, type TrimOptions } from './trim-options.ts';

const TRIM_USAGE = '(MAXLEN|MINID) [=|~] threshold [LIMIT count]';

const XADD: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xadd',
  usage: `key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [IDMPAUTO producer|IDMP (producer message)] [${TRIM_USAGE}] (*|ID) (field value)...`,
  arity: -5,
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'update'],
  // A duplicate changes a counter, but causes no event.
  event: null,
  keyNotes: 'With MAXLEN or MINID it can also remove entries',
  summary: 'Append an entry to a stream, and optionally trim it',
  run(context) {
    const { args, keys, reply, server } = context;
    const { trim, mustExist, idempotent, end } = parseTrimOptions(args, true, keys.logVersion);
    // Redis validates the ID before the argument count.
    const given = args[end] === undefined || isSymbol(args[end], STAR) ? undefined : parseNewId(args[end]);
    if (idempotent !== undefined && given !== undefined)
      return reply.error('ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs');
    const parts = args.slice(end + 1);
    if (parts.length < 2 || parts.length % 2 === 1) return reply.error(wrongArity('xadd'));
    if (given?.hasSequence && given.id === 0n)
      return reply.error('ERR The ID specified in XADD must be greater than 0-0');
    const stream = openStream(keys, args[1]!);
    if (mustExist && !stream.exists) return reply.nullBulk();
    if (idempotent === undefined)
      return append(context, stream, newId(stream, given, server.wallMs(), keys.logVersion), parts, trim);
    const { producer, message } = idempotent;
    const appendOnce = (message: Buffer): void => {
      const producers = stream.producers(server.wallMs());
      const known = producers.idOf(producer, message);
      if (known !== undefined) {
        stream.changeIdempotency({ duplicates: stream.idempotency.duplicates + 1n });
        return writeId(reply, known);
      }
      const id = newId(stream, undefined, server.wallMs(), keys.logVersion);
      producers.add({ producer, message, id });
      stream.changeIdempotency({ added: stream.idempotency.added + 1n });
      append(context, stream, id, parts, trim);
    };
    if (message === undefined) stepInSlices(keys, contentHash(parts), appendOnce);
    else appendOnce(message);
  },
};

function append(
  { args, keys, reply }: DatasetContext,
  stream: Stream,
  id: StreamId,
  parts: readonly Buffer[],
  trim: TrimOptions['trim'],
): void {
  stream.append(id, parts);
  writeId(reply, id);
  keys.notify(args[1]!, 'xadd');
  if (trim === undefined) return;
  trimStream(keys, stream, trim, count => {
    if (count > 0) keys.notify(args[1]!, 'xtrim');
  });
}

/** @throws CommandError */
export function newId(
  stream: Stream,
  given: ReturnType<typeof parseNewId> | undefined,
  nowMs: number,
  logVersion: number,
): StreamId {
  const { lastId } = stream.state;
  if (lastId === LAST_ID)
    throw new CommandError('ERR The stream has exhausted the last possible ID, unable to add more items');
  const wanted = given?.id ?? idAt(nowMs);
  if (wanted > lastId) return wanted;
  if (given === undefined) return lastId + 1n;
  const isExhausted = lastOfMillisecond(wanted) === lastId;
  if (given.hasSequence || lastOfMillisecond(wanted) < lastId || (isExhausted && logVersion >= SINCE.redis72))
    throw new CommandError('ERR The ID specified in XADD is equal or smaller than the target stream top item');
  if (isExhausted) throw new CommandError('ERR Elements are too large to be stored');
  return lastId + 1n;
}

const XTRIM: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xtrim',
  usage: `key ${TRIM_USAGE} [KEEPREF|DELREF|ACKED]`,
  flags: ['write'],
  keyFlags: ['RW', 'delete'],
  summary: 'Drop the oldest entries of a stream, by length or by ID',
  run({ args, keys, reply }) {
    const { trim } = parseTrimOptions(args, false, keys.logVersion);
    const stream = openStream(keys, args[1]!);
    // Other policies remove entries or their references here and there.
    if (trim!.policy !== 'keepref') keys.requireRewrite(args[1]!, excessOf(stream, trim!) * CHANGE_BYTES);
    if (stream.exists) trimStream(keys, stream, trim!, count => reply.integer(count));
    else reply.integer(0);
  },
};

const XDEL: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xdel',
  usage: 'key id...',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'delete'],
  summary: 'Delete entries of a stream by their IDs',
  run(context) {
    const { args, keys, reply } = context;
    const stream = openStream(keys, args[1]!);
    if (!stream.exists) return reply.integer(0);
    parseIds(keys, args.slice(2), ids => replyCount(context, ids.length, i => stream.delete(ids[i]!)));
  },
};

const XLEN: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xlen',
  usage: 'key',
  flags: ['readonly', 'fast'],
  keyFlags: ['RO'],
  summary: 'Count the entries of a stream',
  run: ({ args, keys, reply }) => reply.integer(openStream(keys, args[1]!).length),
};

const RANGE_DEFAULTS = { ...STREAM_DEFAULTS, flags: ['readonly'], keyFlags: ['RO', 'access'] } as const;

const XRANGE: DatasetCommand = {
  ...RANGE_DEFAULTS,
  name: 'xrange',
  usage: 'key start end [COUNT count]',
  summary: 'Read a stream between two IDs, the oldest entry first',
  run: context => replyRange(context, false),
};

const XREVRANGE: DatasetCommand = {
  ...RANGE_DEFAULTS,
  name: 'xrevrange',
  usage: 'key end start [COUNT count]',
  summary: 'Read a stream between two IDs, the newest entry first',
  run: context => replyRange(context, true),
};

function replyRange({ args, keys, reply }: DatasetContext, isReversed: boolean): void {
  const { from, to } = isReversed ? parseIdRange(args[3]!, args[2]!) : parseIdRange(args[2]!, args[3]!);
  const maxCount = parseCount(args.slice(4));
  const stream = openStream(keys, args[1]!);
  if (!stream.exists) return reply.array(0);
  if (maxCount === 0) return reply.nullArray();
  const first = stream.countBefore(from);
  const end = stream.countUpTo(to);
  const count = Math.min(maxCount, Math.max(0, end - first));
  reply.array(count);
  if (!isReversed) return writeEntries(keys, reply, stream, first, count, () => {});
  const slice = (begin: number, last: number): void => {
    const entries: Entry[] = [];
    stream.visit(end - last, last - begin, entry => entries.push(entry));
    for (const entry of entries.reverse()) writeEntry(reply, entry);
  };
  keys.inSlices(count, slice);
}

/** Parses `COUNT`, which may be repeated. @throws CommandError */
function parseCount(options: readonly Buffer[]): number {
  let count = Number.POSITIVE_INFINITY;
  for (let i = 0; i < options.length; i += 2) {
    if (!isKeyword(options[i]!, 'count') || options[i + 1] === undefined) throw new CommandError(SYNTAX_ERROR);
    count = Math.max(0, integerOf(options[i + 1]!));
  }
  return count;
}

const XSETID: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xsetid',
  usage: 'key last-id [ENTRIESADDED entries_added] [MAXDELETEDID max_deleted_entry_id]',
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'update'],
  summary: "Overwrite a stream's last ID and its counters",
  run({ args, keys, reply }) {
    const id = parseId(args[2]!);
    const { entriesAdded, maxDeletedId } = parseCounters(args, id);
    const stream = openStream(keys, args[1]!);
    if (!stream.exists) return reply.error('ERR no such key');
    if (id < stream.state.maxDeletedId && keys.logVersion >= SINCE.redis72)
      return reply.error('ERR The ID specified in XSETID is smaller than current max_deleted_entry_id');
    if (id < (stream.lastEntryId ?? 0n))
      return reply.error('ERR The ID specified in XSETID is smaller than the target stream top item');
    if (entriesAdded !== undefined && stream.length > entriesAdded)
      return reply.error('ERR The entries_added specified in XSETID is smaller than the target stream length');
    stream.change({
      lastId: id,
      ...(entriesAdded !== undefined && { entriesAdded }),
      ...(maxDeletedId !== 0n && { maxDeletedId }),
    });
    reply.ok();
  },
};

/** @throws CommandError */
function parseCounters(args: readonly Buffer[], id: StreamId): { entriesAdded?: bigint; maxDeletedId: StreamId } {
  let found: { entriesAdded?: bigint; maxDeletedId: StreamId } = { maxDeletedId: 0n };
  for (let i = 3; i < args.length; i += 2) {
    const value = args[i + 1];
    if (value !== undefined && isKeyword(args[i]!, 'entriesadded')) {
      if (integerOf(value) < 0) throw new CommandError('ERR entries_added must be positive');
      found = { ...found, entriesAdded: BigInt(value.toString('latin1')) };
    } else if (value !== undefined && isKeyword(args[i]!, 'maxdeletedid')) {
      found = { ...found, maxDeletedId: parseId(value) };
      if (id < found.maxDeletedId)
        throw new CommandError('ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id');
    } else throw new CommandError(SYNTAX_ERROR);
  }
  return found;
}

export const XADD_XRANGE_COMMANDS: readonly DatasetCommand[] = [XADD, XTRIM, XDEL, XLEN, XRANGE, XREVRANGE, XSETID];
