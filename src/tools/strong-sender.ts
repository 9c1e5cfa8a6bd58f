import { RESTORE_PREFIX } from '../protocol/redis/key-limits.ts';
import { hashTagOf } from '../protocol/redis/slots.ts';
import { changing, FencedWriter, LEFTOVER_MS, uniqueKey, type WriteOutcome } from './fenced-writer.ts';
import type { ConnectionPool } from './redis-client/connection-pool.ts';
import { firstErrorIn, type Reply, type Request } from './redis-client/resp-client.ts';
import { errorCodeOf, isTooLarge, transientKindOf } from './redis-client/transient-errors.ts';
import {
  bytesOfStep,
  commandsOf,
  outcomesOf,
  REPLAY,
  RetryableError,
  type SendRequests,
  type Step,
  sendPipelined,
  slotOfStep,
  transaction,
} from './restore/restore-step.ts';
import { batchesOf } from './value-parts.ts';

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
class SlotWriter {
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

/**
 * Sends batches to a strong keyspace through a fence if the user may, so that they can be retried after
 * `INDETERMINATE`. A batch that must not run twice leaves its number as a mark, which its retry finds.
 *
 * A batch is one transaction until the keyspace replies `CROSSSLOT`, which may happen at any time. From then on it is
 * one transaction for each slot, which works with any number of shards.
 */
export class StrongSender {
  isSharded = false;
  readonly #send: SendRequests;
  readonly #pool: ConnectionPool | undefined;
  /** By database number. */
  readonly #writers = new Map<number, FencedWriter>();
  readonly #slotWriter = new SlotWriter();
  #batches = 0;
  /** The first step of the last batch, by which a retry is recognized. */
  #first: Step | undefined;

  /** @param pool undefined if the keyspace cannot be sharded. */
  constructor(send: SendRequests, pool: ConnectionPool | undefined) {
    this.#send = send;
    this.#pool = pool;
  }

  #writerOf(db: number): FencedWriter {
    return this.#writers.getOrInsertComputed(db, () => new FencedWriter(this.#send));
  }

  /** As `StepSender`. */
  async send(steps: readonly Step[], db: number): Promise<readonly Reply[]> {
    // The commands on change feeds are idempotent, and must work with full memory and on all shards.
    if (firstCommandOf(steps) === 'COTERIE') return this.#sendUnfenced(steps);
    if (!(await this.#writerOf(db).isPermitted())) return sendPipelined(this.#send, steps);
    if (steps[0] !== this.#first) this.#batches++;
    this.#first = steps[0]!;
    const mark = this.#first.runsOnce ? String(this.#batches) : undefined;
    if (this.isSharded) return this.#sendBySlot(steps, db, mark);
    const replies = await this.#sendWhole(steps, db, mark);
    // Indexes come last, when the memory may be full. Defining one needs no free memory, but the fence does.
    return firstCommandOf(steps) === REPLAY && errorCodeOf(replies[0]!) === 'OOM' ? this.#sendUnfenced(steps) : replies;
  }

  /** @param steps must be idempotent. */
  async #sendUnfenced(steps: readonly Step[]): Promise<readonly Reply[]> {
    return (await sendPipelined(this.#send, steps)).map(retryableIfUnknown);
  }

  async #sendWhole(steps: readonly Step[], db: number, mark: string | undefined): Promise<readonly Reply[]> {
    const commands = steps.flatMap(commandsOf);
    const outcome = await this.#writerOf(db).write(commands, { mark, hasRun: stored => stored === mark });
    if (outcome.kind !== 'failed') return repliesOf(steps, outcome);
    const code = errorCodeOf(outcome.error);
    if (code === 'CROSSSLOT' && this.#pool !== undefined) return this.#switchToSlots(steps, db, mark);
    if (code !== 'OOM' || !steps[0]!.freesMemory) return repliesOf(steps, outcome);
    // The outcome of this does not matter, because the step is retried in full.
    await this.#writerOf(db).write(commands, { isBare: true });
    return [new RetryableError(outcome.error.message)];
  }

  /** An earlier attempt may have run. If it has not, the shards will refuse it too. */
  async #switchToSlots(steps: readonly Step[], db: number, mark: string | undefined): Promise<readonly Reply[]> {
    const stored = await this.#writerOf(db).lastMark();
    if (stored instanceof Error) return repliesOf(steps, { kind: 'failed', error: stored });
    this.isSharded = true;
    if (stored !== null) await this.#writerOf(db).deleteMark();
    return stored === mark ? repliesOf(steps, { kind: 'ran-before' }) : this.#sendBySlot(steps, db, mark);
  }

  async #sendBySlot(steps: readonly Step[], db: number, mark: string | undefined): Promise<readonly Reply[]> {
    // A library or an index goes to all shards, so no transaction can fence it.
    const name = firstCommandOf(steps);
    if (name === 'FUNCTION' || name === REPLAY) return this.#sendUnfenced(steps);
    const replies = new Map<Step, Reply>();
    /** Ends the attempt. Each further slot of a shard without a leader would wait for its own timeout. */
    let failure: Reply | undefined;
    await this.#pool!.forEach(db, [...Map.groupBy(steps, slotOfStep)], async ([slot, inSlot], send) => {
      for (const batch of batchesOf(inSlot, bytesOfStep)) {
        if (failure !== undefined) return;
        const outcome = await this.#slotWriter.write(send, slot, batch.flatMap(commandsOf), mark);
        for (const [i, reply] of repliesOf(batch, outcome).entries()) replies.set(batch[i]!, reply);
        if (outcome.kind === 'failed') failure = retryableIfUnknown(outcome.error);
      }
    });
    return steps.map(step => (replies.has(step) ? replies.get(step)! : failure!));
  }
}

function firstCommandOf(steps: readonly Step[]): Request[number] {
  return steps[0]!.requests[0]![0]!;
}

/** The outcome of each step of a transaction. */
function repliesOf(steps: readonly Step[], outcome: WriteOutcome<string>): readonly Reply[] {
  const forAll = (reply: Reply): readonly Reply[] => steps.map(() => reply);
  if (outcome.kind === 'ran-before') return forAll('OK');
  if (outcome.kind === 'aborted') return forAll(new RetryableError('that a watched key has changed'));
  if (outcome.kind === 'failed') return forAll(retryableIfUnknown(outcome.error));
  // After a command that needs too much memory, a node skips the transaction's later writes, and so the fence.
  const error = outcome.replies.find(isTooLarge) ?? firstErrorIn(outcome.fenceReplies);
  return error === undefined ? outcomesOf(steps.map(commandsOf), outcome.replies) : forAll(error);
}

function retryableIfUnknown(reply: Reply): Reply {
  return transientKindOf(reply) === 'indeterminate' ? new RetryableError((reply as Error).message) : reply;
}
