import type { Digest } from '../../storage/merkle/contribution.ts';
import type { RecordStore } from '../../storage/record-store.ts';

/**
 * A node of the Merkle tree that two replicas compare in anti-entropy.
 *
 * The tree spans 2^48 positions. A key's position is (index of its slot among the shared slots) × 2^32 + (hash of the
 * key). A block covers the 2^`bits` positions from `start`, a multiple of its size, and has 16 children. So one tree
 * covers both the slots and the keys within each slot, and comparing costs the same whether the keys lie in many small
 * slots or in one huge one.
 */
export interface MerkleBlock {
  readonly start: number;
  readonly bits: number;
}

/** A range of key hashes in one slot, both ends included. */
export interface HashRange {
  readonly slot: number;
  readonly fromHash: number;
  readonly lastHash: number;
}

const CHILD_BITS = 4;
export const CHILDREN = 1 << CHILD_BITS;
/** The `bits` of a block that covers exactly one slot. */
export const SLOT_BITS = 32;
/** Covers all 2^14 slots; positions beyond the last shared slot are empty at both replicas. */
export const ROOT_BLOCK: MerkleBlock = { start: 0, bits: 48 };

const TWO_TO_32 = 0x1_0000_0000;

/** Whether the block can exist and has children. */
export function isBlock({ start, bits }: MerkleBlock): boolean {
  const max = ROOT_BLOCK.bits;
  return bits >= CHILD_BITS && bits <= max && bits % CHILD_BITS === 0 && start < 2 ** max && start % 2 ** bits === 0;
}

export function childOf({ start, bits }: MerkleBlock, index: number): MerkleBlock {
  return { start: start + index * 2 ** (bits - CHILD_BITS), bits: bits - CHILD_BITS };
}

/**
 * The index of the block's first slot among the shared slots, and the number of slots that it covers: 1 for a part of a
 * slot.
 */
export function slotsOf({ start, bits }: MerkleBlock): { from: number; count: number } {
  return { from: Math.floor(start / TWO_TO_32), count: 2 ** Math.max(0, bits - SLOT_BITS) };
}

/** The hashes that the block covers, which must be a slot or a part of one. */
export function rangeOf(slots: Uint16Array, block: MerkleBlock): HashRange {
  const fromHash = block.start % TWO_TO_32;
  return { slot: slots[slotsOf(block).from]!, fromHash, lastHash: fromHash + 2 ** block.bits - 1 };
}

export function digestOf(store: RecordStore, slots: Uint16Array, block: MerkleBlock): Digest {
  const { from, count } = slotsOf(block);
  if (block.bits >= SLOT_BITS || from >= slots.length) return store.digests.bySlot.over(slots, from, from + count);
  return store.digests.ofRange(slots[from]!, block.start % TWO_TO_32, block.bits);
}

/** An estimate of how many records this store holds in the block, which must be a slot or a part of one. */
export function recordsIn(store: RecordStore, slots: Uint16Array, block: MerkleBlock): number {
  return store.accounts.recordsIn(slots[slotsOf(block).from]!) * 2 ** (block.bits - SLOT_BITS);
}
