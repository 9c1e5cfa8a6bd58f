import type { Report, ViolationKind } from '../violation.ts';
import type { OperationObserver } from '../workloads/history.ts';
import { ANY_VALUE, mayRemove, type Operation, writesValues } from '../workloads/operation.ts';
import type { SimKey } from './stored-key.ts';

/** The state of one key. Orders are positions in the history's sequence of invocations and completions. */
interface KeyState {
  /** All writes, by value. */
  readonly writes: Map<string, Operation>;
  /**
   * The latest start of an overwrite that was acknowledged or, with blocking read repair, read; 0 for none. Writes that
   * completed before it are superseded.
   */
  lowerBound: number;
  lowerBoundBy: Operation | undefined;
  /** Operations that can explain nil: how many may still take effect, and the latest completion of the others. */
  openRemovals: number;
  removedUntil: number;
  /** Likewise for those that set an expiry. */
  openExpiries: number;
  expiredUntil: number;
  /** The number of indeterminate writes, and the latest completion of an applied write. */
  openWrites: number;
  writtenUntil: number;
}

/**
 * Checks the real-time order of quorum operations (invariant 4). An acknowledged write supersedes every write
 * acknowledged before it started, regardless of clocks. A quorum read that starts afterwards returns it or something
 * newer.
 *
 *     w1 ├────ack┤                          a read begun here must not return w1,
 *                   w2 ├────ack┤            for w1 ended before w2 began and w2 ended before the read began
 *                                 read ├──
 *
 * So each read records its *lower bound* when it starts: the latest start of any overwrite acknowledged by then. A
 * value is stale if its write completed before the lower bound.
 *
 * **No false positives:** W = R = 2 of N = 3, and a crashed replica is rebuilt before the next crash. Two complete
 * replicas acknowledge w1, and two acknowledge w2, so some replica P acknowledges both, or was rebuilt from one that
 * acknowledged w1. P responds `behind` to a timestamp below its own, and an acknowledged write is never timestamped
 * again, so w2 is acknowledged with a timestamp above all of w1's. One of the two complete replicas that serve a read
 * has w2 or something newer, and the read returns the newest version.
 *
 * Uncertainty counts in favour of the code under test. An unacknowledged write never completes, so reads may return it
 * forever, and it never raises a lower bound. The check uses only client-side start and completion order.
 *
 * **A `DEL` that returns 0** is also a read of nil. It raises the lower bound like one that returns 1: either it wrote
 * a tombstone, or every replica had nothing. But a value that has expired by one clock may still exist by another, so
 * the bound stays if an expiry explains the 0.
 *
 * **Blocking read repair** guarantees more: before a read replies, R replicas hold its result, acknowledged or not. So
 * no later read returns anything older, and the value raises the lower bound to the start of its write: everything
 * acknowledged before then was on one of the responding replicas and lost to this value, which any R replicas now
 * include.
 *
 * **A `FLUSHDB`** is a `DEL` of every key, and **a scan** is an existence check of every key. A key that exists during
 * the whole scan must be found, and one that was deleted before must not.
 *
 * **Nil** is explained by a `DEL`, by a non-stale value with an expiry, or by an `EXPIRE` that may have found such a
 * value. Each explains nil immediately, regardless of clocks. A completed `EXPIRE` may still apply to an indeterminate
 * write, so if there is one when it completes, it explains nil forever.
 */
export class QuorumOrder implements OperationObserver {
  readonly #strict: ReadonlySet<number>;
  readonly #repairing: ReadonlySet<number>;
  readonly #report: Report;
  readonly #evicts: boolean;
  readonly #keys = new Map<string, KeyState>();
  /** The lower bounds of pending reads, one for each key, by the `startOrder` of the read. */
  readonly #lowerBounds = new Map<number, readonly number[]>();
  /** Writes of other regions. */
  readonly #remote = new WeakSet<Operation>();
  /** The number of values and nils checked against a lower bound. */
  checked = 0;

  /**
   * @param strict the keyspaces with overlapping quorums. In others the lower bound stays 0, and any value that was
   * written is accepted.
   * @param repairing those with blocking read repair.
   * @param evicts whether eviction explains any nil.
   */
  constructor(strict: ReadonlySet<number>, repairing: ReadonlySet<number>, report: Report, evicts = false) {
    this.#evicts = evicts;
    this.#strict = strict;
    this.#repairing = repairing;
    this.#report = report;
  }

