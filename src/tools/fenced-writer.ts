/*
 * A batch with an unknown outcome must be sent again, although the first copy may still run. So an import, a restore or a
 * first load (a *run*) writes to a database of a strong keyspace only like this:
 *
 *     WATCH own, shared, GET mark     and wait for the reply: a stalled node would start a pipelined WATCH too late
 *     MULTI, the batch, change own, SET mark, EXEC
 *
 * After an unknown outcome, the mark tells whether the batch has run. If it has not, the batch is sent again. The first
 * copy may still be in flight, but both watch the same version of the own key, so only one of them runs. The checkpoint
 * of `import --follow` is both its own key and its mark.
 *
 * The first batch of a run also changes all shared keys. A first load needs that: it starts over at once after an
 * interruption, while other runs wait for the deadlines of their batches (`WriteDeadlines`).
 *
 * A `WATCH` on a missing key also fails when another key of its slot is deleted or gets a TTL, which a client may do all
 * the time. So after an abort the run watches keys in other slots. Its earlier batches cannot run any more, because they
 * watch the same keys as the aborted one.
 *
 * Invariant: a batch cannot run after a later batch in its database, of its own run or as the first of another.
 *
 * A sharded keyspace refuses all this with `CROSSSLOT`; see `SlotWriter`.
 */

import { randomUUID } from 'node:crypto';
import { RESTORE_PREFIX } from '../protocol/redis/key-limits.ts';
import { firstErrorIn, type Reply, type Request } from './redis-client/resp-client.ts';
import { errorCodeOf } from './redis-client/transient-errors.ts';
import { type SendRequests, transaction } from './restore/restore-step.ts';

/** Each is in another slot. */
const SHARED_FENCES: readonly string[] = Array.from({ length: 8 }, (_, i) => `${RESTORE_PREFIX}fence:${i}`);

/** Changes the shared keys. */
const FENCE_EARLIER_RUNS: readonly Request[] = SHARED_FENCES.flatMap(changing);

/** The TTL of a mark, in case the process is interrupted. */
export const LEFTOVER_MS = 3_600_000;

/** The keys that belong to one run. */
export interface RunKeys {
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
function temporaryKeys(): RunKeys {
  const markKey = uniqueKey();
  let own = { aborts: 0, key: uniqueKey() };
  return {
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

function isDenied(reply: Reply<unknown>): boolean {
  return errorCodeOf(reply) === 'NOPERM';
}

/** Writes the batches of one run to one database of a strong keyspace, which the connection must have selected. */
export class FencedWriter<Text = string> {
  readonly #send: SendRequests<Text>;
  readonly #keys: RunKeys;
  #aborts = 0;
  #isPermitted: boolean | undefined;
  /** Whether this run has changed the shared keys. */
  #hasFenced = false;
  /** The stored mark, while the connection already watches for the next batch. */
  #markAhead: Reply<Text> | undefined;

  constructor(send: SendRequests<Text>, keys = temporaryKeys()) {
    this.#send = send;
    this.#keys = keys;
  }

  /** Whether the user has permission for the keys and commands of the fence. @throws Failure */
  async isPermitted(): Promise<boolean> {
    this.#isPermitted ??= !(await this.#send([...this.#watch(), ...transaction(...this.#changeOwn(undefined))])).some(
      isDenied,
    );
    return this.#isPermitted;
  }

  /** Ends a run whose keyspace has become sharded. @returns the stored mark, null, or an error. @throws Failure */
  async lastMark(): Promise<Reply<Text>> {
    const requests = [['UNWATCH'], ['GET', this.#keys.markKey]];
    return markIn(requests, await this.#send(requests));
  }

  /** The mark expires if this fails. @throws Failure */
  async deleteMark(): Promise<void> {
    await this.#send([['DEL', this.#keys.markKey]]);
  }

  /** Call this when the connection has been replaced: the new one watches nothing. */
  reconnected(): void {
    this.#markAhead = undefined;
  }

  /** Runs a batch atomically. @param commands must end in the database in which they begin. @throws Failure */
  async write(commands: readonly Request[], options: WriteOptions<Text> = {}): Promise<WriteOutcome<Text>> {
    // Clients cause most aborts, so there is nothing to wait for.
    for (const _ of SHARED_FENCES) {
      const watch = this.#watch();
      const mark = this.#markAhead === undefined ? markIn(watch, await this.#send(watch)) : this.#markAhead;
      this.#markAhead = undefined;
      if (mark instanceof Error) return { kind: 'failed', error: mark };
      if (options.hasRun?.(mark)) return { kind: 'ran-before' };
      const outcome = await this.#commit(commands, options);
      if (outcome.kind !== 'aborted') return outcome;
      this.#aborts++;
    }
    return { kind: 'aborted' };
  }

  async #commit(commands: readonly Request[], options: WriteOptions<Text>): Promise<WriteOutcome<Text>> {
    const { mark, isBare, watchesAhead } = options;
    const changes = [...(this.#hasFenced ? [] : FENCE_EARLIER_RUNS), ...this.#changeOwn(mark)];
    const queued = isBare ? commands : [...commands, ...changes];
    const watch = watchesAhead ? this.#watch() : [];
    const all = await this.#send([['MULTI'], ...queued, ['EXEC'], ...watch]);
    const replies = all.slice(0, queued.length + 2);
    const results = replies.at(-1);
    if (!Array.isArray(results)) {
      const at = replies.findIndex(reply => reply instanceof Error);
      return at < 0 ? { kind: 'aborted' } : { kind: 'failed', error: replies[at] as Error, request: queued[at - 1] };
    }
    const fenceReplies = results.slice(commands.length);
    if (!isBare && firstErrorIn(fenceReplies) === undefined) this.#hasFenced = true;
    const ahead = all.slice(replies.length);
    if (watchesAhead && firstErrorIn(ahead) === undefined) this.#markAhead = markIn(watch, ahead);
    return { kind: 'ran', replies: results.slice(0, commands.length), fenceReplies };
  }

  #watch(): readonly Request[] {
    const watch = ['WATCH', this.#keys.ownKey(this.#aborts), sharedFence(this.#aborts)];
    return [['UNWATCH'], watch, ['GET', this.#keys.markKey]];
  }

  #changeOwn(mark: string | undefined): readonly Request[] {
    return this.#keys.change(this.#keys.ownKey(this.#aborts), mark);
  }
}

/** The stored mark in the replies to a watch, null if there is none, or the first error. */
function markIn<Text>(watch: readonly Request[], replies: readonly Reply<Text>[]): Reply<Text> {
  return firstErrorIn(replies) ?? replies[watch.findIndex(([name]) => name === 'GET')]!;
}
