import { NO_STAMP, type Stamp, stampAt } from '../cluster/clocks/hybrid-clock.ts';
import { takesDeletion } from '../engine-host/space-waits.ts';
import { isFieldKey } from '../lib/field-key.ts';
import type { Clock } from '../lib/ports/clock.ts';
import { PER_SLICE, PER_TASK } from '../lib/time-slices.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { Stability } from './stability.ts';

/**
 * A pass starts whenever the stable timestamp advances, so that all members collect tombstones at about the same time.
 * Otherwise passes start at this interval, for expired values.
 */
const INTERVAL_MS = 5_000;
/** While a cache needs the memory. */
const URGENT_RECORDS_PER_TICK = 8 * PER_TASK.lookups;
/** A tick examines more records while tombstones are being created, so that no rate of writes outruns it. */
const RECORDS_PER_NEW_TOMBSTONE = 4;
const MAX_RECORDS_PER_TICK = 32 * PER_TASK.lookups;
/** Removing a field also updates its collection's stats, and takes longer. No node deletes this many in a tick. */
const MAX_FIELDS_PER_TICK = PER_SLICE.records;

/**
 * Garbage-collects tombstones that all members have. A record from before the deletion is still ignored afterwards,
 * because the summary vector includes it.
 *
 * An expired value stays until the time of its expiry is stable too. Another member may have extended it just before,
 * and the increments that only this one has must then count.
 */
export class StableTombstones {
  readonly #keyspace: MirrorKeyspace;
  readonly #stability: Stability;
  readonly #clock: Clock;
  #nextPassMs = 0;
  /** The stable timestamp at the start of the last pass. */
  #passedUpTo: Stamp = NO_STAMP;
  /** The cursor; slot −1 between passes. */
  #slot = -1;
  #hash = 0;
  /** The number of tombstones after the last tick. */
  #tombstones = 0;
  /** The fields that this tick has removed. */
  #fields = 0;

  constructor(keyspace: MirrorKeyspace, stability: Stability, clock: Clock) {
    this.#keyspace = keyspace;
    this.#stability = stability;
    this.#clock = clock;
  }

  /** @param stableUpTo `Gossip.collectableUpTo`. */
  tick(stableUpTo: Stamp): void {
    const { store, evictor } = this.#keyspace;
    const least = evictor.needsCollection ? URGENT_RECORDS_PER_TICK : PER_TASK.lookups;
    const created = Math.max(0, store.accounts.tombstoneCount - this.#tombstones);
    this.#collect(Math.min(least + created * RECORDS_PER_NEW_TOMBSTONE, MAX_RECORDS_PER_TICK), stableUpTo);
    this.#tombstones = store.accounts.tombstoneCount;
  }

  #collect(budget: number, stableUpTo: Stamp): void {
    const { store, durability } = this.#keyspace;
    const nowMs = this.#clock.monotonicMs();
    if (this.#slot < 0) {
      const isDue = stableUpTo > this.#passedUpTo || nowMs >= this.#nextPassMs;
      if (store.accounts.tombstoneCount === 0 || stableUpTo === NO_STAMP || !isDue) return;
      this.#passedUpTo = stableUpTo;
      this.#nextPassMs = nowMs + INTERVAL_MS;
      this.#slot = store.accounts.tombstoneSlots.firstFrom(0);
      this.#hash = 0;
    }
    // Each removal needs a disk write.
    if (durability.refusal !== undefined || !takesDeletion(durability.space)) return;
    this.#fields = 0;
    for (let left = budget; left > 0 && this.#slot >= 0 && this.#fields < MAX_FIELDS_PER_TICK;)
      left -= this.#removeSome(Math.min(left, PER_TASK.lookups), stableUpTo);
  }

  /** @returns the number of records examined, at least 1. */
  #removeSome(limit: number, stableUpTo: Stamp): number {
    const { store, collections } = this.#keyspace;
    const wallMs = this.#clock.wallMs();
    const stable: { readonly hash: number; readonly key: Buffer }[] = [];
    let visited = 1;
    const next = store.scan(this.#slot, this.#hash, limit, (ref, hash) => {
      visited++;
      if (!store.records.isTombstone(ref) || store.records.isPrematurelyExpired(ref, wallMs)) return;
      const endStamp = Math.max(store.records.newestStampOf(ref), stampAt(store.records.expiryAtMs(ref)));
      if (endStamp <= stableUpTo) stable.push({ hash, key: store.records.keyOf(ref) });
      else this.#stability.reach(endStamp);
    });
    for (const { hash, key } of stable)
      if (!collections.hidesFields(this.#slot, key)) store.remove(this.#slot, hash, key);
    this.#fields += stable.filter(({ key }) => isFieldKey(key)).length;
    this.#hash = Math.max(0, next);
    if (next < 0) this.#slot = store.accounts.tombstoneSlots.firstFrom(this.#slot + 1);
    return visited;
  }
}
