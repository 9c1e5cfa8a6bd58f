import { compareDots, type Dot } from '../../cluster/clocks/vector-clock.ts';
import { NO_RECORD, type RecordStore } from '../../storage/record-store.ts';
import type { ActorTotal } from '../../storage/records/counter-crdt.ts';
import type { StoredRecord } from '../../storage/records/record.ts';

/** An entry is needed only until the `SET` has been acknowledged. */
const MAX_ENTRIES = 4_096;

/**
 * The totals that counters had when a `SET` first reached this replica, by whichever path. An increment travels with
 * the base that it was made on, so none of them was made on top of that `SET`. After the merge, a total no longer shows
 * which part of it came first.
 */
export class EarlierTotals {
  /** By the dot of the `SET`, oldest first. */
  readonly #totals = new Map<string, readonly ActorTotal[]>();

  /** Call this before the store merges a record from a peer. */
  willMerge(store: RecordStore, slot: number, hash: number, key: Uint8Array, incoming: StoredRecord): void {
    const base = incoming.counter === undefined ? incoming.dot : incoming.counter.base;
    if (base === undefined || !store.records.hasCounters) return;
    const ref = store.find(slot, hash, key);
    const held = ref === NO_RECORD ? undefined : store.records.counterOf(ref);
    if (held === undefined) return;
    if (held.base !== undefined && compareDots(store.actors, held.base, base) >= 0) return;
    this.#totals.set(idOf(base), held.totals);
    if (this.#totals.size > MAX_ENTRIES) this.#totals.delete(this.#totals.keys().next().value!);
  }

  /**
   * The totals that precede the `SET` with this dot. Without an entry, as after a restart, only a lower timestamp
   * proves that.
   */
  before(set: Dot, held: readonly ActorTotal[]): readonly ActorTotal[] {
    return this.#totals.get(idOf(set)) ?? held.filter(({ stamp }) => stamp < set.stamp);
  }
}

function idOf({ actor, stamp }: Dot): string {
  return `${actor}:${stamp}`;
}
