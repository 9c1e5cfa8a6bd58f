import type { ActorIndex } from '../../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../../clock/hybrid-clock.ts';
import type { Dot } from '../../clock/version-vector.ts';
import { SlotSet } from '../../store/memory/slot-set.ts';
import { type ScanPosition, slotAt } from '../../store/operations/key-page.ts';
import type { Counter } from '../../store/records/counter-crdt.ts';
import { dotsOf, type StoredRecord } from '../../store/records/record.ts';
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

/** About 32 MB. */
const MAX_WRITES = 2_000_000;

/**
 * An index of a keyspace's recent writes, by actor and in timestamp order. It finds what another node lacks without
 * scanning all keys. A write stays listed after it is overwritten.
 */
export class ChangeLog {
  readonly #byActor = new Map<ActorIndex, ActorLog>();
  readonly #maxWrites: number;
  #size = 0;
  #floor: Stamp = NO_STAMP;

  constructor(maxWrites = MAX_WRITES) {
    this.#maxWrites = maxWrites;
  }

  get size(): number {
    return this.#size;
  }

  /** Every write with a higher timestamp is listed. */
  get floor(): Stamp {
    return this.#floor;
  }

  /** An actor's timestamps must ascend. Writes up to `floor` are ignored. */
  add(actor: ActorIndex, stamp: Stamp, position: ScanPosition): void {
    if (stamp <= this.#floor) return;
    let log = this.#byActor.get(actor);
    if (log === undefined) {
      log = new ActorLog();
      this.#byActor.set(actor, log);
    }
    log.stamps.push(stamp);
    log.positions.push(position);
    if (++this.#size > this.#maxWrites) this.#discardOlderHalf();
  }

  /** Discards the writes up to this timestamp. */
  discard(upTo: Stamp): void {
    if (upTo <= this.#floor) return;
    this.#floor = upTo;
    for (const [actor, log] of this.#byActor) {
      this.#size -= log.discard(upTo);
      if (log.stamps.length === 0) this.#byActor.delete(actor);
    }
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
    const sorted = new Float64Array(
      this.#missingIn(known).filter(position => position >= from && position < to),
    ).sort();
    let distinct = 0;
    for (const position of sorted)
      if (distinct === 0 || position !== sorted[distinct - 1]) sorted[distinct++] = position;
    return sorted.subarray(0, distinct);
  }

  slotsMissingIn(known: SummaryVector): SlotSet {
    const slots = new SlotSet();
    for (const position of this.#missingIn(known)) slots.add(slotAt(position));
    return slots;
  }

  #missingIn(known: SummaryVector): readonly ScanPosition[] {
    return ([] as ScanPosition[]).concat(...[...this.#byActor].map(([actor, log]) => log.above(known.upTo(actor))));
  }

  /** Repeatedly halves the log's time span, until at most half of the writes remain. */
  #discardOlderHalf(): void {
    let latest = this.#floor;
    let earliest = Number.POSITIVE_INFINITY;
    for (const { stamps } of this.#byActor.values()) {
      latest = Math.max(latest, stamps.at(-1)!);
      earliest = Math.min(earliest, stamps[0]!);
    }
    while (this.#size > this.#maxWrites / 2) {
      earliest += Math.ceil((latest - earliest) / 2);
      this.discard(earliest);
    }
  }
}

/** One actor's writes, in two arrays of numbers: an object per write would take five times the memory. */
class ActorLog {
  stamps: number[] = [];
  positions: ScanPosition[] = [];

  discard(upTo: Stamp): number {
    const count = this.#indexAbove(upTo);
    this.stamps = this.stamps.slice(count);
    this.positions = this.positions.slice(count);
    return count;
  }

  above(stamp: Stamp): readonly ScanPosition[] {
    return this.positions.slice(this.#indexAbove(stamp));
  }

  /** The index of the first write after the timestamp. */
  #indexAbove(stamp: Stamp): number {
    let low = 0;
    let high = this.stamps.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.stamps[middle]! <= stamp) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
