import type { CommandKeys } from '../../../commands/execution/command-keys.ts';
import type { StrongRequest } from '../../../engine-host/strong-request.ts';
import type { Steps } from '../../../lib/steps.ts';
import { REDELIVERY_KEY } from '../../../protocol/redis/key-limits.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { Hash } from '../../../types/collections/interfaces.ts';
import type { Databases } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { DatasetKeys } from '../../../types/dataset/dataset-keys.ts';
import { internalRequest } from '../requests/internal-request.ts';
import { encodeCommand, popAndRecord, pushBack, type RefusedPush, type RunCommand, wholeUndo } from './undo-parts.ts';

/*
 * How 0.3.0 and 0.4.0 record deliveries under `redelivery-window`. This version proposes no `hand-over`
 * (`undoable-pops.ts` has the current protocol), but such entries are in old logs, and an old store may have records
 * that the leader has yet to put back.
 *
 *     client's node    hand-over: pop and record ──→ reply ──→ client's next command ──→ confirm
 *     leader                        sees the record ····· window + grace ·····──→ put-back, if it still exists
 *
 * The records are fields of an ordinary hash, each with the command that would push its elements back. From log
 * version 3 on, a large pop has further fields, one for each part of its undo: `1#name`, `2#name` and so on. They count
 * only while the field `name` exists.
 */

/** `hand-over id command…`: an internal command that runs a blocking command and records what it has popped. */
export const HAND_OVER = 'hand-over';
/** `put-back id…`: an internal command that pushes back the elements of those records that still exist. */
export const PUT_BACK = 'put-back';
/** `confirm id…`: an internal command that deletes records. Before log version 3, `HDEL` does that. */
export const CONFIRM = 'confirm';

const HSET = Buffer.from('hset');
const HDEL = Buffer.from('hdel');

/** The hash of delivery records; undefined if there are none. */
function deliveryRecords(keys: DatasetKeys): Hash | undefined {
  return keys.find(REDELIVERY_KEY)?.type === 'hash' ? keys.open(REDELIVERY_KEY, 'hash') : undefined;
}

export function* handOver(keys: CommandKeys, [, record, ...args]: readonly Buffer[], run: RunCommand): Steps<void> {
  if (keys.dataset.has(REDELIVERY_KEY) && deliveryRecords(keys) === undefined)
    return keys.reply.error(`WRONGTYPE redelivery-window needs the key ${REDELIVERY_KEY} for a hash: delete it`);
  // The keyspace's default TTL is for clients' keys.
  keys.dataset.shared.defaultTtlMs = 0;
  const store = (part: Buffer, index: number): Steps<Buffer> =>
    run([HSET, REDELIVERY_KEY, fieldOf(record!, index), part]);
  if (keys.logVersion >= SINCE.undoRecords) return keys.reply.raw(yield* popAndRecord(keys, args, run, store));
  const reply = yield* run(args);
  const undo = wholeUndo(args, reply);
  if (undo !== undefined) yield* store(encodeCommand(undo), 0);
  keys.reply.raw(reply);
}

export function* putBack(
  keys: CommandKeys,
  databases: Databases,
  [, ...fields]: readonly Buffer[],
  run: RunCommand,
  onRefused: (refused: RefusedPush) => void,
): Steps<void> {
  for (const dataset of withRecords(databases)) {
    keys.dataset = dataset;
    for (const given of fields) {
      for (const field of storedFields(keys, recordOf(keys, given)).reverse()) {
        const part = Buffer.from(deliveryRecords(keys)!.get(field)!);
        yield* run([HDEL, REDELIVERY_KEY, field]);
        const refused = yield* pushBack(keys, part, run);
        if (refused !== undefined) onRefused(refused);
      }
      // A node of 0.3.0 confirms a delivery by deleting only the first field.
      if (deliveryRecords(keys)?.get(given) !== undefined) yield* run([HDEL, REDELIVERY_KEY, given]);
    }
  }
  keys.reply.ok();
}

export function* confirm(
  keys: CommandKeys,
  databases: Databases,
  [, ...records]: readonly Buffer[],
  run: RunCommand,
): Steps<void> {
  for (const dataset of withRecords(databases)) {
    keys.dataset = dataset;
    const fields = records.flatMap(record => storedFields(keys, record));
    if (fields.length > 0) yield* run([HDEL, REDELIVERY_KEY, ...fields]);
  }
  keys.reply.ok();
}

function fieldOf(record: Buffer, index: number): Buffer {
  return index === 0 ? record : Buffer.concat([Buffer.from(`${index}#`), record]);
}

/** The inverse of `fieldOf`. */
function recordOf({ logVersion }: CommandKeys, field: Buffer): Buffer {
  const prefix = logVersion >= SINCE.undoRecords ? /^\d+#/.exec(field.toString('latin1')) : null;
  return field.subarray(prefix?.[0].length ?? 0);
}

/** The fields of a record in the selected database, in the order of the pop. */
function storedFields(keys: CommandKeys, record: Buffer): Buffer[] {
  const hash = deliveryRecords(keys);
  const fields: Buffer[] = [];
  for (let field = record; hash?.get(field) !== undefined; field = fieldOf(record, fields.length)) {
    fields.push(field);
    if (keys.logVersion < SINCE.undoRecords) break;
  }
  return fields;
}

/** A record may be in any database, because `SWAPDB` moves it. */
function withRecords(databases: Databases): readonly Dataset[] {
  return databases.filled.filter(dataset => dataset.has(REDELIVERY_KEY));
}

/** On the leader: finds the records that were not confirmed in time. */
export class LegacyDeliveryTimers {
  readonly #graceMs: number;
  readonly #maxExamined: number;
  /** When this leader first saw each record, by its name in latin1. */
  #seenMs = new Map<string, number>();

  constructor(graceMs: number, maxExamined: number) {
    this.#graceMs = graceMs;
    this.#maxExamined = maxExamined;
  }

  get isEmpty(): boolean {
    return this.#seenMs.size === 0;
  }

  clear(): void {
    this.#seenMs.clear();
  }

  /** The requests that push back overdue records. If they are lost, those records' timers restart. */
  putBacks(
    machine: { readonly databases: Databases; keysAt(dbIndex: number): DatasetKeys },
    nowMs: number,
  ): readonly StrongRequest[] {
    const seenMs = new Map<string, number>();
    const requests = withRecords(machine.databases).flatMap(({ dbIndex }) => {
      const overdue: Buffer[] = [];
      deliveryRecords(machine.keysAt(dbIndex))?.visit(0, this.#maxExamined, record => {
        const name = record.toString('latin1');
        const sinceMs = this.#seenMs.get(name) ?? nowMs;
        // A name ends with its node's `redelivery-window`.
        const windowMs = Number(name.slice(name.lastIndexOf('/') + 1)) || 0;
        if (nowMs - sinceMs >= windowMs + this.#graceMs) overdue.push(Buffer.from(record));
        else seenMs.set(name, sinceMs);
      });
      return overdue.length === 0 ? [] : internalRequest('write', dbIndex, [Buffer.from(PUT_BACK), ...overdue]);
    });
    this.#seenMs = seenMs;
    return requests;
  }
}
