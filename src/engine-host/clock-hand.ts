import { type EvictionPolicy, isLfu, isVolatile, usesHits } from '../protocol/redis/eviction-policy.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import { EXACT_HITS } from '../storage/hash-table/hit-counter.ts';
import type { RecordRef, RecordStore } from '../storage/record-store.ts';

/** A store whose records are keys that may be evicted. */
export interface VictimSource {
  readonly store: RecordStore;
  /** Undefined if the record must not be evicted. */
  candidateAt(slot: number, ref: RecordRef): Candidate | undefined;
  /** Whether the slot has too many records that are no keys to pass them all in each lap. */
  isSparse?(slot: number): boolean;
}

export interface Candidate {
  /** Orders the last writes of all sources' keys. */
  readonly stamp: number;
  /** Undefined for a key without an expiry. */
  readonly expiryAtMs: number | undefined;
  /** The estimated memory that evicting it frees. */
  readonly bytes: number;
}

export interface Victim<Source> {
  readonly source: Source;
  readonly slot: number;
  readonly key: Buffer;
  /** As in `Candidate`. */
  readonly bytes: number;
}

/** @param hasMetHits whether the lap has spared a key that had been read. */
export type LapEnd = (hasMetHits: boolean) => void;

/** How much to evict: `neededBytes`, and then up to `wantedBytes` while there are fewer than `maxVictims`. */
export interface Demand {
  readonly neededBytes: number;
  readonly wantedBytes: number;
  readonly maxVictims: number;
  /** If given, the search stops when the hand completes a lap, and does not count as failed. */
  readonly onLapEnd?: LapEnd | undefined;
}

export function isMet({ neededBytes, wantedBytes, maxVictims }: Demand, bytes: number, victims: number): boolean {
  return bytes >= neededBytes && (bytes >= wantedBytes || victims >= maxVictims);
}

const SAMPLE_SIZE = 64;
const RECORDS_PER_SCAN = 16;
/** A search gives up after this many records, plus some for each victim. The next one continues there. */
const BASE_VISITS = 20_000;
const VISITS_PER_VICTIM = 32;
/** The hand leaves a sparse slot after this many records that are no candidates, and continues there in the next lap. */
const MAX_MISSES = 2_000;
/**
 * After this many laps in which all searches gave up, any key is evicted. A lap over the fields of large collections
 * takes several searches, and clients would otherwise renew the hits between them while memory grows.
 */
const MAX_FUTILE_LAPS = 2;
/** Likewise after this many searches in a row that missed `neededBytes`, because writes may be waiting for them. */
const MAX_SHORT_SEARCHES = 16;

/**
 * Chooses the keys to evict, by CLOCK with counters (A. J. Smith, "Sequentiality and prefetching in database systems",
 * 1978). The hand cycles through the keys in slot and hash order, so no queue is needed.
 *
 * | Policy | The hand evicts a key if |
 * | --- | --- |
 * | `*-lfu` | its hit counter is 0, and otherwise decrements it. It spares the most recently written eighth of the keys |
 * | `*-lru` | likewise, but counts at most three hits, so a key that is no longer read is gone within four rounds |
 * | `*-lrm` | it is among the eighth of the keys that were written longest ago |
 * | `*-random` | it reaches it |
 * | `volatile-ttl` | it is among the eighth of the keys that expire first |
 *
 * The eighths are estimated from the last keys that the hand has passed.
 */
export class ClockHand {
  #slot: number;
  #sourceIndex = 0;
  #hash = 0;
  /** The records of the current slot and source that were no candidates. */
  #misses = 0;
  /** By slot: where the hand has left a sparse one. Only the first source has any. */
  readonly #resumeAt = new Map<number, number>();
  #policy: EvictionPolicy = 'noeviction';
  /** Timestamps, or expiry times for `volatile-ttl`. */
  readonly #sample = new Float64Array(SAMPLE_SIZE);
  #sampled = 0;
  /** Keys that rank above it are spared. */
  #threshold = Number.NEGATIVE_INFINITY;
  #futileLaps = 0;
  #shortSearches = 0;
  /** The laps completed since the hand last passed a key that may be evicted. */
  #emptyLaps = 0;
  /** What the current lap has done. One that only passes recently written keys does not count for `onLapEnd`. */
  #lap = { hasMetHits: false, hasEvicted: false };

  /** @param slot where to start. Replicas that evict concurrently should not start together. */
  constructor(slot = 0) {
    this.#slot = slot;
  }

  /** Whether the hand has gone all the way round without passing a key that may be evicted. */
  get isExhausted(): boolean {
    return this.#emptyLaps >= 2;
  }