  began(operation: Operation): void {
    const lowerBounds: number[] = [];
    for (const [i, { id }] of operation.keys.entries()) {
      const state = this.#stateOf(id);
      lowerBounds.push(state.lowerBound);
      if (writesValues(operation)) {
        state.writes.set(operation.values[i]!, operation);
        state.openWrites++;
      }
      if (mayRemove(operation)) state.openRemovals++;
      if (mayExpire(operation)) state.openExpiries++;
    }
    if (revealsContent(operation) && !this.#remote.has(operation))
      this.#lowerBounds.set(operation.startOrder, lowerBounds);
  }

  /** A write whose quorum need not overlap with the others. It explains what reads find, but supersedes nothing. */
  beganElsewhere(operation: Operation): void {
    this.#remote.add(operation);
    this.began(operation);
  }

  ended(operation: Operation): void {
    const { db, keys, startOrder, outcome } = operation;
    const lowerBounds = this.#lowerBounds.get(startOrder);
    if (lowerBounds !== undefined) this.#lowerBounds.delete(startOrder);
    if (outcome !== 'ok') return;
    const isRepairing = this.#repairing.has(db);
    for (const [i, key] of keys.entries()) {
      const state = this.#stateOf(key.id);
      if (lowerBounds !== undefined) this.#checkReply(operation, key, state, lowerBounds[i]!, i);
      if (isRepairing) this.#raiseToFound(state, operation.found[i]);
      this.#recordEffect(operation, state);
    }
  }

  /** Checks the converged value like a read that starts now. */
  checkFinal(key: SimKey, held: string | undefined): void {
    const state = this.#stateOf(key.id);
    this.#check(key, state, state.lowerBound, held, undefined);
  }

  #stateOf(id: string): KeyState {
    return this.#keys.getOrInsertComputed(id, () => ({
      writes: new Map(),
      lowerBound: 0,
      lowerBoundBy: undefined,
      openRemovals: 0,
      removedUntil: 0,
      openExpiries: 0,
      expiredUntil: 0,
      openWrites: 0,
      writtenUntil: 0,
    }));
  }

  #checkReply(operation: Operation, key: SimKey, state: KeyState, lowerBound: number, i: number): void {
    const { command, applied } = operation;
    if (command === 'del' ? applied : command === 'nx' && !applied) return;
    this.#check(key, state, lowerBound, operation.found[i], operation);
  }

  /** @param by the operation that saw `found`; undefined for the converged value. */
  #check(key: SimKey, state: KeyState, lowerBound: number, found: string | undefined, by: Operation | undefined): void {
    this.checked++;
    if (found === undefined) {
      // A DEL in flight can explain nil, but not its own reply.
      const own = by?.command === 'del' ? 1 : 0;
      if (this.#evicts || lowerBound === 0 || state.openRemovals > own || state.removedUntil >= lowerBound) return;
      const what = `${readerOf(by)} nothing at ${key.name}, but ${describe(state.lowerBoundBy)} was acknowledged or found before`;
      return this.#fail('stale-read', key, what);
    }
    if (found === ANY_VALUE) {
      if (state.openWrites > 0 || state.writtenUntil >= lowerBound) return;
      const what = `${readerOf(by)} ${key.name}, but ${describe(state.lowerBoundBy)} had deleted it, and no client has written it since`;
      return this.#fail('stale-read', key, what);
    }
    const write = state.writes.get(found);
    if (write === undefined || isRefused(write)) {
      return this.#fail(
        'invented-value',
        key,
        `${readerOf(by)} ${found} at ${key.name}: no client wrote that value there`,
      );
    }
    if (write.endOrder >= lowerBound) return;
    const what = `${readerOf(by)} ${found} at ${key.name}, but ${describe(state.lowerBoundBy)} began after that was acknowledged, and was acknowledged or found before the read began`;
    this.#fail('stale-read', key, what);
  }

  #fail(kind: ViolationKind, { db, name }: SimKey, what: string): void {
    this.#report({ kind, what, key: { db, name } });
  }

  /** With blocking read repair, a value that was read stays, even if its write failed. */
  #raiseToFound(state: KeyState, found: string | undefined): void {
    const write = found === undefined ? undefined : state.writes.get(found);
    if (write === undefined || write.startOrder <= state.lowerBound || this.#remote.has(write)) return;
    state.lowerBound = write.startOrder;
    state.lowerBoundBy = write;
  }

  /** Records that the operation took effect between its start and now. */
  #recordEffect(operation: Operation, state: KeyState): void {
    const { command, applied, startOrder, endOrder } = operation;
    if (writesValues(operation)) {
      state.openWrites--;
      if (applied) state.writtenUntil = endOrder;
    }
    if (mayRemove(operation)) {
      const lingers = command === 'pexpire' && state.openWrites > 0;
      if (!lingers) state.openRemovals--;
      state.removedUntil = Math.max(state.removedUntil, endOrder);
      if (mayExpire(operation)) {
        if (!lingers) state.openExpiries--;
        state.expiredUntil = endOrder;
      }
    }
    const deletes = command === 'flushdb' || (command === 'del' && (applied || !mayHaveExpired(state)));
    const overwrites = deletes || (writesValues(operation) && applied);
    const isOrdered = this.#strict.has(operation.db) && !this.#remote.has(operation);
    if (!overwrites || startOrder <= state.lowerBound || !isOrdered) return;
    state.lowerBound = startOrder;
    state.lowerBoundBy = operation;
  }
}

/** Whether the reply reveals what the operation found. */
function revealsContent({ command }: Operation): boolean {
  return ['get', 'mget', 'scan', 'nx', 'del'].includes(command);
}

/** Whether the reply says that nothing was written. */
function isRefused({ outcome, applied }: Operation): boolean {
  return outcome === 'ok' && !applied;
}

function mayExpire({ command }: Operation): boolean {
  return command === 'px' || command === 'pexpire';
}

/** Whether an expiry explains nil. */
function mayHaveExpired({ openExpiries, expiredUntil, lowerBound }: KeyState): boolean {
  return openExpiries > 0 || (expiredUntil > 0 && expiredUntil >= lowerBound);
}

function readerOf(by: Operation | undefined): string {
  if (by === undefined) return 'in the end the replicas hold';
  return by.command === 'nx' ? 'a SET NX was applied, so it found' : `a ${by.command.toUpperCase()} found`;
}

function describe(operation: Operation | undefined): string {
  if (operation === undefined) return 'nothing';
  const { command, client, startMs, endMs } = operation;
  return `the ${command} of client ${client} at ${startMs.toFixed(1)}–${endMs.toFixed(1)} ms`;
}
