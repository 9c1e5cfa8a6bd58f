import { type Digest, toggleInto } from './contribution.ts';

/**
 * The leaves of a slot's Merkle tree: one digest for each value of the top `bits` bits of the key hash. Inner nodes are
 * computed by XOR on demand, so a write updates one leaf, whatever the height of the tree.
 *
 * Finer leaves need a visit to each record, so a growing slot fills them in steps, from the lowest hash up. Its former
 * leaves serve until then.
 */
export class LeafDigests {
  /** 0 to 16. */
  readonly bits: number;
  /** Two words each. */
  readonly #digests: Uint32Array;
  /** Set until all leaves are filled. */
  #coarser: LeafDigests | undefined;
  #filledLeaves = 0;

  /** @param coarser the slot's former leaves. Without them, the slot counts as empty. */
  constructor(bits: number, coarser?: LeafDigests) {
    this.bits = bits;
    this.#digests = new Uint32Array(2 << bits);
    this.#coarser = coarser;
  }

  get isFilled(): boolean {
    return this.#coarser === undefined;
  }

  /** Fills the next leaves, at most `count`. @param digestOf computes a leaf from the records, as for `of`. */
  fill(count: number, digestOf: (fromHash: number, rangeBits: number) => Digest): void {
    const end = Math.min(this.#filledLeaves + count, 2 ** this.bits);
    const rangeBits = 32 - this.bits;
    for (let leaf = this.#filledLeaves; leaf < end; leaf++)
      this.#digests.set(digestOf(leaf * 2 ** rangeBits, rangeBits), 2 * leaf);
    this.#filledLeaves = end;
    if (end === 2 ** this.bits) this.#coarser = undefined;
  }

  /** The same records in fewer leaves. */
  folded(bits: number): LeafDigests {
    const leaves = new LeafDigests(bits);
    leaves.fill(2 ** bits, (fromHash, rangeBits) => this.of(fromHash, rangeBits)!);
    return leaves;
  }

  toggle(keyHash: number, stamp: number, actorWord: number): void {
    // `fill` overwrites a leaf, so it does not matter what an unfilled one holds.
    toggleInto(this.#digests, this.#leafOf(keyHash), keyHash, stamp, actorWord);
    this.#coarser?.toggle(keyHash, stamp, actorWord);
  }

  /**
   * The digest of the hashes in [`fromHash`, `fromHash` + 2^`rangeBits`), where `fromHash` is a multiple of
   * 2^`rangeBits`. Undefined if the range is smaller than a leaf.
   */
  of(fromHash: number, rangeBits: number): Digest | undefined {
    if (this.#coarser !== undefined) return this.#coarser.of(fromHash, rangeBits);
    if (rangeBits < 32 - this.bits) return undefined;
    const from = this.#leafOf(fromHash);
    const to = from + 2 ** (rangeBits - 32 + this.bits);
    let low = 0;
    let high = 0;
    for (let leaf = from; leaf < to; leaf++) {
      low ^= this.#digests[2 * leaf]!;
      high ^= this.#digests[2 * leaf + 1]!;
    }
    return [low >>> 0, high >>> 0];
  }

  #leafOf(hash: number): number {
    return this.bits === 0 ? 0 : hash >>> (32 - this.bits);
  }
}

/** The record counts at which a slot gets more leaves. Leaves cost 4 bytes per record there, and 2 in larger slots. */
const REFINEMENTS = [
  { bits: 16, records: 262_144 },
  { bits: 12, records: 16_384 },
  { bits: 8, records: 512 },
] as const;

/** `leafBitsFor` changes its result only at multiples of this number of records. */
export const LEAF_STEP = 128;

/**
 * The number of bits that select a leaf. 0 for a small slot: one anti-entropy page lists all its records.
 *
 * @param held the slot's current number of bits. It shrinks only after three quarters of the records are removed.
 */
export function leafBitsFor(records: number, held: number): number {
  for (const { bits, records: minRecords } of REFINEMENTS) {
    if (bits <= held ? records > minRecords / 4 : records >= minRecords) return bits;
  }
  return 0;
}
