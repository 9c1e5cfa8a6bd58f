import { type ReplicaCount, type ReplicaCounts, resolveCount } from '../../lib/replica-count.ts';
import type { Steps } from '../../lib/steps.ts';
import { SLOTS_PER_TASK } from '../../lib/time-slices.ts';
import type { SlotSet } from '../../protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Peer } from '../peers/peer.ts';
import { MAX_MEMBERS } from '../topology/cluster.ts';
import { PlacedSlots, type SlotFacts } from './placed-slots.ts';
import { BOTH_SETS, MAX_REPLICAS, OWNS, SlotReplicaSets } from './replica-sets.ts';
import { type PeeredRing, type Rings, replicaCountsOf } from './rings.ts';
import type { SlotEpochs } from './slot-epochs.ts';

/** The limit on fallback replicas per slot. */
const MAX_FALLBACKS = 16;

/**
 * Which members hold which slots of one keyspace at one ring epoch.
 *
 * A slot's *owners* are its preference list: reads go to them. While the ring changes (decision 0015), a slot *moves*
 * if its old and its new replica set differ. It then has two sets: the owners, and the *other set*. During the transfer
 * phase the owners are the old set and the other set is the new one; during the cutover phase it is the reverse. A
 * write needs W acknowledgements in each of the two, so it is sent to the members of both: the slot's *writers*.
 *
 * Slots with the same sets share their arrays, so a look-up allocates nothing.
 */
export class Placement {
  /** The last epoch for which this placement is known to be valid. */
  #epoch: number;
  readonly isSingleNode: boolean;
  /** The number of owners of each slot, and the size of the other set while the ring changes. */
  readonly ownerCounts: ReplicaCounts;
  readonly otherCounts: ReplicaCounts;
  /** `ownerCounts.all`. */
  readonly replicaCount: number;
  /** Whether some writers are in another region than this node. */
  readonly hasRegions: boolean;
  /** Permanently lost members. */
  readonly lost: ReadonlySet<Peer>;
  /**
   * Slots whose replica sets changed with this placement, as far as this node knows, and whose writes it receives or
   * received until then.
   */
  readonly changedSlots: Uint16Array;
  /**
   * The `changedSlots` that this node has to merge, or owns from now on without having received their writes
   * before.
   */
  readonly gainedSlots: Uint16Array;
  /** Slots whose writes this node does not receive. */
  readonly foreignSlots: SlotSet;
  /** The number of slots for which `mustTransfer` holds. */
  readonly transferring: number;
  readonly #replicaSets: SlotReplicaSets;
  readonly #flags: Uint8Array;
  readonly #epochs: SlotEpochs;
  readonly #shared: ReadonlyMap<Peer, Uint16Array>;
  readonly #ring: PeeredRing;
  readonly #fallbacks = new Map<number, readonly Peer[]>();
  /** By the array of owners. */
  readonly #mergeSources = new Map<readonly Peer[], readonly Peer[]>();
  #receivers: ReadonlySet<Peer> | undefined;

  private constructor(rings: Rings, replicas: number, slots: PlacedSlots) {
    this.#epoch = rings.epoch;
    this.isSingleNode = rings.isSingleNode;
    this.ownerCounts = replicaCountsOf(rings.owners, replicas);
    this.otherCounts = replicaCountsOf(rings.other, replicas);
    this.replicaCount = this.ownerCounts.all;
    this.hasRegions = [this.ownerCounts, this.otherCounts].some(({ all, local }) => local < all);
    this.lost = rings.lost;
    this.changedSlots = Uint16Array.from(slots.changed);
    this.gainedSlots = Uint16Array.from(slots.gained);
    this.foreignSlots = slots.foreign;
    this.transferring = slots.transferring;
    this.#replicaSets = slots.replicaSets;
    this.#flags = slots.flags;
    this.#epochs = slots.epochs;
    this.#shared = new Map([...slots.shared].map(([peer, list]) => [peer, Uint16Array.from(list)]));
    this.#ring = rings.owners;
  }

