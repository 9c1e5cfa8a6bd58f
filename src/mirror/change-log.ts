import type { ActorIndex } from '../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../cluster/clocks/vector-clock.ts';
import { assert } from '../lib/assert.ts';
import { bisect } from '../lib/bisect.ts';
import { totalLength } from '../lib/sum.ts';
import { Reservation, type WorkingMemory } from '../lib/working-memory.ts';
import { SlotSet } from '../protocol/redis/slot-set.ts';
import { type ScanPosition, slotAt } from '../storage/operations/key-page.ts';
import type { Counter } from '../storage/records/counter-crdt.ts';
import { dotsOf, type StoredRecord } from '../storage/records/record.ts';
import type { SummaryVector } from './summary-vector.ts';

/** Stands for the actors that have no entry in a summary vector: its `base` covers their writes. */
const ANY_ACTOR: ActorIndex = -1;

/** Whether a write has reset increments of the counter. Its record may not name that write. */
export function hasResets(counter: Counter | undefined): boolean {
  return counter?.totals.some(({ replacedStamp }) => replacedStamp !== NO_STAMP) === true;
}

/**
 * The dots under which to list a received record, so that every node that lacks the change lacks one of them. A reset
 * may be any write of the delta.
 *
 * @param received the writes that the delta has brought.
 */
export function dotsToList(record: StoredRecord, received: SummaryVector): readonly Dot[] {
  if (record.counter === undefined) return [record.expiry?.dot ?? record.dot];
  if (!hasResets(record.counter)) return dotsOf(record);
  const latest = [...received.entries].map(([actor, stamp]) => ({ actor, stamp }));
  return [...dotsOf(record), ...latest, { actor: ANY_ACTOR, stamp: received.base }];
}

const MAX_WRITES = 2_000_000;
/** The writes take at most this share of the working memory. */
const MAX_MEMORY_SHARE = 1 / 8;
const GROWTH = 1.5;
const WRITE_BYTES = 2 * Float64Array.BYTES_PER_ELEMENT;

/**
 * An index of a keyspace's recent writes, by actor and in timestamp order. It finds what another node lacks without
 * scanning all keys. A write stays listed after it is overwritten.
 */
export class ChangeLog {
  readonly #byActor = new Map<ActorIndex, ActorLog>();
  readonly #memory: WorkingMemory;
  readonly #reservation: Reservation;
  #size = 0;
  /** Every write with a higher timestamp is listed. */
  #floor: Stamp = NO_STAMP;

  constructor(memory: WorkingMemory) {
    this.#memory = memory;
    this.#reservation = new Reservation(memory, 'external');
  }

  #maxWrites(): number {
    return Math.min(MAX_WRITES, (MAX_MEMORY_SHARE * this.#memory.limits.totalBytes) / WRITE_BYTES);
  }

  get size(): number {
    return this.#size;
  }

  /** An actor's timestamps must ascend. Writes up to `#floor` are ignored. */
  add(actor: ActorIndex, stamp: Stamp, position: ScanPosition): void {
    if (stamp <= this.#floor) return;
    let log = this.#byActor.get(actor);
    if (log === undefined) {
      log = new ActorLog(this.#reservation);
      this.#byActor.set(actor, log);
    }
    log.add(stamp, position);
    if (++this.#size > this.#maxWrites()) this.#discardOlderHalf();
  }

  /** Discards the writes up to this timestamp. */
  discard(upTo: Stamp): void {
    if (upTo <= this.#floor) return;
    this.#floor = upTo;
    for (const [actor, log] of this.#byActor) {
      this.#size -= log.discard(upTo);
      if (log.stamps.length === 0) this.#byActor.delete(actor);
    }
    assert(
      (this.#size === 0) === (this.#reservation.bytes === 0),
      'Cannot trim the change log: its size is miscounted',
    );
  }

  /**
   * Whether the log lists all writes that are in `has` but not in `known`. Otherwise the caller must scan all keys.
   */
  coversDelta(has: SummaryVector, known: SummaryVector): boolean {
    const isListed = (from: Stamp, to: Stamp): boolean => from >= Math.min(to, this.#floor);
    if (!isListed(known.base, has.base)) return false;
    for (const [actor, stamp] of has.entries) if (!isListed(known.upTo(actor), stamp)) return false;
    return true;
  }

  /** The distinct positions in [`from`, `to`) that have listed writes which `known` does not include, ascending. */
  positionsMissingIn(known: SummaryVector, from: ScanPosition, to: ScanPosition): Float64Array {
    const lists = this.#missingIn(known);
    const found = new Float64Array(totalLength(lists));
    let count = 0;
    for (const list of lists)
      for (const position of list) if (position >= from && position < to) found[count++] = position;
    const sorted = found.subarray(0, count).sort();
    let distinct = 0;
    for (const position of sorted)
      if (distinct === 0 || position !== sorted[distinct - 1]) sorted[distinct++] = position;
    return sorted.subarray(0, distinct);
  }

  slotsMissingIn(known: SummaryVector): SlotSet {
    const slots = new SlotSet();
    for (const list of this.#missingIn(known)) for (const position of list) slots.add(slotAt(position));
    return slots;
  }

  #missingIn(known: SummaryVector): readonly Float64Array[] {
    return Array.from(this.#byActor, ([actor, log]) => log.above(known.upTo(actor)));
  }

  /** Repeatedly halves the log's time span, until at most half of the writes remain. */
  #discardOlderHalf(): void {
    let latest = this.#floor;
    let earliest = Number.POSITIVE_INFINITY;
    for (const { stamps } of this.#byActor.values()) {
      latest = Math.max(latest, stamps.at(-1)!);
      earliest = Math.min(earliest, stamps[0]!);
    }
    assert(earliest > this.#floor, 'Cannot halve the change log: it lists a discarded write');
    while (this.#size > this.#maxWrites() / 2) {
      earliest += Math.ceil((latest - earliest) / 2);
      this.discard(earliest);
    }
  }
}

/** One actor's writes, outside the heap. */
class ActorLog {
  readonly #reservation: Reservation;
  #stamps = new Float64Array(0);
  #positions = new Float64Array(0);
  #length = 0;

  constructor(reservation: Reservation) {
    this.#reservation = reservation;
  }

  get stamps(): Float64Array {
    return this.#stamps.subarray(0, this.#length);
  }

  add(stamp: Stamp, position: ScanPosition): void {
    if (this.#length === this.#stamps.length) this.#keepFrom(0, Math.ceil(GROWTH * this.#length) + 8);
    this.#stamps[this.#length] = stamp;
    this.#positions[this.#length++] = position;
  }

  discard(upTo: Stamp): number {
    const count = this.#indexAbove(upTo);
    if (count > 0) this.#keepFrom(count, Math.ceil(GROWTH * (this.#length - count)));
    return count;
  }

  above(stamp: Stamp): Float64Array {
    return this.#positions.subarray(this.#indexAbove(stamp), this.#length);
  }

  #keepFrom(first: number, capacity: number): void {
    const [stamps, positions] = [new Float64Array(capacity), new Float64Array(capacity)];
    stamps.set(this.#stamps.subarray(first, this.#length));
    positions.set(this.#positions.subarray(first, this.#length));
    this.#reservation.resize(this.#reservation.bytes + WRITE_BYTES * (capacity - this.#stamps.length));
    [this.#stamps, this.#positions] = [stamps, positions];
    this.#length -= first;
  }

  /** The index of the first write after the timestamp. */
  #indexAbove(stamp: Stamp): number {
    return bisect(this.#length, i => this.#stamps[i]! > stamp);
  }
}
