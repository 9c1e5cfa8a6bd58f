/*
 * Exactly-once writes. Every batch is one transaction that also replaces the checkpoint, guarded by WATCH:
 *
 *     WATCH checkpoint, GET checkpoint
 *     MULTI, DEL checkpoint, the batch, SET checkpoint, COTERIE DELIFFAILED checkpoint, EXEC
 *
 * If the outcome is unknown, the checkpoint tells whether the batch has run. If it has not, the batch is sent again.
 * The first copy may still be in flight, but both watch the same version of the key, so only one of them runs. The same
 * guard stops an importer that another one has replaced. The `DEL` keeps `SWAPDB` from moving the checkpoint. Batches also
 * watch a shared key of `fence.ts`, and the first checkpoint changes all of them, in each target database too.
 *
 * A batch with a failed write leaves no checkpoint, so no import continues after it even if its reply is lost.
 */

import { randomUUID } from 'node:crypto';
import { CHECKPOINT_KEY } from '../../../redis/key-name.ts';
import { Failure } from '../../failure.ts';
import type { Reply, Request } from '../../resp-client.ts';
import { FENCE_EARLIER_RUNS, sharedFence } from '../fence.ts';
import { type Checkpoint, parseCheckpoint } from './checkpoint.ts';
import type { ClusterConnection } from './cluster-connection.ts';

/** A voter of 0.4.0 accepts transactions of 16 MiB. The rest is for the checkpoint and the user's permissions. */
export const MAX_BATCH_BYTES = (16 << 20) - (128 << 10);

export const START_AGAIN = 'the cluster now differs from the source: start again with --replace';

const DELETE_IF_FAILED: Request = ['COTERIE', 'DELIFFAILED', CHECKPOINT_KEY];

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

export function bytesOfRequest(request: Request): number {
  return request.reduce((sum, { length }) => sum + length, 0);
}

export class CheckpointedWriter {
  readonly #cluster: ClusterConnection;
  /** The database of the checkpoint, which the connection has selected. */
  readonly #db: number;
  readonly #fenceDb: number;
  #aborts = 0;
  #hasFencedEarlierRuns = false;
  /** With the number of the batch, this makes each stored checkpoint unique. */
  readonly #importer = randomUUID();
  #batches = 0;
  /** The value of the key after the last batch. */
  #stored: string | undefined;
  /** Whether the connection watches the key, and has seen `#stored` in it. */
  #isWatching = false;

  /** @param fenceDb as `fenceDatabase`. */
  constructor(cluster: ClusterConnection, db: number, fenceDb: number) {
    this.#cluster = cluster;
    this.#db = db;
    this.#fenceDb = fenceDb;
  }

  /** Ends with a read of the checkpoint. */
  get #watch(): readonly Request[] {
    const shared = sharedFence(this.#aborts);
    const inFenceDb = [
      ['SELECT', String(this.#fenceDb)],
      ['WATCH', shared],
      ['SELECT', String(this.#db)],
    ];
    return [...inFenceDb, ['WATCH', CHECKPOINT_KEY, shared], ['GET', CHECKPOINT_KEY]];
  }

  /** Reads the checkpoint that the first batch will replace. @throws Failure */
  async open(): Promise<Checkpoint | undefined> {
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
    const next = checkpoint && JSON.stringify({ ...checkpoint, importer: this.#importer, batch: ++this.#batches });
    const store = next === undefined ? [] : [['SET', CHECKPOINT_KEY, next], DELETE_IF_FAILED];
    const fences = checkpoint === undefined || this.#hasFencedEarlierRuns ? [] : this.#fenceEarlierRuns(checkpoint);
    const queued = [['DEL', CHECKPOINT_KEY], ...requests, ...fences, ['SELECT', String(this.#db)], ...store];
    for (let mayHaveRun = false; ; ) {
      if (!this.#isWatching && (await this.#hasRun(next, mayHaveRun))) return undefined;
      const replies = await this.#attempt(queued);
      const results = replies?.at(-1 - this.#watch.length);
      mayHaveRun ||= replies === undefined;
      if (replies === undefined || results === null) continue;
      if (!Array.isArray(results)) {
        const first = replies.findIndex(reply => reply instanceof Error);
        throw new RejectedError(replies[first] as Error, queued[first - 1]);
      }
      const own = results.slice(1 + requests.length).find(reply => reply instanceof Error);
      if (own !== undefined) throw new Failure(1, `cannot store the checkpoint: ${own.message}`, START_AGAIN);
      this.#hasFencedEarlierRuns ||= next !== undefined;
      this.#stored = results.at(-1) === 1 ? undefined : next;
      this.#isWatching = replies.at(-1)?.toString() === this.#stored;
      return results.slice(1, 1 + requests.length);
    }
  }

  /**
   * Repeats idempotent writes until they have run. A copy that a stalled node still holds has no effect after the next
   * `commit`. Unlike that, this needs no free memory.
   *
   * @param requests as for `commit`.
   * @throws Failure
   */
  async repeat(requests: readonly Request[]): Promise<void> {
    for (;;) {
      if (!this.#isWatching) await this.#hasRun(this.#stored, false);
      const replies = await this.#attempt([...requests, ['SELECT', String(this.#db)]]);
      if (replies === undefined || replies.at(-1 - this.#watch.length) === null) continue;
      const error = replies.flat().find(reply => reply instanceof Error);
      if (error !== undefined) throw new Failure(1, `the cluster replied ${error.message}`);
      this.#isWatching = replies.at(-1)?.toString() === this.#stored;
      return;
    }
  }

  #fenceEarlierRuns({ databases }: Checkpoint): readonly Request[] {
    const all = new Set([this.#fenceDb, ...databases.map(([, db]) => db)]);
    return [...all].flatMap(db => [['SELECT', String(db)], ...FENCE_EARLIER_RUNS]);
  }

  /** Sends a transaction. Watching for the next one right away saves it a round trip. */
  async #attempt(queued: readonly Request[]): Promise<readonly Reply<Buffer>[] | undefined> {
    this.#isWatching = false;
    const replies = await this.#cluster.attempt([['MULTI'], ...queued, ['EXEC'], ...this.#watch]);
    if (replies?.at(-1 - this.#watch.length) === null) this.#aborts++;
    return replies;
  }

  /**
   * Watches the checkpoint.
   *
   * @param mayHaveRun whether an attempt has had an unknown outcome. If not, a missing key is another client's doing.
   * @returns whether the batch has changed it to `next`.
   * @throws Failure if this importer did not write it.
   */
  async #hasRun(next: string | undefined, mayHaveRun: boolean): Promise<boolean> {
    const found = (await this.#cluster.repeat([['UNWATCH'], ...this.#watch], false)).at(-1)?.toString();
    const hasRun = found !== this.#stored;
    if (hasRun && !(mayHaveRun && found === next)) {
      const key = `the key ${CHECKPOINT_KEY} in database ${this.#db}`;
      if (found !== undefined) throw new Failure(1, `${key} belongs to another import now, so this import stops`);
      throw new Failure(1, `${key} is gone: a write has failed whose reply was lost, or it was deleted`, START_AGAIN);
    }
    this.#stored = found;
    this.#isWatching = true;
    return hasRun;
  }
}
