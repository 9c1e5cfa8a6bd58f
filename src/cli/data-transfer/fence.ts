/*
 * A write with an unknown outcome may still run at any later time, for example from a node that has stalled, and
 * overwrite what a client has written since. So an import, a restore or a first load (a *run*) writes to a strong keyspace
 * only like this, with its own keys in one database of the keyspace:
 *
 *     WATCH own, shared       and wait for the reply: a stalled node would start a pipelined WATCH too late
 *     MULTI, the batch, SET own, DEL own, EXEC
 *
 * The first batch of a run also changes all shared keys. `import --follow` has its checkpoint as its own key.
 *
 * Users with different permissions may have no first database in common. So the shared keys are used in the same way in
 * the database of each batch, which for `import --follow` is that of the checkpoint.
 *
 * A `WATCH` on a missing key also fails when another key of its slot is deleted or gets a TTL, which a client may do all
 * the time. So after an abort the run watches keys in other slots. Its earlier batches cannot run any more, because they
 * watch the same keys as the aborted one.
 *
 * Invariant: a batch cannot run after a later batch of its run, or after the first batch of a later run. If the two
 * runs differ in `fenceDatabase`, that is the later run's first batch in the same database.
 */

import { randomUUID } from 'node:crypto';
import { RESTORE_PREFIX } from '../../redis/key-name.ts';
import type { ListedKeyspace } from '../keyspace-list.ts';
import type { Reply, Request } from '../resp-client.ts';
import { type SendRequests, transaction } from './restore-step.ts';

/** Each is in another slot. */
export const SHARED_FENCES: readonly string[] = Array.from({ length: 8 }, (_, i) => `${RESTORE_PREFIX}fence:${i}`);

/** Changes the shared keys. */
export const FENCE_EARLIER_RUNS: readonly Request[] = SHARED_FENCES.flatMap(changing);

/** The TTL of a mark, in case the process is interrupted. */
const LEFTOVER_MS = 3_600_000;

export interface CommitOptions {
  /** Stays in a key of the run until the next batch, which shows whether this one has run. */
  readonly mark?: string | undefined;
  /** Changes no key of the fence, and so needs no free memory. It does not count as a later batch in the invariant. */
  readonly isBare?: boolean;
}

export type Commit<Text> =
  /** @param fenceError set if earlier batches may still run: near the memory limit, changing a key may fail. */
  | { readonly kind: 'ran'; readonly replies: readonly Reply<Text>[]; readonly fenceError: Error | undefined }
  /** A watched key has changed, and this copy has not run. */
  | { readonly kind: 'aborted' }
  /** It may still run if the error is `INDETERMINATE`. @param index of the rejected command, if one was. */
  | { readonly kind: 'failed'; readonly error: Error; readonly index: number | undefined };

/** The shared key that a run watches after this many aborted batches. */
export function sharedFence(aborts: number): string {
  return SHARED_FENCES[aborts % SHARED_FENCES.length]!;
}

/** Changes a key without leaving it behind. */
function changing(key: string): readonly Request[] {
  return [
    ['SET', key, ''],
    ['DEL', key],
  ];
}

export function uniqueKey(): string {
  return `${RESTORE_PREFIX}${randomUUID()}`;
}

function inDatabase(db: number, selected: number, requests: readonly Request[]): readonly Request[] {
  return db === selected ? requests : [['SELECT', String(db)], ...requests, ['SELECT', String(selected)]];
}

function isDenied(reply: Reply<unknown>): boolean {
  return reply instanceof Error && reply.message.startsWith('NOPERM');
}

/**
 * The database that holds the fences of a keyspace: its first one that the user may select.
 *
 * @param db a database of the keyspace, which the connection has selected.
 * @throws Failure
 */
export async function fenceDatabase<Text>(
  send: SendRequests<Text>,
  keyspaces: ReadonlyMap<number, ListedKeyspace>,
  db: number,
): Promise<number> {
  const { name } = keyspaces.get(db)!;
  const earlier = [...keyspaces.keys()].filter(each => each < db && keyspaces.get(each)!.name === name);
  if (earlier.length === 0) return db;
  const replies = await send([...earlier, db].map(each => ['SELECT', String(each)]));
  return Math.min(db, ...earlier.filter((_, i) => !isDenied(replies[i]!)));
}

/** Fences the batches of one run in one strong keyspace. A parameter `db` is the connection's selected database. */
export class Fence<Text = string> {
  readonly #send: SendRequests<Text>;
  readonly #fenceDb: number;
  readonly #markKey = uniqueKey();
  #own = uniqueKey();
  #aborts = 0;
  readonly #isPermittedIn = new Map<number, boolean>();
  /** The databases whose shared keys this run has changed. */
  readonly #fenced = new Set<number>();

  constructor(send: SendRequests<Text>, fenceDb: number) {
    this.#send = send;
    this.#fenceDb = fenceDb;
  }

  /** Whether the user has permission for the keys and commands of the fence. @throws Failure */
  async isPermitted(db: number): Promise<boolean> {
    if (!this.#isPermittedIn.has(db)) {
      const replies = await this.#send([...this.#watch(db), ...transaction(...this.#changeOwn(undefined))]);
      this.#isPermittedIn.set(db, !replies.some(isDenied));
    }
    return this.#isPermittedIn.get(db)!;
  }

  /** Must succeed before each `commit`. @returns the mark of the last batch, null, or an error. @throws Failure */
  async watch(db: number): Promise<Reply<Text>> {
    const requests = this.#watch(db);
    const replies = await this.#send(requests);
    return replies.find(reply => reply instanceof Error) ?? replies[requests.findIndex(([name]) => name === 'GET')]!;
  }

  /** @param commands must end in the database in which they begin. @throws Failure */
  async commit(db: number, commands: readonly Request[], { mark, isBare }: CommitOptions = {}): Promise<Commit<Text>> {
    const unfenced = [...new Set([db, this.#fenceDb])].filter(each => !this.#fenced.has(each));
    const changes = [
      ...unfenced.flatMap(each => inDatabase(each, db, FENCE_EARLIER_RUNS)),
      ...inDatabase(this.#fenceDb, db, this.#changeOwn(mark)),
    ];
    const ending = isBare ? [] : changes;
    const replies = await this.#send([['MULTI'], ...commands, ...ending, ['EXEC']]);
    const results = replies.at(-1);
    if (Array.isArray(results)) {
      const fenceError = results.slice(commands.length).find(reply => reply instanceof Error);
      if (!isBare && fenceError === undefined) for (const each of unfenced) this.#fenced.add(each);
      return { kind: 'ran', replies: results.slice(0, commands.length), fenceError };
    }
    const at = replies.findIndex(reply => reply instanceof Error);
    if (at < 0) {
      this.#aborts++;
      this.#own = uniqueKey();
      return { kind: 'aborted' };
    }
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
    const shared = sharedFence(this.#aborts);
    const inFenceDb = inDatabase(this.#fenceDb, db, [
      ['WATCH', this.#own, shared],
      ['GET', this.#markKey],
    ]);
    return [['UNWATCH'], ...(db === this.#fenceDb ? [] : [['WATCH', shared]]), ...inFenceDb];
  }

  #changeOwn(mark: string | undefined): readonly Request[] {
    const key = this.#markKey;
    return [...changing(this.#own), mark === undefined ? ['DEL', key] : ['SET', key, mark, 'PX', String(LEFTOVER_MS)]];
  }
}
