import { RESTORE_PREFIX } from '../../protocol/redis/key-limits.ts';
import { hashTagOf } from '../../protocol/redis/slots.ts';
import { firstErrorIn, type Request } from '../redis-client/resp-client.ts';
import { changing, LEFTOVER_MS, uniqueKey, type WriteOutcome } from './fenced-writer.ts';
import { type SendRequests, transaction } from './restore/restore-step.ts';

const MAX_ATTEMPTS = 3;

/**
 * The fence of `FencedWriter` for a sharded keyspace, where a transaction has one slot. Each slot of each database has
 * one fence key, which all runs share:
 *
 *     WATCH fence, GET mark     and wait for the reply
 *     MULTI, the batch, change fence, SET mark, EXEC
 *
 * Invariant: a batch cannot run after a later batch in its slot and database, of whichever run.
 */
export class SlotWriter {
  readonly #markPrefix = uniqueKey();
  /** The slots in which this run may have stored a mark. */
  readonly #marked = new Set<number>();

  /**
   * Runs a batch atomically, in the connection's database.
   *
   * @param mark identifies a batch that must not run twice. The next batch in the slot replaces or deletes it.
   * @throws Failure
   */
  async write(
    send: SendRequests,
    slot: number,
    commands: readonly Request[],
    mark: string | undefined,
  ): Promise<WriteOutcome<string>> {
    const fence = `${RESTORE_PREFIX}fence:${hashTagOf(slot)}`;
    const markKey = `${this.#markPrefix}${hashTagOf(slot)}`;
    const watch = [['WATCH', fence]];
    const changes = [...changing(fence)];
    if (mark !== undefined) {
      this.#marked.add(slot);
      watch.push(['GET', markKey]);
      changes.push(['SET', markKey, mark, 'PX', String(LEFTOVER_MS)]);
    } else if (this.#marked.has(slot)) changes.push(['DEL', markKey]);
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      // Any deletion in the slot aborts a WATCH on a missing key, so a busy slot needs a fence that exists.
      const creation = attempt === 0 ? [] : [['SET', fence, '', 'PX', String(LEFTOVER_MS)]];
      const watched = await send([['UNWATCH'], ...creation, ...watch]);
      if (mark !== undefined && watched.at(-1) === mark) return { kind: 'ran-before' };
      const replies = firstErrorIn(watched) === undefined ? await send(transaction(...commands, ...changes)) : watched;
      const [error, results] = [firstErrorIn(replies), replies.at(-1)];
      if (error !== undefined) return { kind: 'failed', error };
      if (Array.isArray(results))
        return {
          kind: 'ran',
          replies: results.slice(0, commands.length),
          fenceReplies: results.slice(commands.length),
        };
    }
    return { kind: 'aborted' };
  }
}
