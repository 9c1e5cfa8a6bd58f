import { assert } from '../../../lib/assert.ts';
import type { Steps } from '../../../lib/steps.ts';
import { sum } from '../../../lib/sum.ts';
import { countSlots, slotOf } from '../../../protocol/redis/slots.ts';
import { DELETE_DOCUMENTS, READ_INDEX } from '../../../search/shard-operations.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { RunCommand } from '../blocked-clients/undo-parts.ts';
import { dropRecords } from '../blocked-clients/undoable-pops.ts';
import { COUNT_ALL } from '../requests/internal-request.ts';
import type { ShardCommandContext } from './shard-command-context.ts';
import { parseRanges } from './shard-commands.ts';
import { ALL_SLOTS, includesSlot, ownerOf, type SlotRange, splitByServer } from './shard-map.ts';
import type { ShardState } from './shard-state.ts';
import { countIn, keysIn } from './slot-keys.ts';

/** The slots that the shard neither owns nor receives. Keys there are left over from a finished or aborted transfer. */
export function foreignRanges({ map, id }: ShardState): readonly SlotRange[] {
  const isIncoming = (slot: number): boolean => map.transfer?.to === id && includesSlot(map.transfer, slot);
  return [...splitByServer(map, ALL_SLOTS)].filter(({ first }) => ownerOf(map, first) !== id && !isIncoming(first));
}

export function* dropForeign(
  { keys, shard, effects, pause }: ShardCommandContext,
  [, ...named]: readonly Buffer[],
): Steps<void> {
  const foreign = foreignRanges(shard);
  assert(!foreign.some(({ first }) => shard.serves(first)), `Cannot drop slots: shard ${shard.id} serves them`);
  // Their owner reports those that have expired.
  effects.isReplying = false;
  for (const key of named) {
    if (isIn(foreign, key)) keys.dataset.remove(key);
    if (keys.dataset.work.isSpent) yield* pause();
  }
  keys.reply.ok();
}

/** `SlotGuard` has checked that the shard serves the slots. */
export function* runInSlots(
  context: ShardCommandContext,
  [, text, ...command]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  const { keys, replica, search, shard } = context;
  const [ranges, name] = [parseRanges(text!), String(command[0])];
  if (name === READ_INDEX || name === DELETE_DOCUMENTS) return search.start(command, ranges);
  const isOnAll = name === COUNT_ALL || name === 'flushall';
  const datasets = isOnAll ? replica.databases.filled : [keys.dataset];
  if (!name.startsWith('flush')) return keys.reply.integer(sum(datasets.map(dataset => countIn(dataset, ranges))));
  // Clearing a whole dataset takes constant time.
  if (countSlots([...ranges, ...foreignRanges(shard)]) === countSlots([ALL_SLOTS]))
    return keys.reply.raw(yield* run(command));
  for (const dataset of datasets) yield* flushSlots(context, dataset, ranges);
  search.flushed(isOnAll ? undefined : keys.dataset);
  dropRecords(replica.databases, isOnAll ? undefined : keys.dataset, id => isIn(ranges, id));
  keys.reply.ok();
}

function* flushSlots(
  { feeds, pause }: ShardCommandContext,
  dataset: Dataset,
  ranges: readonly SlotRange[],
): Steps<void> {
  const recording = feeds.of(dataset);
  feeds.recorder.flushed(recording, ranges);
  feeds.recorder.cause = 'flush';
  for (const { key } of ranges.values().flatMap(range => keysIn(dataset, range))) {
    if (!recording.some(({ stream }) => stream.isAt(key))) dataset.remove(key);
    if (dataset.work.isSpent) yield* pause();
  }
  feeds.recorder.cause = undefined;
}

function isIn(ranges: readonly SlotRange[], key: Buffer): boolean {
  const slot = slotOf(key);
  return ranges.some(range => includesSlot(range, slot));
}