  /** @param before the placement that this one follows; undefined for the first. */
  static *make(rings: Rings, replicas: number | 'all', before?: Placement): Steps<Placement> {
    const n = replicas === 'all' ? MAX_MEMBERS : replicas;
    const replicaSets = yield* SlotReplicaSets.make(rings, n);
    // A node that has missed epochs does not know what changed in them, so it treats every slot as changed.
    const isNext = before !== undefined && rings.epoch === before.epoch + 1;
    const slots = new PlacedSlots(rings.epoch, replicaSets, before?.slotFacts, isNext);
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      slots.place(slot);
      if (slot % SLOTS_PER_TASK === SLOTS_PER_TASK - 1) yield;
    }
    return new Placement(rings, n, slots);
  }

  get epoch(): number {
    return this.#epoch;
  }

  /** Extends this placement to the next epoch, whose rings are the same. */
  extendTo(epoch: number): void {
    this.#epoch = epoch;
  }

  /** The slot's owners: its preference list, to which reads go. */
  replicasOf(slot: number): readonly Peer[] {
    return this.#replicaSets.of(slot).owners;
  }

  /** The slot's owners in this node's region. */
  localReplicasOf(slot: number): readonly Peer[] {
    return this.#replicaSets.of(slot).localOwners;
  }

  /** The number of owners that a read or write at this level needs. */
  needOf(level: ReplicaCount): number {
    return resolveCount(level, this.replicaCount, this.ownerCounts.local);
  }

  /** The owners from which this node can merge the slot: all but itself and those that are permanently lost. */
  mergeSources(slot: number): readonly Peer[] {
    const owners = this.replicasOf(slot);
    let mergeSources = this.#mergeSources.get(owners);
    if (mergeSources === undefined) {
      mergeSources = owners.filter(peer => !peer.isSelf && !this.lost.has(peer));
      this.#mergeSources.set(owners, mergeSources);
    }
    return mergeSources;
  }

  /**
   * The greater size of the two sets. Nodes at the same epoch with the same number here have the same preference lists.
   */
  get maxOwners(): number {
    return Math.max(this.replicaCount, this.otherCounts.all);
  }

  /** The members to which writes are sent: the owners, then those that are in the other set only. */
  writersOf(slot: number): readonly Peer[] {
    return this.#replicaSets.of(slot).writers;
  }

  isMoving(slot: number): boolean {
    return this.#replicaSets.of(slot).isMoving;
  }

  /** Bit i: writer i is an owner and not in the other set. */
  onlyOwners(slot: number): number {
    return this.#replicaSets.of(slot).onlyOwner;
  }

  /** Bit i: writer i is in the other set and no owner. */
  onlyOthers(slot: number): number {
    return this.#replicaSets.of(slot).onlyOther;
  }

  /** Bit i: writer i is in another region. */
  remoteWriters(slot: number): number {
    return this.hasRegions ? this.#replicaSets.of(slot).remote : 0;
  }

  /** The slot's writers in each other region. */
  remoteRegionsOf(slot: number): readonly (readonly Peer[])[] {
    return this.#replicaSets.of(slot).remoteRegions;
  }

  /**
   * The members that follow the slot's writers on the ring, nearest first: its fallback replicas in a sloppy keyspace.
   * A cluster with several regions has none.
   */
  fallbacksOf(slot: number): readonly Peer[] {
    if (this.hasRegions) return [];
    let list = this.#fallbacks.get(slot);
    if (list === undefined) {
      const writers = this.writersOf(slot);
      const limit = Math.min(writers.length + MAX_FALLBACKS, MAX_REPLICAS);
      const indexes = this.#ring.ring.replicasOf(slot, limit).subarray(this.replicaCount);
      const others = Array.from(indexes, index => this.#ring.peers[index]!).filter(peer => !writers.includes(peer));
      list = others.slice(0, MAX_REPLICAS - writers.length);
      this.#fallbacks.set(slot, list);
    }
    return list;
  }

  ownsSlot(slot: number): boolean {
    return (this.#flags[slot]! & OWNS) !== 0;
  }

  /** Whether this node is one of the slot's writers. */
  isWrittenHere(slot: number): boolean {
    return (this.#flags[slot]! & BOTH_SETS) !== 0;
  }

  /** Whether this node's acknowledgement counts in both sets. */
  isInBothSets(slot: number): boolean {
    return this.#flags[slot] === BOTH_SETS;
  }

  /** Whether this node has to merge the slot before the cutover. */
  mustTransfer(slot: number): boolean {
    return this.#replicaSets.of(slot).mustTransfer;
  }

  /** The members that have to merge slots before the cutover. */
  receivers(): ReadonlySet<Peer> {
    this.#receivers ??= this.#findReceivers();
    return this.#receivers;
  }

  /** During the cutover: the distinct lists of old owners among the slots that move. */
  previousOwnerLists(): (readonly Peer[])[] {
    const moving = this.#replicaSets.distinct().filter(({ isMoving }) => isMoving);
    return moving.map(({ others }) => others);
  }

  /** Like `previousOwnerLists`, with a list for each region whose owners of the slot change. */
  previousOwnerListsByRegion(): (readonly Peer[])[] {
    return this.#replicaSets.distinct().flatMap(({ writers, others, onlyOwner, onlyOther }) => {
      const moving = writers.filter((_, i) => ((onlyOwner | onlyOther) & (1 << i)) !== 0);
      const before = others.filter(({ region }) => moving.some(peer => peer.region === region));
      return [...Map.groupBy(before, ({ region }) => region).values()];
    });
  }

  /**
   * Whether the slot has had its current replica sets since this epoch. Only for slots whose writes this node receives.
   */
  isCurrent(slot: number, epoch: number): boolean {
    return epoch >= this.#epochs.lists[slot]!;
  }

  /**
   * Whether this node stores and acknowledges a write that was sent at `epoch`.
   *
   * - Earlier epoch: only if such a write needed W of each set that the slot has now. Otherwise this node rejects it,
   *   and the coordinator resends it at the current epoch. A new owner that has merged the slot from this node relies
   *   on the rejection (decision 0015).
   * - Later epoch: if this node is a writer as far as it knows. That it holds the record is true at any epoch.
   */
  acceptsWrites(slot: number, epoch: number): boolean {
    return this.isWrittenHere(slot) && (epoch >= this.#epoch || epoch >= this.#epochs.writes[slot]!);
  }

  /**
   * Whether this node serves a read that was sent at `epoch`: at an earlier one, only if the slot had the same owners.
   */
  acceptsReads(slot: number, epoch: number): boolean {
    return this.ownsSlot(slot) && epoch >= this.#epochs.reads[slot]!;
  }

  /** For each peer the slots that both nodes compare, ascending. The peer has the same list for this node. */
  sharedSlots(): ReadonlyMap<Peer, Uint16Array> {
    return this.#shared;
  }

  /** Input for the placement that follows this one. */
  get slotFacts(): SlotFacts {
    return { replicaSets: this.#replicaSets, flags: this.#flags, epochs: this.#epochs };
  }

  #findReceivers(): ReadonlySet<Peer> {
    const receivers = new Set<Peer>();
    for (const { writers, transferring } of this.#replicaSets.distinct())
      for (const [i, peer] of writers.entries()) if ((transferring & (1 << i)) !== 0) receivers.add(peer);
    return receivers;
  }
}
