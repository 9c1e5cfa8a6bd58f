import type { ActorIndex } from '../../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../../clock/hybrid-clock.ts';
import type { Dot } from '../../clock/version-vector.ts';
import type { ScanPosition } from '../../store/key-page.ts';
import type { SummaryVector } from './summary-vector.ts';

/** A write and the position of its key. Two keys may share a position, so the dot identifies the record. */
export interface LoggedWrite extends Dot {
  readonly position: ScanPosition;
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

  /** Discards all writes, and sets `floor`. */
  reset(floor: Stamp): void {
    this.#byActor.clear();
    this.#size = 0;
    this.#floor = floor;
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

  /** The listed writes that `summary` does not include, but `upTo` does. The log may change during the iteration. */
  *missingIn(summary: SummaryVector, upTo?: SummaryVector): Generator<LoggedWrite, void, void> {
    for (const [actor, log] of this.#byActor) {
      for (const write of log.above(summary.upTo(actor), actor)) {
        if (upTo?.has(write) === false) break;
        yield write;
      }
    }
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
  /** The number of discarded writes, which lets a suspended generator find its index. */
  #discarded = 0;

  discard(upTo: Stamp): number {
    const count = this.#indexAbove(upTo);
    this.stamps = this.stamps.slice(count);
    this.positions = this.positions.slice(count);
    this.#discarded += count;
    return count;
  }

  *above(stamp: Stamp, actor: ActorIndex): Generator<LoggedWrite, void, void> {
    for (let next = this.#indexAbove(stamp) + this.#discarded; ; next++) {
      next = Math.max(next, this.#discarded);
      const index = next - this.#discarded;
      if (index >= this.stamps.length) return;
      yield { actor, stamp: this.stamps[index]!, position: this.positions[index]! };
    }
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
