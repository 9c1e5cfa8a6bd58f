import type { Report } from '../violation.ts';
import type { OperationObserver } from '../workloads/history.ts';
import { mayRemove, type Operation, valueIdOf, writesValues } from '../workloads/operation.ts';
import type { SimProcess } from '../world/sim-process.ts';
import { type Content, contentOf, type Held, heldByReplicas, type SimKey } from './stored-key.ts';
import { storedKeyspace } from './stored-keyspace.ts';

/** The latest acknowledged write that an owner still holds or has superseded. */
interface Expected {
  readonly value: string;
  readonly stamp: number;
}

/** Where a replica holds a write when it acknowledges it. */
export type AckDurability = 'in memory' | 'durable';

interface KeyState {
  readonly key: SimKey;
  expected: Expected | undefined;
  /** Whether any operation so far may have deleted the key. */
  mayBeGone: boolean;
}

/**
 * Checks that, without overlapping quorums, an acknowledged write survives unless it is superseded or all nodes that
 * held it are lost (invariant 4 with W = 1). At the end of a round the replicas must hold it or something newer.
 *
 *     n1 ── w, stamp 7, acknowledged ──── lost                       in the end the replicas
 *     n2 ─────────────────────── w ───────────────────────────────   hold a value stamped 7 or
 *     n3 ── an earlier value, or nothing ──────────────────────────  later, for n2 has not been lost
 *
 * A write's timestamp is read from the stores when its reply arrives. Whenever a node is lost, the checker looks for
 * the write, or something newer, on the remaining owners. If none has it, the write may be lost, even if there are
 * hints for it. Non-owners do not count: one may already have handed the write off to a single owner, and be about to
 * drop it.
 *
 * Where acknowledged data is durable, a crash loses nothing. If a disk loses data, any earlier write may be lost.
 *
 * **No false positives:** a store replaces a version only with a newer one. An owner, including one that leaves, hands
 * its data off before dropping it, to a node that is checked at the next loss. Tombstones and expired values may be
 * collected, so nil is accepted for a key after any request to delete or expire it.
 */
export class LostWrites implements OperationObserver {
  readonly #dbs: ReadonlyMap<number, AckDurability>;
  readonly #processes: () => readonly SimProcess[];
  readonly #report: Report;
  /** Whether any key may be gone. An older value is still a violation. */
  readonly #evicts: boolean;
  readonly #states = new Map<string, KeyState>();
  /** The number of acknowledged writes verified at the ends of rounds. */
  checked = 0;

  /** @param dbs the keyspaces without overlapping quorums. @param processes returns the running processes. */
  constructor(
    dbs: ReadonlyMap<number, AckDurability>,
    processes: () => readonly SimProcess[],
    report: Report,
    evicts = false,
  ) {
    this.#evicts = evicts;
    this.#dbs = dbs;
    this.#processes = processes;
    this.#report = report;
  }

  began(operation: Operation): void {
    const { db, keys } = operation;
    if (!mayRemove(operation) || !this.#dbs.has(db)) return;
    for (const key of keys) this.#stateOf(key).mayBeGone = true;
  }

  ended(operation: Operation): void {
    const { db, keys, values, outcome, applied } = operation;
    if (outcome !== 'ok' || !applied || !writesValues(operation) || !this.#dbs.has(db)) return;
    for (const [i, key] of keys.entries()) this.#acknowledged(key, values[i]!);
  }

  /** Call this when a process has crashed and lost its memory. @param diskLost whether its disk lost data too. */
  lost(diskLost: boolean): void {
    for (const state of this.#states.values()) {
      const { key, expected } = state;
      if (expected === undefined) continue;
      if (this.#dbs.get(key.db) === 'durable') {
        if (diskLost) state.expected = undefined;
        continue;
      }
      if (!this.#heldByOwners(key).some(({ stamp }) => stamp >= expected.stamp)) state.expected = undefined;
    }
  }

  /** @param held the final content on all replicas; undefined for nil. */
  checkFinal({ db, name, id }: SimKey, held: Content | undefined): void {
    const { expected, mayBeGone = false } = this.#states.get(id) ?? {};
    if (expected === undefined) return;
    this.checked++;
    if (held === undefined ? mayBeGone : stampOf(held) >= expected.stamp) return;
    const found = held === undefined ? 'nothing' : `${valueIdOf(held.value!)} (${held.dot})`;
    const what = `in the end the replicas hold ${found} at ${name}, but ${expected.value} (@${expected.stamp}) was acknowledged, and a node that held it or something newer survived`;
    this.#report({ kind: 'lost-write', what, key: { db, name } });
  }

  #acknowledged(key: SimKey, value: string): void {
    const state = this.#stateOf(key);
    for (const { process, stamp, hasValue } of this.#heldByOwners(key)) {
      if (!hasValue || (state.expected !== undefined && stamp <= state.expected.stamp)) continue;
      const content = contentOf(process, storedKeyspace(process.node, key.db)!, key)!;
      if (valueIdOf(content.value!) === value) state.expected = { value, stamp };
    }
  }

  #heldByOwners(key: SimKey): readonly Held[] {
    return heldByReplicas(this.#processes(), key).held.filter(({ process }) => !process.node.member.hasLeft);
  }

  #stateOf(key: SimKey): KeyState {
    return this.#states.getOrInsertComputed(key.id, () => ({ key, expected: undefined, mayBeGone: this.#evicts }));
  }
}

function stampOf({ dot }: Content): number {
  return Number(dot.slice(dot.lastIndexOf('@') + 1));
}
