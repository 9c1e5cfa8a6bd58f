import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { UNLIMITED_MEMORY } from '../../types/dataset/command-memory.ts';
import { CompactList } from '../../types/dataset/compact-list.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { requireReply } from '../../types/dataset/require-memory.ts';
import type { ConsumerGroup } from '../../types/streams/consumer-group.ts';
import { ID_REPLY_BYTES, type Stream } from '../../types/streams/stream.ts';
import { FIRST_ID, parseId, STREAM_IDS, type StreamId, writeId } from '../../types/streams/stream-id.ts';
import { isIdleFor } from '../../types/streams/stream-values.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { replyCount } from '../core/replies.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { integerFrom, integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import {
  nextDeliveries,
  openStream,
  parseIds,
  parseRangeStart,
  quoteIn,
  refuseGroup,
  requirePending,
  STREAM_DEFAULTS,
  touchConsumer,
  writeEntryOf,
} from './stream-command.ts';

const XACK: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xack',
  usage: 'key group id...',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'update'],
  summary: 'Acknowledge entries, so that they are no longer pending in a consumer group',
  run(context) {
    const { args, keys, reply } = context;
    const group = openStream(keys, args[1]!).group(args[2]!);
    if (group === undefined) return reply.integer(0);
    parseIds(keys, args.slice(3), ids => replyCount(context, ids.length, i => group.acknowledge(ids[i]!)));
  },
};

/** How a claim changes a pending entry. */
interface ClaimOptions {
  readonly minIdleMs: number;
  readonly justId: boolean;
  /** The delivery time to record, in Unix milliseconds. */
  readonly deliveredMs: number;
  /** The delivery count to set. If undefined, each claim increments it. */
  readonly deliveries: bigint | undefined;
  /** `FORCE`: also claim entries that are not pending. */
  readonly isForced: boolean;
}

/** Transfers entries to the consumer of `XCLAIM key group consumer …`, and records the claimed IDs. */
class Claim {
  readonly claimed = new CompactList(STREAM_IDS, UNLIMITED_MEMORY);
  /** Pending IDs whose entries have been deleted from the stream. */
  readonly deleted = new CompactList(STREAM_IDS, UNLIMITED_MEMORY);
  readonly #context: DatasetContext;
  readonly #stream: Stream;
  readonly #group: ConsumerGroup;
  readonly #options: ClaimOptions;
  readonly #nowMs: number;

  constructor(context: DatasetContext, stream: Stream, group: ConsumerGroup, options: ClaimOptions) {
    this.#context = context;
    this.#stream = stream;
    this.#group = group;
    this.#options = options;
    this.#nowMs = context.server.wallMs();
    if (context.keys.logVersion >= SINCE.redis72) touchConsumer(context, context.args[1]!, group, context.args[3]!);
  }

