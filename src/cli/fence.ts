/*
 * A write with an unknown outcome may still run at any later time, for example from a node that has stalled, and
 * overwrite what a client has written since. So an import, a restore or a first load (a *run*) writes to a strong keyspace
 * only like this, with both keys in the keyspace's first database:
 *
 *     WATCH own, shared       and wait for the reply: a stalled node would start a pipelined WATCH too late
 *     MULTI, the batch, SET own, DEL own, EXEC
 *
 * The first batch of a run also changes the shared key. `import --follow` has its checkpoint as its own key.
 *
 * Invariant: a batch cannot run after a later batch of its run, or after the first batch of a later run.
 */

import { randomUUID } from 'node:crypto';
import type { ListedKeyspace } from './keyspace-list.ts';
import type { Reply, Request } from './resp-client.ts';
import { type SendRequests, transaction } from './restore-step.ts';

export const SHARED_FENCE = 'coterie-restore:fence';

/** Changes the shared key without leaving it behind. */
export const FENCE_EARLIER_RUNS: readonly Request[] = [
  ['SET', SHARED_FENCE, ''],
  ['DEL', SHARED_FENCE],
];

/** The TTL of a mark, in case the process is interrupted. */
const LEFTOVER_MS = 3_600_000;

export interface CommitOptions {
  /** Stays in the run's own key until the next batch, which shows whether this one has run. */
  readonly mark?: string | undefined;
  /** Changes neither key, and so needs no free memory. It does not count as a later batch in the invariant. */
  readonly isBare?: boolean;
}

export type Commit<Text> =
  /** @param fenceError set if earlier batches may still run: near the memory limit, changing a key may fail. */
  | { readonly kind: 'ran'; readonly replies: readonly Reply<Text>[]; readonly fenceError: Error | undefined }
  /** A watched key has changed, and this copy has not run. */
  | { readonly kind: 'aborted' }
  /** It may still run if the error is `INDETERMINATE`. @param index of the rejected command, if one was. */
  | { readonly kind: 'failed'; readonly error: Error; readonly index: number | undefined };

/** The database that holds the fences of this database's keyspace. */
export function fenceDatabase(keyspaces: ReadonlyMap<number, ListedKeyspace>, db: number): number {
  const { name } = keyspaces.get(db)!;
  return Math.min(...[...keyspaces].flatMap(([each, keyspace]) => (keyspace.name === name ? each : [])));
}

/** Fences the batches of one run in one strong keyspace. A parameter `db` is the connection's selected database. */
export class Fence<Text = string> {
  readonly #send: SendRequests<Text>;
  readonly #fenceDb: number;
  readonly #own = `coterie-restore:${randomUUID()}`;
  #isPermitted: boolean | undefined;
  #hasFencedEarlierRuns = false;

  constructor(send: SendRequests<Text>, fenceDb: number) {
    this.#send = send;
    this.#fenceDb = fenceDb;
  }

  /** Whether the user has permission for the keys and commands of the fence. @throws Failure */
  async isPermitted(db: number): Promise<boolean> {
    if (this.#isPermitted === undefined) {
      const replies = await this.#send([...this.#watch(db), ...transaction(...this.#changeOwn(undefined))]);
      this.#isPermitted = !replies.some(reply => reply instanceof Error && reply.message.startsWith('NOPERM'));
    }
    return this.#isPermitted;
  }

  /** Must succeed before each `commit`. @returns the mark of the last batch, null, or an error. @throws Failure */
  async watch(db: number): Promise<Reply<Text>> {
    const requests = this.#watch(db);
    const replies = await this.#send(requests);
    return replies.find(reply => reply instanceof Error) ?? replies[requests.findIndex(([name]) => name === 'GET')]!;
  }

  /** @param commands must end in the database in which they begin. @throws Failure */
  async commit(db: number, commands: readonly Request[], { mark, isBare }: CommitOptions = {}): Promise<Commit<Text>> {
    const changes = [...(this.#hasFencedEarlierRuns ? [] : FENCE_EARLIER_RUNS), ...this.#changeOwn(mark)];
    const ending = isBare ? [] : this.#inFenceDb(db, changes);
    const replies = await this.#send([['MULTI'], ...commands, ...ending, ['EXEC']]);
    const results = replies.at(-1);
    if (Array.isArray(results)) {
      const fenceError = results.slice(commands.length).find(reply => reply instanceof Error);
      this.#hasFencedEarlierRuns ||= !isBare && fenceError === undefined;
      return { kind: 'ran', replies: results.slice(0, commands.length), fenceError };
    }
    const at = replies.findIndex(reply => reply instanceof Error);
    if (at < 0) return { kind: 'aborted' };
    return {
      kind: 'failed',
      error: replies[at] as Error,
      index: at >= 1 && at <= commands.length ? at - 1 : undefined,
    };
  }

  /**
   * Runs a batch that is never retried after an unknown outcome. The connection must have selected the fences' database.
   *
   * @param commands may select other databases.
   * @returns the first error, with the index of its command if it has one. @throws Failure
   */
  async runOnce(commands: readonly Request[]): Promise<{ error: Error; index: number | undefined } | undefined> {
    for (;;) {
      const watched = await this.watch(this.#fenceDb);
      if (watched instanceof Error) return { error: watched, index: undefined };
      const commit = await this.commit(this.#fenceDb, [...commands, ['SELECT', String(this.#fenceDb)]]);
      if (commit.kind === 'failed') return commit;
      if (commit.kind === 'aborted') continue;
      const index = commit.replies.findIndex(reply => reply instanceof Error);
      return index < 0 ? undefined : { error: commit.replies[index] as Error, index };
    }
  }

  #watch(db: number): readonly Request[] {
    const watch = ['WATCH', this.#own, SHARED_FENCE];
    return [['UNWATCH'], ...this.#inFenceDb(db, [watch, ['GET', this.#own]])];
  }

  #changeOwn(mark: string | undefined): readonly Request[] {
    const set = ['SET', this.#own, mark ?? '', 'PX', String(LEFTOVER_MS)];
    return mark === undefined ? [set, ['DEL', this.#own]] : [set];
  }

  #inFenceDb(db: number, requests: readonly Request[]): readonly Request[] {
    return db === this.#fenceDb ? requests : [['SELECT', String(this.#fenceDb)], ...requests, ['SELECT', String(db)]];
  }
}
