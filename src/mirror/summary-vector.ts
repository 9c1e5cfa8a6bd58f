import type { ActorIndex, Actors } from '../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../cluster/clocks/vector-clock.ts';
import { type Digest, toggleInto } from '../storage/merkle/contribution.ts';

/**
 * A version vector for a whole keyspace: for each actor, the timestamp up to which the node has all its writes or newer
 * versions (R. Golding, "Weak-consistency group communication and membership", 1992, chapter 5).
 *
 * Each restart creates an actor. `base` keeps the vector short: the node has every write up to that timestamp, and only
 * actors with later writes have an entry. `Stability` raises it.
 */
export class SummaryVector {
  #base: Stamp;
  readonly #entries: Map<ActorIndex, Stamp>;
  /** The timestamp of the last flush, which deleted all earlier writes; 0 if there was none. */
  #flushedUpTo: Stamp;

  constructor(
    base: Stamp = NO_STAMP,
    entries: Iterable<readonly [ActorIndex, Stamp]> = [],
    flushedUpTo: Stamp = NO_STAMP,
  ) {
    this.#base = base;
    this.#entries = new Map(entries);
    this.#flushedUpTo = flushedUpTo;
  }

  get base(): Stamp {
    return this.#base;
  }

  /** The highest timestamp of each actor with writes above `base`. */
  get entries(): ReadonlyMap<ActorIndex, Stamp> {
    return this.#entries;
  }

  /** The highest timestamp in the vector. */
  get greatest(): Stamp {
    return Math.max(this.#base, ...this.#entries.values());
  }

  copy(): SummaryVector {
    return new SummaryVector(this.#base, this.#entries, this.#flushedUpTo);
  }

  get flushedUpTo(): Stamp {
    return this.#flushedUpTo;
  }

  /** Records a flush, which replicates as a write of its actor with the same timestamp. */
  flush(stamp: Stamp): void {
    this.#flushedUpTo = Math.max(this.#flushedUpTo, stamp);
  }

  /** The timestamp up to which all of the actor's writes are included. */
  upTo(actor: ActorIndex): Stamp {
    return this.#entries.get(actor) ?? this.#base;
  }

  has({ actor, stamp }: Dot): boolean {
    return stamp <= this.upTo(actor);
  }

  /** Whether this vector dominates or equals `other`. */
  includes(other: SummaryVector): boolean {
    if (other.#base > this.#base) return false;
    for (const [actor, stamp] of other.#entries) if (stamp > this.upTo(actor)) return false;
    return true;
  }

  /** Includes the actor's writes up to the timestamp. */
  raise(actor: ActorIndex, stamp: Stamp): void {
    if (stamp > this.upTo(actor)) this.#entries.set(actor, stamp);
  }

  /** Includes all writes up to the timestamp. */
  raiseBase(base: Stamp): void {
    if (base <= this.#base) return;
    this.#base = base;
    for (const [actor, stamp] of this.#entries) if (stamp <= base) this.#entries.delete(actor);
  }

  /** Includes all writes of `other`. */
  join(other: SummaryVector): void {
    this.flush(other.#flushedUpTo);
    this.raiseBase(other.#base);
    for (const [actor, stamp] of other.#entries) this.raise(actor, stamp);
  }

  /**
   * 64 bits that are equal on two nodes if and only if their vectors are, except with negligible probability.
   *
   * It covers the flush: an interrupted catch-up may bring one without its write, so vectors can differ in nothing else.
   */
  digest(actors: Actors): Digest {
    const words = new Uint32Array(2);
    toggleInto(words, 0, 0, this.#base, 0);
    if (this.#flushedUpTo > NO_STAMP) toggleInto(words, 0, 1, this.#flushedUpTo, 0);
    for (const [actor, stamp] of this.#entries) toggleInto(words, 0, 0, stamp, actors.wordOf(actor));
    return [words[0]!, words[1]!];
  }
}
