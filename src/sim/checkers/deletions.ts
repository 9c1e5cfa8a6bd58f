import type { Report } from '../violation.ts';
import type { Held, SimKey } from './stored-key.ts';

/** The newest version that all replicas of a key have simultaneously held or superseded. */
interface LowerBound {
  /** The lowest timestamp on any replica at that moment. */
  stamp: number;
  /** Whether the version was garbage-collected: later no replica held a record, and no other node held the version. */
  isCollected: boolean;
}

/**
 * Checks that deleted data is not resurrected (invariant 5). Once all replicas of a key have simultaneously held or
 * superseded a version, that version is the key's *lower bound*.
 *
 *     n1 ── v1 ────── T ─────────────┐
 *     n2 ── v1 ──────────── T ───────┤ lower bound: T      collected ── v1 on any of them is a violation
 *     n3 ── v1 ──────────────── T ───┘
 *
 * - If no node holds the bound or anything newer, no replica may hold anything older. Former and future owners of the
 *   slot count too: with W = 1 the new owners may not yet have what all old ones hold.
 * - Once no replica holds a record, none may later hold a value at or below the bound.
 *
 * **No false positives:** except in power cuts, processes are lost one at a time, each after the previous rebuild. So
 * at least one replica keeps what all have held, until it is collected, which happens only when no older version
 * exists. Only the tombstone itself may return, in a duplicated message.
 */
export class Deletions {
  readonly #report: Report;
  readonly #bounds = new Map<string, LowerBound>();
  /** How often a key that was deleted on all replicas was later seen garbage-collected on all of them. */
  collected = 0;

  constructor(report: Report) {
    this.#report = report;
  }

  /** Call this on a power cut, when only data on disk survives. Collected versions had been on all disks. */
  forgetHeld(): void {
    for (const [id, { isCollected }] of this.#bounds) if (!isCollected) this.#bounds.delete(id);
  }

  /**
   * @param held the records of the running replicas.
   * @param replicas the number of replicas if all are running, otherwise undefined.
   * @param newestElsewhere the highest timestamp on other nodes; 0 for none.
   * @param flushedUpTo the timestamp of the last `FLUSHDB`; 0 for none. `Flushes` checks earlier writes.
   */
  inspect(
    key: SimKey,
    held: readonly Held[],
    replicas: number | undefined,
    newestElsewhere = 0,
    flushedUpTo = 0,
  ): void {
    if ((this.#bounds.get(key.id)?.stamp ?? 0) <= flushedUpTo) this.#bounds.delete(key.id);
    const bound = this.#bounds.get(key.id);
    if (bound !== undefined) this.#check(key, bound, held, newestElsewhere);
    if (replicas !== undefined) this.#raise(key, bound, held, replicas, newestElsewhere);
  }

  #check({ db, name }: SimKey, bound: LowerBound, held: readonly Held[], newestElsewhere: number): void {
    const newest = Math.max(newestElsewhere, ...held.map(({ stamp }) => stamp));
    const resurrected = held.find(({ stamp, hasValue }) =>
      bound.isCollected ? hasValue && stamp <= bound.stamp : stamp < bound.stamp && newest < bound.stamp,
    );
    if (resurrected === undefined) return;
    const what = `${resurrected.process.name} holds ${resurrected.hasValue ? 'a value' : 'a tombstone'} of ${name} with timestamp ${resurrected.stamp}, but all replicas have held ${bound.stamp}${bound.isCollected ? ' and collected it' : ''}`;
    this.#report({ kind: 'come-back', what, key: { db, name } });
  }

  /** Called only while all replicas run. */
  #raise(
    { id }: SimKey,
    bound: LowerBound | undefined,
    held: readonly Held[],
    replicas: number,
    newestElsewhere: number,
  ): void {
    // If all new owners restarted empty just after a ring change, the former owners have yet to hand off the key.
    if (held.length === 0 && bound !== undefined && !bound.isCollected && newestElsewhere < bound.stamp) {
      bound.isCollected = true;
      this.collected++;
    }
    if (held.length < replicas) return;
    const stamp = Math.min(...held.map(each => each.stamp));
    if (bound === undefined) this.#bounds.set(id, { stamp, isCollected: false });
    else if (stamp > bound.stamp) {
      bound.stamp = stamp;
      bound.isCollected = false;
    }
  }
}
