import type { Peer } from '../../cluster/peers/peer.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

/** A peer from which a slot has been merged. */
interface Source {
  readonly peer: Peer;
  isComplete: boolean;
}

/** The number of eligible peers from which a slot has been merged, and how many of them were complete. */
export interface Merged {
  readonly all: number;
  readonly complete: number;
  /** The complete ones in this node's region. */
  readonly localComplete: number;
}

const NOTHING: Merged = { all: 0, complete: 0, localComplete: 0 };

/**
 * Tracks the slots that this node must still merge from other nodes, to rebuild them or to take them over. The caller's
 * predicate decides when a slot is done.
 */
export class SlotMerges {
  readonly #isEnough: (slot: number, mergedFrom: (peer: Peer) => boolean, merged: Merged) => boolean;
  readonly #eligiblePeers: (slot: number) => readonly Peer[];
  readonly #pending = new Uint8Array(SLOT_COUNT);
  /** The peers from which each pending slot has been merged. */
  readonly #sources = new Map<number, Source[]>();
  #slotsLeft = 0;
  /** The slot for which `#isEnough` is being called. */
  #checkedSlot = 0;
  readonly #isMergedFrom = (peer: Peer): boolean => this.#sourceOf(this.#checkedSlot, peer) !== undefined;

  /** @param eligiblePeers the peers that can still have data of the slot. Merges from others do not count. */
  constructor(
    eligiblePeers: (slot: number) => readonly Peer[],
    isEnough: (slot: number, mergedFrom: (peer: Peer) => boolean, merged: Merged) => boolean,
  ) {
    this.#eligiblePeers = eligiblePeers;
    this.#isEnough = isEnough;
  }

  get slotsLeft(): number {
    return this.#slotsLeft;
  }

  isPending(slot: number): boolean {
    // Usually none is, and the array is not in the CPU cache.
    return this.#slotsLeft > 0 && this.#pending[slot] === 1;
  }

  /** Makes the slot pending, or done at once if there is no peer to merge it from. */
  begin(slot: number): void {
    this.#sources.delete(slot);
    if (this.#pending[slot] === 0) this.#slotsLeft++;
    this.#pending[slot] = 1;
    this.#completeIfMerged(slot);
  }

  /** Makes the slot done. */
  end(slot: number): void {
    if (this.#pending[slot] === 0) return;
    this.#pending[slot] = 0;
    this.#slotsLeft--;
    this.#sources.delete(slot);
  }

  /**
   * Records that this node has merged all that `peer` held of the slot at some time since `begin`. @returns whether it
   * is done.
   */
  merged(slot: number, peer: Peer, peerIsComplete: boolean): boolean {
    if (!this.isPending(slot)) return false;
    const source = this.#sourceOf(slot, peer);
    if (source === undefined) this.#add(slot, { peer, isComplete: peerIsComplete });
    else source.isComplete ||= peerIsComplete;
    return this.#completeIfMerged(slot);
  }

  /** Rechecks all pending slots, after the set of live or eligible peers has changed. */
  completeMerged(): void {
    if (this.#slotsLeft === 0) return;
    for (let slot = 0; slot < SLOT_COUNT; slot++) if (this.#pending[slot] === 1) this.#completeIfMerged(slot);
  }

  /** Ends a pending slot if the predicate allows. @returns whether it did. */
  #completeIfMerged(slot: number): boolean {
    this.#checkedSlot = slot;
    if (!this.#isEnough(slot, this.#isMergedFrom, this.#count(slot))) return false;
    this.end(slot);
    return true;
  }

  #add(slot: number, source: Source): void {
    this.#sources.getOrInsertComputed(slot, () => []).push(source);
  }

  #count(slot: number): Merged {
    const sources = this.#sources.get(slot);
    if (sources === undefined) return NOTHING;
    const eligible = this.#eligiblePeers(slot);
    let all = 0;
    let complete = 0;
    let localComplete = 0;
    for (const { peer, isComplete } of sources) {
      if (!eligible.includes(peer)) continue;
      all++;
      if (isComplete) complete++;
      if (isComplete && !peer.isRemote) localComplete++;
    }
    return { all, complete, localComplete };
  }

  #sourceOf(slot: number, peer: Peer): Source | undefined {
    return this.#sources.get(slot)?.find(source => source.peer === peer);
  }
}
