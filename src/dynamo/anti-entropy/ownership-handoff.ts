import type { Peer } from '../../cluster/peers/peer.ts';
import { SLOTS_PER_TASK } from '../../lib/time-slices.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { AntiEntropy } from './anti-entropy.ts';

/** Slots dropped in one tick. */
const DROPS_PER_TICK = 256;

/**
 * Hands off the records of slots that this node no longer owns.
 *
 * Such records may exist nowhere else, so they are offered to an owner repeatedly, until a complete offer finds that it
 * lacks none. Only then does this node drop them. Anti-entropy spreads them to the other owners.
 *
 * Tombstone garbage collection pauses while any node has such records: one may be older than a tombstone and unknown to
 * the owners.
 */
export class OwnershipHandoff {
  readonly #context: ReplicationContext;
  readonly #antiEntropy: AntiEntropy;
  /** The slots to offer, in round-robin order. */
  readonly #waiting = new Map<Keyspace, Set<number>>();
  /** The slots that have been handed off and can be dropped. */
  #offered: [Keyspace, number][] = [];
  readonly #inFlight = new Set<Keyspace>();
  /**
   * The owner that got the last offer. The next goes to another, so that one that rejects a slot does not block the
   * rest.
   */
  readonly #lastReceiver = new Map<Keyspace, Peer>();
  /** Counts ring changes. The result of an offer from before a change is ignored. */
  #ring = 0;

  constructor(context: ReplicationContext, antiEntropy: AntiEntropy) {
    this.#context = context;
    this.#antiEntropy = antiEntropy;
  }

  /** Whether this node has records of slots that it does not own, in any keyspace. */
  get any(): boolean {
    return this.#waiting.size > 0 || this.#offered.length > 0;
  }

  /** The number of slots that have not been dropped. */
  get slots(): number {
    let slots = this.#offered.length;
    for (const waiting of this.#waiting.values()) slots += waiting.size;
    return slots;
  }

  ringChanged(): void {
    this.#ring++;
    this.#waiting.clear();
    this.#offered = [];
    this.#inFlight.clear();
    // A node that is no longer a member has no peers to offer to.
    if (!this.#context.peers.includes(this.#context.here)) return;
    for (const keyspace of this.#context.keyspaces.values()) {
      const slots = unownedSlotsOf(keyspace);
      if (slots.size > 0) this.#waiting.set(keyspace, slots);
    }
  }

  tick(): void {
    for (const keyspace of this.#waiting.keys()) if (!this.#inFlight.has(keyspace)) this.#offer(keyspace);
    if (this.#offered.length > 0) this.#drop();
  }

  #offer(keyspace: Keyspace): void {
    const next = nextRoundRobin(this.#waiting.get(keyspace)!);
    const [peer, slots] = bestReceiver(keyspace, next, this.#lastReceiver.get(keyspace));
    if (peer === undefined) return;
    this.#lastReceiver.set(keyspace, peer);
    this.#inFlight.add(keyspace);
    const ring = this.#ring;
    this.#antiEntropy.offer(keyspace, peer, Uint16Array.from(slots), wanted => {
      if (ring !== this.#ring) return;
      this.#inFlight.delete(keyspace);
      if (wanted === undefined) return;
      for (const slot of slots) if (!wanted.has(slot)) this.#dropLater(keyspace, slot);
    });
  }

  /** An owner has confirmed all records of the slot. */
  #dropLater(keyspace: Keyspace, slot: number): void {
    const waiting = this.#waiting.get(keyspace)!;
    waiting.delete(slot);
    if (waiting.size === 0) this.#waiting.delete(keyspace);
    this.#offered.push([keyspace, slot]);
  }

  #drop(): void {
    for (const [{ store }, slot] of this.#offered.splice(-DROPS_PER_TICK))
      this.#context.counters.recordsHandedOver += store.dropSlot(slot);
  }
}

function unownedSlotsOf({ store, placement }: Keyspace): Set<number> {
  return new Set(store.slots.intersect(placement.foreignSlots));
}

/** Takes the next slots, and rotates them to the back in case their owners reject them. @returns them ascending. */
function nextRoundRobin(waiting: Set<number>): readonly number[] {
  const next = [...waiting].slice(0, SLOTS_PER_TASK);
  for (const slot of next) {
    waiting.delete(slot);
    waiting.add(slot);
  }
  return next.sort((a, b) => a - b);
}

/** Chooses the reachable, complete owner that has the most of these slots, avoiding `last` if possible. */
function bestReceiver(
  { placement }: Keyspace,
  slots: readonly number[],
  last: Peer | undefined,
): [Peer | undefined, readonly number[]] {
  const counts = new Map<Peer, number>();
  for (const slot of slots) {
    for (const peer of placement.replicasOf(slot)) counts.set(peer, (counts.get(peer) ?? 0) + 1);
  }
  let best: Peer | undefined;
  for (const [peer, count] of counts) {
    if (peer.isSelf || !peer.reachable || peer.rebuilding) continue;
    const isBetter = best === undefined || best === last || (peer !== last && count > counts.get(best)!);
    if (isBetter) best = peer;
  }
  if (best === undefined) return [undefined, []];
  return [best, slots.filter(slot => placement.replicasOf(slot).includes(best))];
}
