import { SlotSet } from '../../protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Peer } from '../peers/peer.ts';
import { OWNS, type ReplicaSets, type SlotReplicaSets } from './replica-sets.ts';
import { ContinuityCache, SlotEpochs } from './slot-epochs.ts';

/** What a placement knows about each slot. */
export interface SlotFacts {
  readonly replicaSets: SlotReplicaSets;
  /** This node's role for each slot: bits `OWNS` and `OWNS_IN_OTHER_SET`. */
  readonly flags: Uint8Array;
  /** Valid for slots whose writes this node receives. */
  readonly epochs: SlotEpochs;
}

/**
 * Builds the slots of a new placement in ascending order, and collects how they differ from the previous one for this
 * node.
 */
export class PlacedSlots implements SlotFacts {
  readonly replicaSets: SlotReplicaSets;
  readonly flags = new Uint8Array(SLOT_COUNT);
  readonly epochs = new SlotEpochs();
  /**
   * Slots whose replica sets changed, as far as this node knows, and whose writes it receives or received until now.
   */
  readonly changed: number[] = [];
  /**
   * The `changed` slots that this node has to merge, or owns from now on without having received their writes before.
   */
  readonly gained: number[] = [];
  /** Slots whose writes this node does not receive. */
  readonly foreign = new SlotSet();
  /** For each peer the slots that this node compares with it. */
  readonly shared = new Map<Peer, number[]>();
  /** How many slots this node has to merge before the cutover. */
  transferring = 0;
  readonly #epoch: number;
  readonly #before: SlotFacts | undefined;
  readonly #isNext: boolean;
  readonly #continuity = new ContinuityCache();
  /** By `ReplicaSets.index`. */
  readonly #sharedBy: (readonly number[][])[] = [];

  /** @param before the previous placement. @param isNext whether that was of the epoch right before this one. */
  constructor(epoch: number, replicaSets: SlotReplicaSets, before: SlotFacts | undefined, isNext: boolean) {
    this.#epoch = epoch;
    this.replicaSets = replicaSets;
    this.#before = before;
    this.#isNext = isNext;
  }

  place(slot: number): void {
    const wasHere = this.#before !== undefined && this.#before.flags[slot] !== 0;
    if (this.replicaSets.includesSelf(slot)) this.#placeHere(slot, this.replicaSets.of(slot), wasHere);
    else {
      this.foreign.add(slot);
      if (wasHere) this.changed.push(slot);
    }
  }

  #placeHere(slot: number, replicaSets: ReplicaSets, wasHere: boolean): void {
    const { flags, mustTransfer } = replicaSets;
    this.flags[slot] = flags;
    if (mustTransfer) this.transferring++;
    if (!this.#isUnchanged(slot, replicaSets, wasHere)) {
      this.changed.push(slot);
      const isNew = this.#before !== undefined && (flags & OWNS) !== 0 && !wasHere;
      if (mustTransfer || isNew) this.gained.push(slot);
    }
    for (const list of this.#sharedLists(replicaSets)) list.push(slot);
  }

  /**
   * Whether the slot has the same replica sets as at the previous epoch. Records which earlier requests remain valid.
   */
  #isUnchanged(slot: number, replicaSets: ReplicaSets, wasHere: boolean): boolean {
    const before = this.#before;
    if (before === undefined || !this.#isNext || !wasHere) {
      this.epochs.begin(slot, this.#epoch);
      return false;
    }
    const continuity = this.#continuity.of(before.replicaSets.of(slot), replicaSets);
    this.epochs.carryOver(slot, this.#epoch, continuity, before.epochs);
    return continuity.lists;
  }

  #sharedLists(replicaSets: ReplicaSets): readonly number[][] {
    let lists = this.#sharedBy[replicaSets.index];
    if (lists === undefined) {
      lists = replicaSets.syncPeers.map(peer => this.#sharedWith(peer));
      this.#sharedBy[replicaSets.index] = lists;
    }
    return lists;
  }

  #sharedWith(peer: Peer): number[] {
    return this.shared.getOrInsertComputed(peer, () => []);
  }
}
