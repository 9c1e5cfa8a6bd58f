/*
 * A write with an unknown outcome may still run at any later time, for example from a node that has stalled, and
 * overwrite what a client has written since. So an import, a restore or a first load (a *run*) writes to a strong
 * keyspace only like this, with its own keys in one database of the keyspace:
 *
 *     WATCH own, shared, GET mark     and wait for the reply: a stalled node would start a pipelined WATCH too late
 *     MULTI, the batch, change own, SET mark, EXEC
 *
 * After an unknown outcome, the mark tells whether the batch has run. If it has not, the batch is sent again. The first
 * copy may still be in flight, but both watch the same version of the own key, so only one of them runs. The checkpoint
 * of `import --follow` is both its own key and its mark.
 *
 * The first batch of a run also changes all shared keys. Users with different permissions may have no first database in
 * common, so the shared keys are used in the same way in the database of each batch.
 *
 * A `WATCH` on a missing key also fails when another key of its slot is deleted or gets a TTL, which a client may do all
 * the time. So after an abort the run watches keys in other slots. Its earlier batches cannot run any more, because they
 * watch the same keys as the aborted one.
 *
 * Invariant: a batch cannot run after a later batch of its run, or after the first batch of a later run. If the two
 * runs differ in `fenceDatabase`, that is the later run's first batch in the same database.
 *
 * A sharded keyspace refuses all this with `CROSSSLOT`; see `SlotWriter`.
 */

