import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { hashTagOf, slotOf } from '../../../protocol/redis/slots.ts';
import { END_OF_KEYS, FIRST_POSITION } from '../../../storage/operations/key-page.ts';
import { NEVER } from '../../../storage/records/record.ts';
import type { OpenList } from '../../../types/collections/open-list.ts';
import { type Databases, INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import { keyOfPart, popAndRecord, pushBack, type RefusedPush, type RunCommand } from './undo-parts.ts';

/*
 * The life cycle of a blocking pop, such as `BLPOP jobs 5`.
 *
 *     client's node (`BlockedClients`)                       leader (`WaitQueue`)
 *     1. registers the client ───────────── wait ──────────→ queues it under its keys, in memory
 *     2.                      ←──────────── call ─────────── a key has elements: wakes the oldest clients
 *     3. proposes `undoable-pop` ────────── log ───────────→ every replica pops, and stores a record
 *     4. replies ────────────────────────── leave ─────────→ forgets the client
 *     5. resolves the pop, as below ─────── log ───────────→ every replica deletes the record
 *
 * A pop takes these steps even if its list has elements already, so it cannot overtake an older client. Only in a
 * transaction or a script does it run at once, without blocking.
 *
 * If another client was faster in step 3, the client blocks again and keeps its position. The node registers its clients
 * again every second, so a lost message or a new leader only delays them. At the timeout, a linearizable read checks
 * that the keys are empty before the client gets the null reply.
 *
 * The record holds the popped elements, in a dataset that clients cannot see. It exists until the pop is resolved:
 *
 *     undoable-pop ─┬─ the client has the reply ───────────→ DEL of the record     by the client's node
 *                   ├─ the client is gone, or no outcome ──→ undo-pop              by the client's node
 *                   └─ the node's process is gone ─┬───────→ undo-pop              by the leader, with redelivery
 *                                                  └───────→ the record expires    without
 *
 * While its process is present, only the client's node resolves a pop (`Deliveries`), and retries until it has. So no
 * backlog or delay can make an undo overtake a confirmation.
 *
 * Without `redelivery-window`, a client has the reply once its session has, and delivery is at most once. With it, the
 * client must also send its next command, disconnect, or stay connected for the window. If the process crashes first,
 * or before the `DEL` is committed, the leader undoes the pop (`Redelivery`), and delivery is at least once. A node that
 * stops gracefully resolves its pops first.
 *
 * `undo-pop` replaces the record by an empty string, which makes it idempotent and cancels a pop that is still on its
 * way. `FLUSHDB` deletes the records of its database.
 *
 * A record is a list, so a pop of any size is recorded and undone in time slices. Each item is the `homeIndex` u8 of the
 * pop's dataset and one part of the undo (`undo-parts.ts`).
 */

/** `undoable-pop id command…`: an internal command that runs a blocking pop and stores its undo record. */
export const UNDOABLE_POP = 'undoable-pop';
/** `undo-pop id`: an internal command that pushes the elements back, even above `maxmemory`. */
export const UNDO_POP = 'undo-pop';

/** How long a node may be cut off and still undo a pop. */
export const RECORD_TTL_MS = 3_600_000;

/**
 * A unique name for a record. It tells the leader whose pop it is, and whether to redeliver it.
 *
 * @param slot that of the pop's keys, so that the record moves between shards with them.
 */
export function recordId(actor: string, number: number, windowMs: number, slot: number): Buffer {
  return Buffer.from(`${actor}/${number}/${windowMs}/${hashTagOf(slot)}`);
}

/** The inverse of `recordId`. The records of 0.4.0 name no window. */
export function ownerOf(id: Buffer): { readonly actor: string; readonly windowMs: number } {
  const [actor, , windowMs] = id.toString('latin1').split('/');
  return { actor: actor!, windowMs: Number(windowMs) || 0 };
}

export function* undoablePop(
  keys: CommandKeys,
  databases: Databases,
  [, id, ...args]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  const records = databases.at(INTERNAL_INDEX);
  if (records.has(id!)) return keys.reply.nullArray();
  const homeIndex = Buffer.of(keys.dataset.homeIndex);
  // A record that may be redelivered must outlast any outage, and not get the keyspace's default TTL either.
  const isKept = keys.logVersion >= SINCE.limits && ownerOf(id!).windowMs > 0;
  if (isKept) records.shared.defaultTtlMs = 0;
  let record: OpenList | undefined;
  const reply = yield* popAndRecord(keys, args, run, function* (part, index) {
    if (index > 0) yield;
    record ??= records.collections.create(id!, 'list', isKept ? NEVER : records.shared.nowMs + RECORD_TTL_MS);
    record.insert(0, Buffer.concat([homeIndex, part]));
  });
  records.collections.commit();
  keys.reply.raw(reply);
}

export function* undoPop(
  keys: CommandKeys,
  databases: Databases,
  [, id]: readonly Buffer[],
  run: RunCommand,
  onRefused: (refused: RefusedPush) => void,
): Steps<void> {
  const records = databases.at(INTERNAL_INDEX);
  const record = records.find(id!)?.type === 'list' ? records.collections.open(id!, 'list') : undefined;
  let refused: RefusedPush | undefined;
  for (let i = 0; record !== undefined && i < record.size; i++) {
    const item = Buffer.from(record.at(i)!);
    // The elements return to their keys, wherever SWAPDB has moved those.
    keys.dataset = databases.all.find(({ homeIndex }) => homeIndex === item[0])!;
    refused = (yield* pushBack(keys, item.subarray(1), run)) ?? refused;
  }
  records.put(id!, NO_BYTES, records.shared.nowMs + RECORD_TTL_MS);
  if (refused === undefined) return keys.reply.ok();
  keys.reply.error(refused.error);
  onRefused(refused);
}

/** Deletes the records of pops from a flushed dataset, by default from any, so that their elements cannot return. */
export function dropRecords(databases: Databases, flushed?: Dataset, isFlushed = (_id: Buffer): boolean => true): void {
  const records = databases.internal;
  if (records === undefined || databases.shared.context.logVersion < SINCE.limits) return;
  const ids = findRecords(
    records,
    (id, item) => (flushed === undefined || item[0] === flushed.homeIndex) && isFlushed(id),
  );
  // Sorted, because each removal has a version, and replicas may list the records in different orders.
  for (const id of ids.sort(Buffer.compare)) records.remove(id);
}

/** A node that is present resolves a pop well within this time. */
const RESOLVED_AFTER_MS = 60_000;

/** Whether a pop may yet be undone whose record is not in the slot of its key: one on several slots, or one of 0.4.0. */
export function hasMisplacedRecords({ internal: records, shared }: Databases): boolean {
  if (records === undefined) return false;
  return findRecords(records, (id, item) => slotOf(id) !== slotOf(keyOfPart(item.subarray(1)))).some(id => {
    const { expiryAtMs } = records.find(id)!;
    return expiryAtMs === NEVER || shared.nowMs - (expiryAtMs - RECORD_TTL_MS) < RESOLVED_AFTER_MS;
  });
}

/** @param matches gets each record's first item. @returns their ids. */
function findRecords(records: Dataset, matches: (id: Buffer, item: Buffer) => boolean): Buffer[] {
  const ids: Buffer[] = [];
  for (let position = FIRST_POSITION; position < END_OF_KEYS;) {
    const { keys, next } = records.list(position, Number.POSITIVE_INFINITY, 'list');
    for (const id of keys) if (matches(id, records.collections.open(id, 'list').at(0)!)) ids.push(id);
    records.collections.commit();
    position = next;
  }
  return ids;
}
