/*
 * A transaction of a sharded keyspace has one slot, so a batch cannot be stored atomically with its checkpoint. Instead
 * the writes of a source are numbered, and each slot has a *mark* with the number of its last one:
 *
 *     WATCH mark, GET mark
 *     MULTI, the slot's writes above that number, change mark, EXEC
 *
 * The checkpoint follows when all slots of the batch are written. After a crash the stream repeats from there with the
 * same numbers, and each slot skips what it has. So every write runs exactly once.
 */

import { knownCommand } from '../../commands/execution/command-lookup.ts';
import { Failure } from '../../io/process/failure.ts';
import { CHECKPOINT_KEY, RESTORE_PREFIX } from '../../protocol/redis/key-limits.ts';
import { hashTagOf, slotOf } from '../../protocol/redis/slots.ts';
import { firstErrorIn, type Reply, type Request } from '../redis-client/resp-client.ts';
import { START_AGAIN } from './checkpoint-store.ts';
import type { SlotTransactions } from './slot-transactions.ts';

const PREFIX = `${RESTORE_PREFIX}mark:`;
const FAILED = 'failed';

/** What the numbers of writes refer to. */
export interface Numbering {
  /** New for each snapshot. */
  readonly run: string;
  /** After a failover of the source, the numbers above the checkpoint may stand for other writes. */
  readonly replicationId: string;
}

export interface NumberedWrite {
  readonly sequence: number;
  readonly request: Request;
  /** Set once it has run, unless the reply was lost. */
  reply?: Reply<Buffer> | undefined;
}

export function markOf(slot: number): string {
  return PREFIX + hashTagOf(slot);
}

/** Whether the key is a mark or the checkpoint. */
export function isImportKey(key: Buffer): boolean {
  return key.toString('latin1', 0, PREFIX.length) === PREFIX || CHECKPOINT_KEY.equals(key);
}

/** Undefined for a request without keys, and for an unknown command. */
export function slotOfRequest(request: Request): number | undefined {
  const args = request.map(arg =>
    typeof arg === 'string' ? Buffer.from(arg) : Buffer.from(arg.buffer, arg.byteOffset, arg.length),
  );
  const [index] = knownCommand(args)?.keyIndexes(args) ?? [];
  return index === undefined ? undefined : slotOf(args[index]!);
}

/** Runs those of a slot's writes that have not run yet. @throws RejectedError, or Failure */
export async function writeOnce(
  transactions: SlotTransactions,
  slot: number,
  writes: readonly NumberedWrite[],
  numbering: Numbering,
): Promise<void> {
  const key = markOf(slot);
  const next = `${key}:next`;
  const mark = (sequence: number | string): string => `${numbering.run} ${sequence} ${numbering.replicationId}`;
  // A failed write must show in the data, because the reply may be lost.
  const change = [
    ['MSET', key, mark(FAILED), next, mark(writes.at(-1)!.sequence)],
    ['COTERIE', 'DELIFFAILED', next],
    ['RENAME', next, key],
  ];
  let due = writes;
  const replies = await transactions.run(key, stored => {
    due = writes.filter(({ sequence }) => !hasRun(sequence, stored, numbering));
    return due.length === 0 ? [] : [...due.map(({ request }) => request), ...change];
  });
  for (const [i, write] of due.entries()) write.reply = replies[i];
  const error = firstErrorIn(replies);
  if (error !== undefined && replies.indexOf(error) >= due.length)
    throw new Failure(1, `cannot store the key ${key}: ${error.message}`, START_AGAIN);
}

/** Whether a slot with this mark has had the write. @throws Failure if its data is not the source's. */
export function hasRun(sequence: number, mark: string | undefined, numbering: Numbering): boolean {
  const [run, last, replicationId] = mark?.split(' ') ?? [];
  if (run !== numbering.run) return false;
  if (last === FAILED) throw new Failure(1, 'an earlier write has failed', START_AGAIN);
  if (sequence > Number(last)) return false;
  if (replicationId === numbering.replicationId) return true;
  throw new Failure(1, 'the import was interrupted within a batch, and the source has failed over', START_AGAIN);
}

/**
 * Runs idempotent writes on any slots. No copy of them can run later. Without a retry, they need no free memory.
 *
 * @param isDue tells from its mark whether a slot gets them.
 * @throws RejectedError, or Failure
 */
export async function writeFenced(
  transactions: SlotTransactions,
  requests: readonly Request[],
  isDue: (mark: string | undefined) => boolean = () => true,
): Promise<void> {
  const results = Array.from(
    Map.groupBy(requests, request => markOf(slotOfRequest(request)!)),
    ([key, own]) =>
      transactions.run(key, (stored, mayHaveRun) => {
        if (!isDue(stored)) return [];
        return mayHaveRun ? [...own, ['SET', key, stored ?? '']] : own;
      }),
  );
  const error = firstErrorIn((await Promise.all(results)).flat());
  if (error !== undefined) throw new Failure(1, `the cluster replied ${error.message}`);
}
