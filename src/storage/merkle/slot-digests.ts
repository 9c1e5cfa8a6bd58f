import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { type Digest, toggleInto } from './contribution.ts';
import type { LeafDigests } from './merkle-leaves.ts';

/**
 * The roots of the Merkle trees: a 64-bit digest per slot, the XOR of one contribution per dot. Two replicas have the
 * same digest if and only if they have the same writes, except with negligible probability.
 *
 * XOR is its own inverse and commutes, so a write costs two updates, for the old dot and the new one, whatever the size
 * of the slot. This is incremental hashing (M. Bellare and D. Micciancio, 1997); XOR is safe because contributions
 * depend on the cluster's secret hash key (`keyHash`) and members are trusted. A large slot also has leaf digests.
 *
 * The digest covers the dots of values and expiries. It does not cover version vectors, nor whether an expired value
 * has been dropped: replicas with the same writes discard these at different times.
 */
export class SlotDigests {
  /** The two words of a digest are adjacent, because consecutive writes touch distant slots. */
  readonly #digests = new Uint32Array(2 * SLOT_COUNT);
  readonly #leaves: (LeafDigests | undefined)[] = new Array<undefined>(SLOT_COUNT).fill(undefined);
  /** Most stores have no slot with leaves. This flag saves their writes a cache miss on `#leaves`. */
  #mayHaveLeaves = false;

  /** Adds a dot to the slot's digest, or removes it. `actorWord` is `Actors.wordOf`. */
  toggle(slot: number, keyHash: number, stamp: number, actorWord: number): void {
    toggleInto(this.#digests, slot, keyHash, stamp, actorWord);
    if (this.#mayHaveLeaves) this.#leaves[slot]?.toggle(keyHash, stamp, actorWord);
  }

  of(slot: number): Digest {
    return [this.#digests[2 * slot]!, this.#digests[2 * slot + 1]!];
  }

  lowWordOf(slot: number): number {
    return this.#digests[2 * slot]!;
  }

  /** One digest over `slots[from, to)`; `to` may be beyond the end. */
  over(slots: Uint16Array, from: number, to: number): Digest {
    const digests = this.#digests;
    const end = Math.min(to, slots.length);
    let low = 0;
    let high = 0;
    for (let i = from; i < end; i++) {
      const slot = slots[i]!;
      low ^= digests[2 * slot]!;
      high ^= digests[2 * slot + 1]!;
    }
    return [low >>> 0, high >>> 0];
  }

  /**
   * The digest of a range of hashes, as in `LeafDigests.of`. Undefined if the range is finer than the slot's leaves.
   */
  ofRange(slot: number, fromHash: number, rangeBits: number): Digest | undefined {
    return rangeBits === 32 ? this.of(slot) : this.#leaves[slot]?.of(fromHash, rangeBits);
  }

  leavesOf(slot: number): LeafDigests | undefined {
    return this.#leaves[slot];
  }

  /** Replaces the slot's leaves. They must cover all records of the slot. */
  setLeaves(slot: number, leaves: LeafDigests | undefined): void {
    this.#leaves[slot] = leaves;
    if (leaves !== undefined) this.#mayHaveLeaves = true;
  }

  /** Resets the digest of a slot without records. */
  drop(slot: number): void {
    this.#digests.fill(0, 2 * slot, 2 * slot + 2);
    this.#leaves[slot] = undefined;
  }

  clear(): void {
    this.#digests.fill(0);
    this.#leaves.fill(undefined);
    this.#mayHaveLeaves = false;
  }
}
