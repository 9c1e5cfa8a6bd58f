import { assert } from '../../lib/assert.ts';
import { bitsIn } from '../../lib/bits.ts';

/** What a write of a moving slot needs in the other replica set (`Placement`). */
export interface OtherReplicaSet {
  /** W in that set. */
  readonly need: number;
  /** Bit i: writer i is in only one of the two sets. */
  readonly onlyOwners: number;
  readonly onlyOthers: number;
}

/**
 * Counts the acknowledgements of one write. The coordinator does the waiting. Each node that may acknowledge has a bit:
 * the slot's writers in order, then the fallback replicas, which count in both replica sets.
 *
 * - A replica that stored the write, or already had it, acknowledges.
 * - A replica that holds a higher timestamp does not. If too many do, the write must be restamped.
 * - A rebuilding replica stores the write, but may have lost a higher timestamp. It counts only at W = 1, which
 *   promises no order between writes.
 * - At a local level, replicas in other regions do not count.
 */
export class WriteQuorum {
  /** W among the owners. */
  readonly need: number;
  /** Bit i: writer i is in another region, and the level is local. */
  readonly excluded: number;
  readonly #other: OtherReplicaSet | undefined;
  #acknowledged = 0;

  constructor(need: number, other?: OtherReplicaSet, excluded = 0) {
    this.excluded = excluded;
    this.need = need;
    this.#other = other;
  }

  /** The bits of the nodes whose acknowledgements count. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Whether one acknowledgement suffices in each set, so that a rebuilding replica's counts, too. */
  get countsRebuilding(): boolean {
    return this.need === 1 && (this.#other?.need ?? 1) <= 1;
  }

  get reached(): boolean {
    return this.missing === 0;
  }

  /** The minimum number of further acknowledgements needed. */
  get missing(): number {
    return this.#missingAfter(this.#acknowledged);
  }

  /** Whether the acknowledgements of the nodes with these bits would suffice. */
  wouldSuffice(nodes: number): boolean {
    return this.#missingAfter(nodes & ~this.excluded) === 0;
  }

  /** The acknowledgements received and needed, in the set that lacks more. */
  get tally(): { readonly have: number; readonly need: number } {
    const other = this.#other;
    const lacksOthers = this.#missingOthers(this.#acknowledged) > this.#missingOwners(this.#acknowledged);
    const need = other !== undefined && lacksOthers ? other.need : this.need;
    return { have: need - this.missing, need };
  }

  /** Counts the acknowledgement of the node with this bit. */
  add(index: number, rebuilding: boolean): void {
    assert(index >= 0, 'Cannot count an acknowledgement: its sender is not a writer');
    if (!rebuilding || this.countsRebuilding) this.#acknowledged |= (1 << index) & ~this.excluded;
  }

  /** Discards all acknowledgements, because the write has a new timestamp. */
  restart(): void {
    this.#acknowledged = 0;
  }

  #missingAfter(acknowledged: number): number {
    return Math.max(0, this.#missingOwners(acknowledged), this.#missingOthers(acknowledged));
  }

  #missingOwners(acknowledged: number): number {
    return this.need - bitsIn(acknowledged & ~(this.#other?.onlyOthers ?? 0));
  }

  #missingOthers(acknowledged: number): number {
    const other = this.#other;
    return other === undefined ? 0 : other.need - bitsIn(acknowledged & ~other.onlyOwners);
  }
}