  /** Returns distinct keys, fewer than demanded if they are hard to find. Changes nothing but hit counters. */
  choose<Source extends VictimSource>(
    sources: readonly Source[],
    policy: EvictionPolicy,
    demand: Demand,
  ): readonly Victim<Source>[] {
    const { neededBytes, wantedBytes, onLapEnd } = demand;
    this.#adopt(policy);
    const onlyExpiring = isVolatile(policy);
    const isSelective = this.#futileLaps < MAX_FUTILE_LAPS && this.#shortSearches < MAX_SHORT_SEARCHES;
    const victims: Victim<Source>[] = [];
    const chosen = sources.map(() => new Set<RecordRef>());
    let [bytes, visits, laps] = [0, 0, 0];
    /** The lap in which the hand last passed a candidate that it had not chosen yet. */
    let fruitfulLap = 0;
    let hasPassedCandidate = false;
    const isDone = (): boolean => isMet(demand, bytes, victims.length);
    const visit = (ref: RecordRef): void => {
      visits++;
      const source = sources[this.#sourceIndex]!;
      const candidate = source.candidateAt(this.#slot, ref);
      if (candidate === undefined) this.#misses++;
      if (candidate === undefined || (onlyExpiring && candidate.expiryAtMs === undefined)) return;
      if (chosen[this.#sourceIndex]!.has(ref)) return;
      fruitfulLap = laps;
      hasPassedCandidate = true;
      if (isSelective && !this.#isVictim(source.store, ref, candidate)) return;
      chosen[this.#sourceIndex]!.add(ref);
      victims.push({ source, slot: this.#slot, key: source.store.records.keyOf(ref), bytes: candidate.bytes });
      bytes += candidate.bytes;
      this.#lap.hasEvicted = true;
    };
    let hasStopped = false;
    while (
      !isDone() &&
      !hasStopped &&
      laps < fruitfulLap + 2 &&
      visits < BASE_VISITS + VISITS_PER_VICTIM * victims.length
    ) {
      const source = sources[this.#sourceIndex];
      if (source !== undefined) {
        // Near the end the hand moves one key at a time, so that it evicts no more than it must.
        const isFarFromDone = bytes > 0 && bytes + (RECORDS_PER_SCAN * bytes) / victims.length < wantedBytes;
        this.#moveTo(source.store.scan(this.#slot, this.#hash, isFarFromDone ? RECORDS_PER_SCAN : 1, visit), source);
      } else if (this.#nextSlot(sources, onlyExpiring)) {
        laps++;
        hasStopped = this.#endLap(onLapEnd);
      }
    }
    this.#emptyLaps = hasPassedCandidate ? 0 : this.#emptyLaps + laps;
    this.#shortSearches = bytes >= neededBytes || hasStopped ? 0 : this.#shortSearches + 1;
    this.#futileLaps = isDone() || hasStopped ? 0 : this.#futileLaps + laps;
    return victims;
  }

  /** @param nextHash -1 at the end of the source's records in this slot. */
  #moveTo(nextHash: number, source: VictimSource): void {
    this.#hash = nextHash;
    if (nextHash >= 0) {
      if (this.#misses < MAX_MISSES || !source.isSparse?.(this.#slot)) return;
      this.#resumeAt.set(this.#slot, nextHash);
    }
    this.#sourceIndex++;
    this.#hash = 0;
    this.#misses = 0;
  }

  /** @returns whether the search stops. */
  #endLap(onLapEnd: LapEnd | undefined): boolean {
    const { hasMetHits, hasEvicted } = this.#lap;
    this.#lap = { hasMetHits: false, hasEvicted: false };
    if (onLapEnd === undefined || !(hasMetHits || hasEvicted)) return false;
    onLapEnd(hasMetHits);
    return true;
  }

  #adopt(policy: EvictionPolicy): void {
    if (policy === this.#policy) return;
    this.#policy = policy;
    this.#sampled = 0;
    this.#threshold = Number.NEGATIVE_INFINITY;
  }

  /** Moves to the next slot that may have a candidate. @returns whether that completes a lap. */
  #nextSlot(sources: readonly VictimSource[], onlyExpiring: boolean): boolean {
    let next = SLOT_COUNT;
    for (const { store } of sources) {
      const slot = (onlyExpiring ? store.accounts.expiringSlots : store.slots).firstFrom(this.#slot + 1);
      if (slot >= 0 && slot < next) next = slot;
    }
    this.#slot = next % SLOT_COUNT;
    this.#sourceIndex = 0;
    this.#hash = this.#resumeAt.get(this.#slot) ?? 0;
    this.#resumeAt.delete(this.#slot);
    return next === SLOT_COUNT;
  }

  #isVictim(store: RecordStore, ref: RecordRef, { stamp, expiryAtMs }: Candidate): boolean {
    const policy = this.#policy;
    if (policy === 'volatile-ttl') return this.#ranksLow(expiryAtMs!, 1 / 8);
    if (policy === 'allkeys-lrm' || policy === 'volatile-lrm') return this.#ranksLow(stamp, 1 / 8);
    if (!usesHits(policy)) return true;
    if (!this.#ranksLow(stamp, 7 / 8)) return false;
    const hits = store.records.hitsOf(ref);
    if (hits > 0) store.records.setHits(ref, (isLfu(policy) ? hits : Math.min(hits, EXACT_HITS)) - 1);
    this.#lap.hasMetHits ||= hits > 0;
    return hits === 0;
  }

  /** Whether the rank is at most this quantile of the last full sample. */
  #ranksLow(rank: number, quantile: number): boolean {
    this.#sample[this.#sampled++] = rank;
    if (this.#sampled === SAMPLE_SIZE) {
      this.#threshold = this.#sample.sort()[quantile * SAMPLE_SIZE - 1]!;
      this.#sampled = 0;
    }
    return rank <= this.#threshold;
  }
}
