import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { haveSameOwners, isSameReplicaSets, quorumsImply, type ReplicaSets } from './replica-sets.ts';

/**
 * For each slot, the first epoch whose requests are still valid (decision 0015). A node that has missed epochs accepts
 * only requests of the current one.
 */
export class SlotEpochs {
  /** Since this epoch the slot has had the same replica sets, in the same phase. */
  readonly lists = new Uint32Array(SLOT_COUNT);
  /** Since this epoch writes have gone to all current writers, and needed W of each current set. */
  readonly writes = new Uint32Array(SLOT_COUNT);
  /** Since this epoch reads have gone to the current owners, and writes needed W of them. */
  readonly reads = new Uint32Array(SLOT_COUNT);

  /** Invalidates all earlier requests for the slot. */
  begin(slot: number, epoch: number): void {
    this.lists[slot] = epoch;
    this.writes[slot] = epoch;
    this.reads[slot] = epoch;
  }

  /** Keeps each earlier epoch for which the slot is unchanged. */
  carryOver(slot: number, epoch: number, { lists, writes, reads }: Continuity, before: SlotEpochs): void {
    this.lists[slot] = lists ? before.lists[slot]! : epoch;
    this.writes[slot] = writes ? before.writes[slot]! : epoch;
    this.reads[slot] = reads ? before.reads[slot]! : epoch;
  }
}

/** Which kinds of request from the previous epoch remain valid. */
export interface Continuity {
  readonly lists: boolean;
  readonly writes: boolean;
  readonly reads: boolean;
}

/** Memoizes what remains valid when a slot's sets change from `then` to `now`. Many slots share both. */
export class ContinuityCache {
  /** By both indexes: then × SLOT_COUNT + now. */
  readonly #known = new Map<number, Continuity>();
  /** The latest result for each index of `then`: the next slot usually needs the same. */
  readonly #last: { readonly now: ReplicaSets; readonly continuity: Continuity }[] = [];

  of(then: ReplicaSets, now: ReplicaSets): Continuity {
    const last = this.#last[then.index];
    if (last?.now === now) return last.continuity;
    const continuity = this.#find(then, now);
    this.#last[then.index] = { now, continuity };
    return continuity;
  }

  #find(then: ReplicaSets, now: ReplicaSets): Continuity {
    const both = then.index * SLOT_COUNT + now.index;
    let continuity = this.#known.get(both);
    if (continuity === undefined) {
      const lists = isSameReplicaSets(then, now);
      continuity = { lists, writes: lists || quorumsImply(then, now), reads: lists || haveSameOwners(then, now) };
      this.#known.set(both, continuity);
    }
    return continuity;
  }
}
