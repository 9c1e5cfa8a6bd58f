import { randomUUID } from 'node:crypto';
import { Failure } from '../../io/process/failure.ts';
import { CHECKPOINT_KEY } from '../../protocol/redis/key-limits.ts';
import { FencedWriter, sharedFence, type WriteOptions, type WriteOutcome } from '../fenced-writer.ts';
import { firstErrorIn, type Reply, type Request } from '../redis-client/resp-client.ts';
import { isTooLarge } from '../redis-client/transient-errors.ts';
import { type Checkpoint, parseCheckpoint } from './checkpoint.ts';
import type { ClusterConnection } from './cluster-connection.ts';

export const START_AGAIN = 'the cluster now differs from the source: start again with --replace';

/** Stands for the replies to a transaction after a lost connection or a transient error. */
const LOST = new Error('INDETERMINATE the replies were lost');

/** The cluster has rejected a request, and so has run nothing of its batch. */
export class RejectedError extends Error {
  override readonly name = 'RejectedError';
  /** Undefined if the transaction as a whole was rejected. */
  readonly request: Request | undefined;

  constructor(reply: Error, request: Request | undefined) {
    super(reply.message);
    this.request = request;
  }
}

/**
 * Stores the checkpoint atomically with each batch, as the mark of a `FencedWriter`:
 *
 *     MULTI, DEL checkpoint, the batch, SET checkpoint, COTERIE DELIFFAILED checkpoint, EXEC
 *
 * So each batch runs exactly once, and an importer that another one has replaced stops. The `DEL` keeps `SWAPDB` from
 * moving the checkpoint. A batch with a failed write leaves no checkpoint, so no import continues after it even if its
 * reply is lost.
 */
export class CheckpointStore {
  readonly #cluster: ClusterConnection;
  /** The database of the checkpoint, which the connection has selected. */
  readonly #db: number;
  readonly #writer: FencedWriter<Buffer>;
  /** With the number of the batch, this makes each stored checkpoint unique. */
  readonly #importer = randomUUID();
  #batches = 0;
  /** The value of the key after the last batch. */
  #stored: string | undefined;

  constructor(cluster: ClusterConnection, db: number) {
    this.#cluster = cluster;
    this.#db = db;
    const send = async (requests: readonly Request[]) =>
      requests[0]![0] === 'MULTI' ? ((await cluster.attempt(requests)) ?? [LOST]) : cluster.repeat(requests, false);
    this.#writer = new FencedWriter(send, {
      markKey: CHECKPOINT_KEY,
      ownKey: () => CHECKPOINT_KEY,
      change: (key, mark) => [
        ['SET', key, mark!],
        ['COTERIE', 'DELIFFAILED', key],
      ],
    });
    cluster.onDisconnect = () => this.#writer.reconnected();
  }

  /** Reads the checkpoint that the first batch will replace. @throws Failure */
  async open(): Promise<Checkpoint | undefined> {
    // A sharded keyspace refuses this, before the source is asked for a snapshot.
    await this.#cluster.send([['WATCH', CHECKPOINT_KEY, sharedFence(0)], ['UNWATCH']]);
    const [text] = await this.#cluster.repeat([['GET', CHECKPOINT_KEY]]);
    this.#stored = text?.toString();
    return this.#stored === undefined ? undefined : parseCheckpoint(this.#stored);
  }

  /**
   * Runs the requests exactly once, atomically with storing the checkpoint. Waits for the cluster if necessary.
   *
   * @param requests start in the checkpoint's database, and may select others.
   * @param checkpoint undefined to delete it. If there is none, the requests may run twice.
   * @returns the replies; undefined if they were lost, but all writes have succeeded. After a failed write, the
   * checkpoint is deleted.
   * @throws RejectedError
   * @throws Failure
   */
  async commit(
    requests: readonly Request[],
    checkpoint: Checkpoint | undefined,
  ): Promise<readonly Reply<Buffer>[] | undefined> {
    const mark = checkpoint && JSON.stringify({ ...checkpoint, importer: this.#importer, batch: ++this.#batches });
    const options = { mark, isBare: checkpoint === undefined };
    const outcome = await this.#write([['DEL', CHECKPOINT_KEY], ...requests], options);
    if (outcome.kind === 'failed') throw new RejectedError(outcome.error, outcome.request);
    this.#stored = mark;
    if (outcome.kind !== 'ran') return undefined;
    const refusal = outcome.replies.find(isTooLarge) as Error | undefined;
    if (refusal !== undefined) throw new Failure(1, `the nodes need more memory: ${refusal.message}`, START_AGAIN);
    const error = firstErrorIn(outcome.fenceReplies);
    if (error !== undefined) throw new Failure(1, `cannot store the checkpoint: ${error.message}`, START_AGAIN);
    if (outcome.fenceReplies.at(-1) === 1) this.#stored = undefined;
    return outcome.replies.slice(1, -1);
  }

  /**
   * Repeats idempotent writes until they have run. A copy that a stalled node still holds has no effect after the next
   * `commit`. Unlike that, this needs no free memory.
   *
   * @param requests as for `commit`.
   * @throws Failure
   */
  async repeat(requests: readonly Request[]): Promise<void> {
    const outcome = await this.#write(requests, { mark: this.#stored, isBare: true });
    const error = outcome.kind === 'ran' ? firstErrorIn(outcome.replies) : outcome.kind === 'failed' && outcome.error;
    if (error) throw new Failure(1, `the cluster replied ${error.message}`);
  }

  /** Retries until the batch has run or is rejected. @param options `mark` is the key's value after the batch. */
  async #write(requests: readonly Request[], options: WriteOptions<Buffer>): Promise<WriteOutcome<Buffer>> {
    const commands = [...requests, ['SELECT', String(this.#db)]];
    // Until an attempt has had an unknown outcome, a changed or missing key is another client's doing.
    let mayHaveRun = false;
    const hasRun = (reply: Reply<Buffer>): boolean => {
      const found = reply?.toString();
      if (found === this.#stored) return false;
      if (mayHaveRun && found === options.mark) return true;
      const key = `the key ${CHECKPOINT_KEY} in database ${this.#db}`;
      if (found !== undefined) throw new Failure(1, `${key} belongs to another import now, so this import stops`);
      throw new Failure(1, `${key} is gone: a write has failed whose reply was lost, or it was deleted`, START_AGAIN);
    };
    for (;;) {
      const outcome = await this.#writer.write(commands, { ...options, hasRun, watchesAhead: true });
      if (outcome.kind === 'failed' && outcome.error === LOST) mayHaveRun = true;
      else if (outcome.kind !== 'aborted') return outcome;
    }
  }
}
