import { CommandError } from '../../protocol/resp/command-error.ts';
import { CompactList } from '../../types/dataset/compact-list.ts';
import type { ConsumerGroup } from '../../types/streams/consumer-group.ts';
import { CONSUMERS } from '../../types/streams/consumer-group.ts';
import { LAST_ID, STREAM_IDS, textOfId, writeId } from '../../types/streams/stream-id.ts';
import { isIdleFor, RELEASED } from '../../types/streams/stream-values.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { type IdRange, openStream, parseIdRange, refuseGroup, STREAM_DEFAULTS } from './stream-command.ts';

const XPENDING: DatasetCommand = {
  ...STREAM_DEFAULTS,
  name: 'xpending',
  usage: 'key group [[IDLE min-idle-time] start end count [consumer]]',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: "Show a consumer group's delivered but unacknowledged entries",
  run(context) {
    const { args, keys } = context;
    const filter = parseFilter(args);
    const group = openStream(keys, args[1]!).group(args[2]!);
    if (group === undefined) refuseGroup(context, args[1]!, args[2]!);
    else if (filter === undefined) replySummary(context, group);
    else replyPending(context, group, filter);
  },
};

interface Filter extends IdRange {
  readonly minIdleMs: number;
  readonly count: number;
  readonly consumer: Buffer | undefined;
}

/** @throws CommandError */
function parseFilter(args: readonly Buffer[]): Filter | undefined {
  if (args.length === 3) return undefined;
  if (args.length < 6 || args.length > 9) throw new CommandError(SYNTAX_ERROR);
  const hasIdle = isKeyword(args[3]!, 'idle');
  const minIdleMs = hasIdle ? integerOf(args[4]!) : 0;
  if (hasIdle && args.length < 8) throw new CommandError(SYNTAX_ERROR);
  const [start, end, count, consumer] = args.slice(hasIdle ? 5 : 3);
  const maxCount = Math.max(0, integerOf(count!));
  return { minIdleMs, count: maxCount, ...parseIdRange(start!, end!), consumer };
}

function replySummary({ keys, reply }: DatasetContext, group: ConsumerGroup): void {
  const count = group.pendingCount();
  reply.array(4);
  reply.integer(count);
  if (count === 0) {
    reply.nullBulk();
    reply.nullBulk();
    return reply.nullArray();
  }
  writeId(reply, group.pendingIds(0, 1)[0]!);
  writeId(reply, group.pendingIds(count - 1, 1)[0]!);
  const consumers = group.consumers();
  const busy = new CompactList(CONSUMERS, keys.memory);
  const record = (i: number): void => {
    const consumer = consumers.at(i)!;
    if (group.pendingCount(consumer) > 0) busy.push(consumer);
  };
  eachInSlices(keys, consumers.length, record, () => {
    reply.array(busy.length);
    for (const consumer of busy) writeData(reply, [consumer.name, String(group.pendingCount(consumer))]);
  });
}

function replyPending(
  { keys, reply, server }: DatasetContext,
  group: ConsumerGroup,
  { from, to, minIdleMs, count, consumer: name }: Filter,
): void {
  const consumer = name && group.consumer(name);
  if (name !== undefined && consumer === undefined) return reply.array(0);
  const nowMs = server.wallMs();
  const first = group.pendingBefore(from, consumer);
  const end = to === LAST_ID ? group.pendingCount(consumer) : group.pendingBefore(to + 1n, consumer);
  const found = new CompactList(STREAM_IDS, keys.memory);
  const isEnough = (begin: number, last: number): boolean => {
    for (const id of found.length < count ? group.pendingIds(first + begin, last - begin, consumer) : []) {
      if (minIdleMs === 0 || isIdleFor(group.listed(id, consumer), minIdleMs, nowMs)) found.push(id);
      if (found.length === count) break;
    }
    return found.length >= count;
  };
  keys.searchInSlices(Math.max(0, end - first), isEnough, () => {
    reply.array(found.length);
    eachInSlices(keys, found.length, i => {
      const id = found.at(i)!;
      const { consumer: owner, deliveredMs, deliveries } = group.listed(id, consumer);
      const idleMs = owner === RELEASED ? -1 : Math.max(0, nowMs - deliveredMs);
      writeData(reply, [textOfId(id), group.nameOf(owner), idleMs, deliveries]);
    });
  });
}

export const XPENDING_COMMANDS: readonly DatasetCommand[] = [XPENDING];
