import type { Steps } from '../../lib/steps.ts';
import { totalLength } from '../../lib/sum.ts';
import type { StreamOutput } from '../../protocol/rdb/stream-output.ts';
import type { StreamPart } from '../../protocol/rdb/streams.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { Consumer, ConsumerGroup } from './consumer-group.ts';
import type { Entry, Stream } from './stream.ts';
import type { StreamId } from './stream-id.ts';
import { activeMsOf, damagedEntry, RELEASED } from './stream-values.ts';

/** Entries, groups or consumers per time slice. */
const STEP = 1_000;

/** Serializes a whole stream. */
export function* writeStream(stream: Stream, output: StreamOutput): Steps<void> {
  // A script pays for each lookup, so further ones would change the result of old log entries.
  let length = 0;
  let firstId: StreamId | undefined;
  const add = (entry: Entry): void => {
    length++;
    firstId ??= entry.id;
    output.addEntry(entry.id, pairsOf(entry));
  };
  for (let position = 0; position < stream.length; position += STEP) {
    stream.visit(position, STEP, add);
    yield;
  }
  yield* writeStreamState(stream, { length, firstId }, output, false);
}

/** @throws CommandError if the entry is corrupt. */
export function pairsOf({ id, parts }: Entry): readonly Buffer[] {
  if (parts.count() === undefined) throw new CommandError(damagedEntry(id));
  const pairs: Buffer[] = [];
  parts.visit(item => pairs.push(item));
  return pairs;
}

/**
 * Serializes what follows the entries. The stream need not have them.
 *
 * @param isForFile Redis after 8.8.0 rejects a file in which a group has read more entries than were added. `XGROUP`
 * and `XSETID` can cause that, so the count is then lowered, as those releases do when it is set.
 */
export function* writeStreamState(
  stream: Stream,
  { length, firstId = 0n }: { readonly length: number; readonly firstId: StreamId | undefined },
  output: StreamOutput,
  isForFile: boolean,
): Steps<void> {
  const { state } = stream;
  output.setState({ ...state, length: BigInt(length) }, firstId, stream.groupCount);
  const groups = stream.groups();
  for (let i = 0; i < groups.length; i++) {
    const group = groups.at(i)!;
    const { entriesRead } = group.state;
    yield* writeGroup(group, isForFile && entriesRead > state.entriesAdded ? state.entriesAdded : entriesRead, output);
    if ((i + 1) % STEP === 0) yield;
  }
  if (state.idempotency !== undefined) yield* inLongSteps(writeProducers(stream, output));
}

function* writeProducers(stream: Stream, output: StreamOutput): Steps<void> {
  const producers = stream.producers(0);
  const all = yield* producers.list();
  output.beginProducers(stream.idempotency, all.length);
  for (const { from, count } of all) {
    output.addProducer(producers.at(from).producer, count);
    for (let position = from; position < from + count; position++) {
      output.addMessage(producers.at(position));
      yield;
    }
  }
  output.endProducers(stream.idempotency);
}

function* inLongSteps(steps: Steps<void>): Steps<void> {
  for (let count = 1; !steps.next().done; count++) if (count % STEP === 0) yield;
}

function* writeGroup(group: ConsumerGroup, entriesRead: bigint, output: StreamOutput): Steps<void> {
  output.addGroup(group.name, group.state.lastDelivered, entriesRead, group.pendingCount());
  const released: { readonly id: StreamId; readonly sequence: number }[] = [];
  yield* eachPending(group, undefined, id => {
    const { consumer, deliveredMs, deliveries, sequence } = group.pending(id)!;
    if (consumer === RELEASED) released.push({ id, sequence: Number(sequence) });
    output.addPending(id, deliveredMs, deliveries);
  });
  output.addConsumerCount(group.consumerCount);
  const consumers = group.consumers();
  for (let i = 0; i < consumers.length; i++) {
    const consumer = consumers.at(i)!;
    output.addConsumer(consumer.name, consumer.seenMs, group.pendingCount(consumer), activeMsOf(consumer));
    yield* eachPending(group, consumer, id => output.addPendingId(id));
    if ((i + 1) % STEP === 0) yield;
  }
  output.endGroup(released.sort((a, b) => a.sequence - b.sequence));
}

function* eachPending(group: ConsumerGroup, consumer: Consumer | undefined, each: (id: StreamId) => void): Steps<void> {
  for (let position = 0; ; position += STEP) {
    const ids = group.pendingIds(position, STEP, consumer);
    if (ids.length === 0) return;
    for (const id of ids) each(id);
    yield;
  }
}

/** About how much memory the strings of a part take in a stream. */
export function storedBytesOf(part: StreamPart): number {
  // A message has three keys.
  if (part.kind === 'message') return 3 * (part.producer.length + part.message.length);
  return part.kind === 'entry' ? totalLength(part.pairs) : 0;
}

/** Returns a function that adds decoded parts to an empty stream, for `RESTORE`. */
export function streamFiller(stream: Stream, logVersion: number): (part: StreamPart) => void {
  let group: ConsumerGroup;
  let consumer: Consumer;
  return part => {
    switch (part.kind) {
      case 'entry':
        return stream.append(part.id, part.pairs);
      case 'state':
        return stream.change({
          lastId: part.lastId,
          maxDeletedId: part.maxDeletedId,
          entriesAdded: part.entriesAdded,
        });
      case 'group':
        stream.createGroup(part.name, part.lastId, part.entriesRead);
        group = stream.group(part.name)!;
        // The group is empty, so its index is complete at once.
        if (part.hasReleased) group.buildIndex().next();
        return;
      case 'released':
        stream.changeIdempotency({});
        return group.setPending(part.id, { consumer: RELEASED, deliveredMs: 0, deliveries: part.deliveries });
      case 'idempotency':
        return stream.changeIdempotency(part);
      case 'message':
        return stream.producers(0).add(part);
      case 'consumer':
        consumer = group.touch(part.name, {
          seenMs: part.seenMs,
          activeMs: logVersion >= SINCE.redis72 ? part.activeMs : undefined,
        });
        return;
      case 'pending':
        return group.setPending(part.id, {
          consumer: consumer.number,
          deliveredMs: part.deliveredMs,
          deliveries: part.deliveries,
        });
    }
  };
}
