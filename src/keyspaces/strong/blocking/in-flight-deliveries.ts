import type { Hash } from '../../../commands/core/collections.ts';
import type { OrderedKeys } from '../../../commands/core/context.ts';
import { DATABASES_VERSION } from '../../../data/command-version.ts';
import type { Databases } from '../../../data/databases.ts';
import type { Dataset } from '../../../data/dataset.ts';
import type { Executor } from '../../../data/executor.ts';
import { REDELIVERY_KEY } from '../../../lib/key-name.ts';
import type { Steps } from '../../../lib/steps.ts';
import { decodePush, encodeCommand, isRecordable, type RunCommand, undoOf } from './undo-pop.ts';

/*
 * Redelivery (`redelivery-window`). An element that `BRPOP` has popped is lost if the client's node crashes before the
 * client has received it. So the log entry that pops it also writes a delivery record, with the command that would push
 * it back:
 *
 *     client's node    hand-over: pop and record ──→ reply ──→ client's next command ──→ HDEL of the record
 *     leader                        sees the record ····· window + grace ·····──→ put-back, if it still exists
 *
 * The records are fields of an ordinary hash, so persistence, snapshots, backups and `FLUSHDB` treat them like the
 * elements. Confirmation and put-back are idempotent. Delivery is at least once: an element is delivered twice if the
 * node crashes before the record is deleted.
 */

/** `hand-over id command…`: an internal command that runs a blocking command and records what it has popped. */
export const HAND_OVER = 'hand-over';
/** `put-back id…`: an internal command that pushes back the elements of those records that still exist. */
export const PUT_BACK = 'put-back';
/** `confirm id…`: an internal command that deletes records. Before log version 3, `HDEL` does that. */
export const CONFIRM = 'confirm';

const HSET = Buffer.from('hset');
export const HDEL = Buffer.from('hdel');

/** A unique name for a delivery record. It ends with the node's `redelivery-window`, for the leader. */
export function recordName(actor: string, id: number, windowMs: number): Buffer {
  return Buffer.from(`${actor}/${id}/${windowMs}`);
}

export function windowMsOf(record: string): number {
  return Number(record.slice(record.lastIndexOf('/') + 1)) || 0;
}

/** The hash of delivery records; undefined if there are none. */
export function deliveryRecords(keys: OrderedKeys): Hash | undefined {
  return keys.find(REDELIVERY_KEY)?.type === 'hash' ? keys.openHash(REDELIVERY_KEY) : undefined;
}

export function* handOver(keys: Executor, [, record, ...args]: readonly Buffer[], run: RunCommand): Steps<void> {
  if (keys.dataset.has(REDELIVERY_KEY) && deliveryRecords(keys) === undefined)
    return keys.reply.error(`WRONGTYPE redelivery-window needs the key ${REDELIVERY_KEY} for a hash: delete it`);
  const reply = yield* run(args);
  const undo = keys.logVersion < DATABASES_VERSION || isRecordable(reply) ? undoOf(args, reply) : undefined;
  // The keyspace's default TTL is for clients' keys.
  keys.dataset.shared.defaultTtlMs = 0;
  if (undo !== undefined) yield* run([HSET, REDELIVERY_KEY, record!, encodeCommand(undo)]);
  keys.reply.raw(reply);
}

export function* putBack(
  keys: Executor,
  databases: Databases,
  [, ...records]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  for (const dataset of withRecords(databases)) {
    keys.dataset = dataset;
    for (const record of records) {
      const stored = deliveryRecords(keys)?.get(record);
      if (stored === undefined) continue;
      const undo = decodePush(Buffer.from(stored));
      yield* run([HDEL, REDELIVERY_KEY, record]);
      if (undo !== undefined) yield* run(undo);
    }
  }
  keys.reply.ok();
}

export function* confirm(
  keys: Executor,
  databases: Databases,
  [, ...records]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  for (const dataset of withRecords(databases)) {
    keys.dataset = dataset;
    yield* run([HDEL, REDELIVERY_KEY, ...records]);
  }
  keys.reply.ok();
}

/** A record may be in any database, because `SWAPDB` moves it. */
function withRecords(databases: Databases): readonly Dataset[] {
  return databases.filled.filter(dataset => dataset.has(REDELIVERY_KEY));
}
