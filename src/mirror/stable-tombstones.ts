import { NO_STAMP, type Stamp, stampAt } from '../cluster/clocks/hybrid-clock.ts';
import { takesDeletion } from '../engine-host/space-waits.ts';
import { isFieldKey } from '../lib/field-key.ts';
import type { Clock } from '../lib/ports/clock.ts';
import { PER_SLICE, PER_TASK } from '../lib/time-slices.ts';
import type { RecordRef } from '../storage/record-store.ts';
import { TombstoneCursor } from '../storage/tombstone-cursor.ts';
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
  readonly #cursor: TombstoneCursor;
  #nextPassMs = 0;
  /** The stable timestamp at the start of the last pass. */
  #passedUpTo: Stamp = NO_STAMP;
  #isInPass = false;
  /** The number of tombstones after the last tick. */
  #tombstones = 0;

  constructor(keyspace: MirrorKeyspace, stability: Stability, clock: Clock) {
    this.#keyspace = keyspace;
    this.#stability = stability;
    this.#clock = clock;
    this.#cursor = new TombstoneCursor(keyspace.store);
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
    const { store, durability, collections } = this.#keyspace;
    const nowMs = this.#clock.monotonicMs();
    if (!this.#isInPass) {
      const isDue = stableUpTo > this.#passedUpTo || nowMs >= this.#nextPassMs;
      if (store.accounts.tombstoneCount === 0 || stableUpTo === NO_STAMP || !isDue) return;
      this.#passedUpTo = stableUpTo;
      this.#nextPassMs = nowMs + INTERVAL_MS;
      this.#isInPass = true;
    }
    // Each removal needs a disk write.
    if (durability.refusal !== undefined || !takesDeletion(durability.space)) return;
    const wallMs = this.#clock.wallMs();
    for (let left = budget, fields = 0; left > 0 && fields < MAX_FIELDS_PER_TICK;) {
      const found = this.#cursor.step(Math.min(left, PER_TASK.lookups), ref => this.#isStable(ref, wallMs, stableUpTo));
      this.#isInPass = found !== undefined;
      if (found === undefined) return;
      const { slot, keys, examined } = found;
      for (const key of keys) if (!collections.hidesFields(slot, key)) store.remove(slot, store.hashOf(key), key);
      fields += keys.filter(isFieldKey).length;
      left -= 1 + examined;
    }
  }

  /** If the tombstone is not stable yet, surveys continue until it is. */
  #isStable(ref: RecordRef, wallMs: number, stableUpTo: Stamp): boolean {
    const { records } = this.#keyspace.store;
    if (records.isPrematurelyExpired(ref, wallMs)) return false;
    const endStamp = Math.max(records.newestStampOf(ref), stampAt(records.expiryAtMs(ref)));
    if (endStamp > stableUpTo) this.#stability.reach(endStamp);
    return endStamp <= stableUpTo;
  }
}
