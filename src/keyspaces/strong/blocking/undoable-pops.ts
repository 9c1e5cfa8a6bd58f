import type { OpenList } from '../../../data/collections/open-list.ts';
import { type Databases, INTERNAL_INDEX } from '../../../data/databases.ts';
import type { Executor } from '../../../data/executor.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import { popAndRecord, pushBack, type RunCommand } from './undo-pop.ts';

/*
 * A blocked client's node must be able to undo a pop that it cannot deliver, even if it never learned what was popped,
 * or whether: the leader may fail just then. So the entry that pops also stores an undo record, in a dataset that
 * clients cannot see:
 *
 *     undoable-pop ──→ reply delivered ───────────────→ DEL of the record
 *                  ──→ client gone, or no outcome ────→ undo-pop, repeated until it succeeds
 *
 * A record is a list, so a pop of any size is recorded and undone in time slices. Each item is the `homeIndex` u8 of the
 * pop's dataset and one part of the undo.
 *
 * `undo-pop` leaves an empty string, which makes it idempotent and cancels a pop that is still on its way. Only the
 * client's node undoes a pop, so delivery stays at most once. The records of a node that has crashed expire.
 */

/** `undoable-pop id command…`: an internal command that runs a blocking pop and stores its undo record. */
export const UNDOABLE_POP = 'undoable-pop';
/** `undo-pop id`: an internal command that pushes the elements back, even above `maxmemory`. */
export const UNDO_POP = 'undo-pop';

/** How long a node may be cut off and still undo a pop. */
export const RECORD_TTL_MS = 3_600_000;

export function* undoablePop(
  keys: Executor,
  databases: Databases,
  [, id, ...args]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  const records = databases.at(INTERNAL_INDEX);
  if (records.has(id!)) return keys.reply.nullArray();
  const homeIndex = Buffer.of(keys.dataset.homeIndex);
  let record: OpenList | undefined;
  const reply = yield* popAndRecord(keys, args, run, function* (part, index) {
    if (index > 0) yield;
    record ??= records.collections.create(id!, 'list', records.shared.nowMs + RECORD_TTL_MS);
    record.insert(0, Buffer.concat([homeIndex, part]));
  });
  records.collections.commit();
  keys.reply.raw(reply);
}

export function* undoPop(
  keys: Executor,
  databases: Databases,
  [, id]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  const records = databases.at(INTERNAL_INDEX);
  const record = records.find(id!)?.type === 'list' ? records.collections.open(id!, 'list') : undefined;
  let error: string | undefined;
  for (let i = 0; record !== undefined && i < record.size; i++) {
    const item = Buffer.from(record.at(i)!);
    // The elements return to their keys, wherever SWAPDB has moved those.
    keys.dataset = databases.all.find(({ homeIndex }) => homeIndex === item[0])!;
    error = (yield* pushBack(keys, item.subarray(1), run))?.error ?? error;
  }
  records.put(id!, NO_BYTES, records.shared.nowMs + RECORD_TTL_MS);
  if (error === undefined) keys.reply.ok();
  else keys.reply.error(error);
}