  add(id: StreamId): 'claimed' | 'deleted' | 'left' {
    const pending = this.#group.pending(id);
    if (!this.#stream.has(id)) {
      if (!this.#group.acknowledge(id)) return 'left';
      this.deleted.push(id);
      return 'deleted';
    }
    const { minIdleMs, justId, deliveredMs, deliveries, isForced } = this.#options;
    const isIdle = pending === undefined || isIdleFor(pending, minIdleMs, this.#nowMs);
    if (!isIdle || (pending === undefined && !isForced)) return 'left';
    const [, key, , name] = this.#context.args;
    const consumer = touchConsumer(this.#context, key!, this.#group, name!, true);
    const before = pending?.deliveries ?? 1n;
    this.#group.setPending(id, {
      consumer: consumer.number,
      deliveredMs,
      deliveries: deliveries ?? (justId ? before : nextDeliveries(before, this.#context.keys.logVersion)),
    });
    this.claimed.push(id);
    return 'claimed';
  }

  /** Writes the claimed entries, or only their IDs. */
  reply(done: () => void): void {
    const { claimed } = this;
    const { keys, reply } = this.#context;
    reply.array(claimed.length);
    const write = (id: StreamId) => (this.#options.justId ? writeId(reply, id) : writeEntryOf(reply, this.#stream, id));
    eachInSlices(keys, claimed.length, i => write(claimed.at(i)!), done);
  }
}

const XCLAIM: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xclaim',
  usage:
    'key group consumer min-idle-time id... [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID]',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'update'],
  summary: 'Transfer the given pending entries to a consumer if they have been idle long enough',
  run(context) {
    const { args, keys, server } = context;
    const stream = openStream(keys, args[1]!);
    const group = stream.group(args[2]!);
    if (group === undefined) return refuseGroup(context, args[1]!, args[2]!);
    const minIdleMs = Math.max(0, integerOf(args[4]!, 'ERR Invalid min-idle-time argument for XCLAIM'));
    const ids: StreamId[] = [];
    const parseSome = (from: number, to: number): boolean => {
      const some = idsAmong(args.slice(5 + from, 5 + to));
      ids.push(...some);
      return some.length < to - from;
    };
    keys.searchInSlices(args.length - 5, parseSome, () => {
      const { lastId, ...options } = parseClaimOptions(keys, args.slice(5 + ids.length), server.wallMs());
      const bytesAt = (i: number): number => (options.justId ? ID_REPLY_BYTES : stream.replyBytesOf(ids[i]!));
      requireReply(keys, { count: ids.length, maxBytes: ids.length * stream.maxReplyBytes(1), bytesAt }, () => {
        if (lastId > group.state.lastDelivered) group.change({ lastDelivered: lastId });
        const claim = new Claim(context, stream, group, { minIdleMs, ...options });
        const add = (i: number) => claim.add(ids[i]!);
        eachInSlices(keys, ids.length, add, () => claim.reply(() => {}));
      });
    });
  },
};

/** Parses the leading IDs. Options start at the first argument that is not an ID. */
function idsAmong(args: readonly Buffer[]): readonly StreamId[] {
  const ids: StreamId[] = [];
  try {
    for (const argument of args) ids.push(parseId(argument));
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
  }
  return ids;
}

/** @throws CommandError */
function parseClaimOptions(
  keys: DatasetKeys,
  options: readonly Buffer[],
  nowMs: number,
): Omit<ClaimOptions, 'minIdleMs'> & { readonly lastId: StreamId } {
  let deliveredMs = -1;
  let deliveries: bigint | undefined;
  let isForced = false;
  let justId = false;
  let lastId = FIRST_ID;
  for (let i = 0; i < options.length; i++) {
    const option = options[i]!;
    const value = options[i + 1];
    const integer = (name: string): number => integerOf(value!, `ERR Invalid ${name} option argument for XCLAIM`);
    if (isKeyword(option, 'force')) isForced = true;
    else if (isKeyword(option, 'justid')) justId = true;
    else if (value === undefined) throw unknownOption(keys, option);
    else {
      if (isKeyword(option, 'idle')) deliveredMs = nowMs - integer('IDLE');
      else if (isKeyword(option, 'time')) deliveredMs = integer('TIME');
      else if (isKeyword(option, 'retrycount'))
        deliveries = integer('RETRYCOUNT') < 0 ? undefined : BigInt(value.toString('latin1'));
      else if (isKeyword(option, 'lastid')) lastId = parseId(value);
      else throw unknownOption(keys, option);
      i++;
    }
  }
  // As in Redis, a negative or future time means now.
  if (deliveredMs < 0 || deliveredMs > nowMs) deliveredMs = nowMs;
  return { deliveredMs, deliveries, isForced, justId, lastId };
}

function unknownOption(keys: DatasetKeys, option: Buffer): CommandError {
  return new CommandError(`ERR Unrecognized XCLAIM option '${quoteIn(keys, option)}'`);
}

/** `XAUTOCLAIM` examines this many pending entries for each one that it may claim. */
const ATTEMPTS = 10;
const DEFAULT_COUNT = 100;
/** Redis's limit of `COUNT`. */
const MAX_COUNT = 2 ** 59 - 1;
const COUNT_OUT_OF_RANGE = 'ERR COUNT must be > 0';

const XAUTOCLAIM: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xautoclaim',
  usage: 'key group consumer min-idle-time start [COUNT count] [JUSTID]',
  flags: ['write', 'fast'],
  keyFlags: ['RW', 'delete'],
  summary: 'Scan for idle pending entries, and transfer them to a consumer',
  run(context) {
    const { args, keys, server } = context;
    const minIdleMs = Math.max(0, integerOf(args[4]!, 'ERR Invalid min-idle-time argument for XAUTOCLAIM'));
    const start = parseRangeStart(args[5]!);
    const { count, justId } = parseAutoClaimOptions(args.slice(6));
    const stream = openStream(keys, args[1]!);
    const group = stream.group(args[2]!);
    if (group === undefined) return refuseGroup(context, args[1]!, args[2]!);
    const options = { minIdleMs, justId, deliveredMs: server.wallMs(), deliveries: undefined, isForced: false };
    const first = group.pendingBefore(start);
    const attempts = Math.min(ATTEMPTS * count, group.pendingCount() - first);
    requirePending(keys, group, Math.min(count, attempts));
    let left = count;
    const bytesAt = (i: number): number => {
      if (left === 0) return 0;
      const id = group.pendingIds(first + i, 1)[0]!;
      if (stream.has(id) && !isIdleFor(group.pending(id)!, minIdleMs, server.wallMs())) return 0;
      left--;
      return justId ? ID_REPLY_BYTES : stream.replyBytesOf(id);
    };
    requireReply(keys, { count: attempts, maxBytes: stream.maxReplyBytes(attempts), bytesAt }, () =>
      claimFrom(context, new Claim(context, stream, group, options), group, first, count),
    );
  },
};

/** Claims up to `count` entries from a position among the pending ones, and replies. */
function claimFrom(
  { keys, reply }: DatasetContext,
  claim: Claim,
  group: ConsumerGroup,
  first: number,
  count: number,
): void {
  let position = first;
  const claimSome = (from: number, to: number): boolean => {
    const ids = group.pendingIds(position, to - from);
    for (const id of ids) {
      if (claim.add(id) !== 'deleted') position++;
      if (claim.claimed.length + claim.deleted.length === count) return true;
    }
    return ids.length < to - from;
  };
  keys.searchInSlices(ATTEMPTS * count, claimSome, () => {
    reply.array(3);
    writeId(reply, group.pendingIds(position, 1)[0] ?? FIRST_ID);
    claim.reply(() => {
      reply.array(claim.deleted.length);
      for (const id of claim.deleted) writeId(reply, id);
    });
  });
}

/** @throws CommandError */
function parseAutoClaimOptions(options: readonly Buffer[]): { readonly count: number; readonly justId: boolean } {
  let count = DEFAULT_COUNT;
  let justId = false;
  for (let i = 0; i < options.length; i++) {
    if (isKeyword(options[i]!, 'count') && i + 1 < options.length) count = countOf(options[++i]!);
    else if (isKeyword(options[i]!, 'justid')) justId = true;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return { count, justId };
}

function countOf(argument: Buffer): number {
  const count = integerFrom(1, argument, COUNT_OUT_OF_RANGE);
  if (count > MAX_COUNT) throw new CommandError(COUNT_OUT_OF_RANGE);
  return count;
}

export const XACK_XCLAIM_COMMANDS: readonly DatasetCommand[] = [XACK, XCLAIM, XAUTOCLAIM];