import { randomUUID } from 'node:crypto';
import { RESTORE_PREFIX } from '../../protocol/redis/key-limits.ts';
import type { ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { firstErrorIn, type Reply, type Request } from '../redis-client/resp-client.ts';
import { errorCodeOf } from '../redis-client/transient-errors.ts';
import { type SendRequests, transaction } from './restore/restore-step.ts';

/** Each is in another slot. */
const SHARED_FENCES: readonly string[] = Array.from({ length: 8 }, (_, i) => `${RESTORE_PREFIX}fence:${i}`);

/** Changes the shared keys. */
const FENCE_EARLIER_RUNS: readonly Request[] = SHARED_FENCES.flatMap(changing);

/** The TTL of a mark, in case the process is interrupted. */
export const LEFTOVER_MS = 3_600_000;

/** The keys that belong to one run. */
export interface RunKeys {
  /** `fenceDatabase`, or the selected database of every batch. */
  readonly db: number;
  readonly markKey: string | Buffer;
  /** The key that a batch watches, after this many aborted batches. */
  ownKey(aborts: number): string | Buffer;
  /** The end of a batch. It changes the own key, and stores the mark or deletes the last one. */
  change(ownKey: string | Buffer, mark: string | undefined): readonly Request[];
}

export interface WriteOptions<Text> {
  /** Stays in a key of the run until the next batch. */
  readonly mark?: string | undefined;
  /** Gets the stored mark, or null, before each attempt. @returns true if an earlier copy of the batch has run. */
  readonly hasRun?: (storedMark: Reply<Text>) => boolean;
  /** Changes no key of the fence, and so needs no free memory. It does not count as a later batch in the invariant. */
  readonly isBare?: boolean;
  /** The other databases that the run writes to. Their shared keys are changed too. */
  readonly otherDbs?: readonly number[];
  /**
   * Watches for the next batch right after this one, which saves it a round trip. Until then, the connection must keep
   * its database and run no other transaction.
   */
  readonly watchesAhead?: boolean;
}

export type WriteOutcome<Text> =
  /** After an error in `fenceReplies`, earlier batches may still run: near the memory limit, changing a key may fail. */
  | { readonly kind: 'ran'; readonly replies: readonly Reply<Text>[]; readonly fenceReplies: readonly Reply<Text>[] }
  /** As `WriteOptions.hasRun` has reported. */
  | { readonly kind: 'ran-before' }
  /** A watched key has changed in each attempt, and none of them has run. */
  | { readonly kind: 'aborted' }
  /** It may still run if the error is `INDETERMINATE`. @param request the rejected command, if one was. */
  | { readonly kind: 'failed'; readonly error: Error; readonly request?: Request | undefined };

/** The shared key that a run watches after this many aborted batches. */
export function sharedFence(aborts: number): string {
  return SHARED_FENCES[aborts % SHARED_FENCES.length]!;
}

/** Changes a key without leaving it behind. */
export function changing(key: string | Buffer): readonly Request[] {
  return [
    ['SET', key, ''],
    ['DEL', key],
  ];
}

export function uniqueKey(): string {
  return `${RESTORE_PREFIX}${randomUUID()}`;
}

/** The keys of a run that is never resumed. None of them outlasts it. */
function temporaryKeys(db: number): RunKeys {
  const markKey = uniqueKey();
  let own = { aborts: 0, key: uniqueKey() };
  return {
    db,
    markKey,
    ownKey(aborts) {
      if (aborts !== own.aborts) own = { aborts, key: uniqueKey() };
      return own.key;
    },
    change: (ownKey, mark) => [
      ...changing(ownKey),
      mark === undefined ? ['DEL', markKey] : ['SET', markKey, mark, 'PX', String(LEFTOVER_MS)],
    ],
  };
}

function inDatabase(db: number, selected: number, requests: readonly Request[]): readonly Request[] {
  return db === selected ? requests : [['SELECT', String(db)], ...requests, ['SELECT', String(selected)]];
}

function isDenied(reply: Reply<unknown>): boolean {
  return errorCodeOf(reply) === 'NOPERM';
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

/** Writes the batches of one run to one strong keyspace. A parameter `db` is the connection's selected database. */
export class FencedWriter<Text = string> {
  readonly #send: SendRequests<Text>;
  readonly #fenceDb: number;
  readonly #keys: RunKeys;
  #aborts = 0;
  readonly #isPermittedIn = new Map<number, boolean>();
  /** The databases whose shared keys this run has changed. */
  readonly #fenced = new Set<number>();
  /** The stored mark, while the connection already watches for the next batch. */
  #markAhead: Reply<Text> | undefined;

  /** @param fenceDb as `fenceDatabase`. */
  constructor(send: SendRequests<Text>, fenceDb: number, keys = temporaryKeys(fenceDb)) {
    this.#send = send;
    this.#fenceDb = fenceDb;
    this.#keys = keys;
  }

  /** Whether the user has permission for the keys and commands of the fence. @throws Failure */
  async isPermitted(db: number): Promise<boolean> {
    if (!this.#isPermittedIn.has(db)) {
      const replies = await this.#send([...this.#watch(db), ...transaction(...this.#changeOwn(undefined))]);
      this.#isPermittedIn.set(db, !replies.some(isDenied));
    }
    return this.#isPermittedIn.get(db)!;
  }

  /** Ends a run whose keyspace has become sharded. @returns the stored mark, null, or an error. @throws Failure */
  async lastMark(db: number): Promise<Reply<Text>> {
    const requests = [['UNWATCH'], ...inDatabase(this.#keys.db, db, [['GET', this.#keys.markKey]])];
    return markIn(requests, await this.#send(requests));
  }

  /** The mark expires if this fails. @throws Failure */
  async deleteMark(db: number): Promise<void> {
    await this.#send(inDatabase(this.#keys.db, db, [['DEL', this.#keys.markKey]]));
  }

  /** Call this when the connection has been replaced: the new one watches nothing. */
  reconnected(): void {
    this.#markAhead = undefined;
  }

  /** Runs a batch atomically. @param commands must end in the database in which they begin. @throws Failure */
  async write(db: number, commands: readonly Request[], options: WriteOptions<Text> = {}): Promise<WriteOutcome<Text>> {
    // Clients cause most aborts, so there is nothing to wait for.
    for (const _ of SHARED_FENCES) {
      const watch = this.#watch(db);
      const mark = this.#markAhead === undefined ? markIn(watch, await this.#send(watch)) : this.#markAhead;
      this.#markAhead = undefined;
      if (mark instanceof Error) return { kind: 'failed', error: mark };
      if (options.hasRun?.(mark)) return { kind: 'ran-before' };
      const outcome = await this.#commit(db, commands, options);
      if (outcome.kind !== 'aborted') return outcome;
      this.#aborts++;
    }
    return { kind: 'aborted' };
  }

  async #commit(db: number, commands: readonly Request[], options: WriteOptions<Text>): Promise<WriteOutcome<Text>> {
    const { mark, isBare, otherDbs = [], watchesAhead } = options;
    const unfenced = [...new Set([db, this.#fenceDb, ...otherDbs])].filter(each => !this.#fenced.has(each));
    const changes = [
      ...unfenced.flatMap(each => inDatabase(each, db, FENCE_EARLIER_RUNS)),
      ...inDatabase(this.#keys.db, db, this.#changeOwn(mark)),
    ];
    const queued = isBare ? commands : [...commands, ...changes];
    const watch = watchesAhead ? this.#watch(db) : [];
    const all = await this.#send([['MULTI'], ...queued, ['EXEC'], ...watch]);
    const replies = all.slice(0, queued.length + 2);
    const results = replies.at(-1);
    if (!Array.isArray(results)) {
      const at = replies.findIndex(reply => reply instanceof Error);
      return at < 0 ? { kind: 'aborted' } : { kind: 'failed', error: replies[at] as Error, request: queued[at - 1] };
    }
    const fenceReplies = results.slice(commands.length);
    if (!isBare && firstErrorIn(fenceReplies) === undefined) for (const each of unfenced) this.#fenced.add(each);
    const ahead = all.slice(replies.length);
    if (watchesAhead && firstErrorIn(ahead) === undefined) this.#markAhead = markIn(watch, ahead);
    return { kind: 'ran', replies: results.slice(0, commands.length), fenceReplies };
  }

  #watch(db: number): readonly Request[] {
    const { markKey, db: ownDb } = this.#keys;
    const shared = sharedFence(this.#aborts);
    const withOwn = [
      ['WATCH', this.#keys.ownKey(this.#aborts), shared],
      ['GET', markKey],
    ];
    const watchIn = (each: number) => inDatabase(each, db, each === ownDb ? withOwn : [['WATCH', shared]]);
    return [['UNWATCH'], ...[...new Set([db, this.#fenceDb])].flatMap(watchIn)];
  }

  #changeOwn(mark: string | undefined): readonly Request[] {
    return this.#keys.change(this.#keys.ownKey(this.#aborts), mark);
  }
}

/** The stored mark in the replies to a watch, null if there is none, or the first error. */
function markIn<Text>(watch: readonly Request[], replies: readonly Reply<Text>[]): Reply<Text> {
  return firstErrorIn(replies) ?? replies[watch.findIndex(([name]) => name === 'GET')]!;
}
