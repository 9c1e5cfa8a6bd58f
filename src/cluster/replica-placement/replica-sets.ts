import { assert } from '../../lib/assert.ts';
import type { Steps } from '../../lib/steps.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Peer } from '../peers/peer.ts';
import type { PreferenceTable } from '../ring/preference-table.ts';
import type { PeeredRing, Rings } from './rings.ts';

/** Coordinators record responses as the bits of one 32-bit integer. */
export const MAX_REPLICAS = 31;

/** This node's role for a slot: bits of its flags. */
export const OWNS = 1;
export const OWNS_IN_OTHER_SET = 2;
export const BOTH_SETS = OWNS | OWNS_IN_OTHER_SET;

/** The two replica sets of a slot (see `Placement`), and what follows from them. */
export interface ReplicaSets {
  /** Index among the distinct `ReplicaSets` of one placement. */
  readonly index: number;
  readonly owners: readonly Peer[];
  /** The owners in this node's region. */
  readonly localOwners: readonly Peer[];
  /** In a ring change, the set that takes writes but no reads. The owners if the slot does not move. */
  readonly others: readonly Peer[];
  /** The owners, then those that are in the other set only. */
  readonly writers: readonly Peer[];
  readonly isMoving: boolean;
  /** Bit i: writer i is in only one of the sets. */
  readonly onlyOwner: number;
  readonly onlyOther: number;
  /** Bit i: writer i is in another region. */
  readonly remote: number;
  /** The writers of each other region. */
  readonly remoteRegions: readonly (readonly Peer[])[];
  /** Bit i: writer i has to merge the slot before the cutover. */
  readonly transferring: number;
  /** This node's role: `OWNS`, `OWNS_IN_OTHER_SET`. */
  readonly flags: number;
  /** Whether this node has to merge the slot before the cutover. */
  readonly mustTransfer: boolean;
  /** The peers with which this node compares the slot in anti-entropy. */
  readonly syncPeers: readonly Peer[];
}

/**
 * The replica sets of all slots, computed on first use: in a large cluster a node deals with few slots. Slots with the
 * same two lists share one object.
 */
export class SlotReplicaSets {
  readonly #owners: RingLists;
  readonly #others: RingLists | undefined;
  /** By both lists' indexes: owners × SLOT_COUNT + other set. */
  readonly #known = new Map<number, ReplicaSets>();
  readonly #distinct: ReplicaSets[] = [];
  /** For each slot 1 + `ReplicaSets.index`; 0 before the first use. */
  readonly #indexes = new Uint16Array(SLOT_COUNT);
  readonly #isTransfer: boolean;

  private constructor(owners: RingLists, others: RingLists | undefined, isTransfer: boolean) {
    this.#owners = owners;
    this.#others = others;
    this.#isTransfer = isTransfer;
  }

  static *make({ owners, other, phase }: Rings, replicas: number): Steps<SlotReplicaSets> {
    const ownerLists = new RingLists(owners, yield* owners.ring.prepare(replicas));
    const otherLists = other && new RingLists(other, yield* other.ring.prepare(replicas));
    return new SlotReplicaSets(ownerLists, otherLists, phase === 'merge');
  }

  of(slot: number): ReplicaSets {
    const index = this.#indexes[slot]!;
    if (index !== 0) return this.#distinct[index - 1]!;
    const replicaSets = this.#find(slot);
    this.#indexes[slot] = replicaSets.index + 1;
    return replicaSets;
  }

  /** Whether this node is one of the slot's writers. */
  includesSelf(slot: number): boolean {
    return this.#owners.includesSelf(slot) || this.#others?.includesSelf(slot) === true;
  }

  /** All distinct replica sets of this placement. */
  distinct(): readonly ReplicaSets[] {
    for (let slot = 0; slot < SLOT_COUNT; slot++) this.of(slot);
    return this.#distinct;
  }

  #find(slot: number): ReplicaSets {
    const both = this.#owners.indexAt(slot) * SLOT_COUNT + (this.#others?.indexAt(slot) ?? 0);
    let replicaSets = this.#known.get(both);
    if (replicaSets === undefined) {
      const owners = this.#owners.peersOf(slot);
      replicaSets = replicaSetsOf(
        this.#distinct.length,
        owners,
        this.#others?.peersOf(slot) ?? owners,
        this.#isTransfer,
      );
      this.#known.set(both, replicaSets);
      this.#distinct.push(replicaSets);
    }
    return replicaSets;
  }
}

/** The preference lists of one ring, with peers as entries. */
class RingLists {
  readonly #table: PreferenceTable;
  readonly #peers: readonly Peer[];
  /** By the list's index in the preference table. */
  readonly #lists = new Map<number, readonly Peer[]>();
  /** This node's index in the ring, or −1. */
  readonly #self: number;

  constructor({ peers }: PeeredRing, table: PreferenceTable) {
    this.#table = table;
    this.#peers = peers;
    this.#self = peers.findIndex(({ isSelf }) => isSelf);
  }

  indexAt(slot: number): number {
    return this.#table.listIndexOf(slot);
  }

  includesSelf(slot: number): boolean {
    return this.#self >= 0 && this.#table.rankOf(slot, this.#self) >= 0;
  }

  peersOf(slot: number): readonly Peer[] {
    const index = this.#table.listIndexOf(slot);
    let list = this.#lists.get(index);
    if (list === undefined) {
      list = this.#table.of(slot).map(member => this.#peers[member]!);
      this.#lists.set(index, list);
    }
    return list;
  }
}

/**
 * Whether both sets are the same, and the same writers have to merge the slot.
 *
 * The sets alone do not suffice. When a future owner is lost during the cutover, the next epoch can begin a transfer
 * back to the old set, whose members may have lost the slot's data in the meantime.
 */
export function isSameReplicaSets(a: ReplicaSets, b: ReplicaSets): boolean {
  const isSame = a.onlyOwner === b.onlyOwner && a.onlyOther === b.onlyOther && a.transferring === b.transferring;
  return isSame && isSameList(a.writers, b.writers);
}

/**
 * Whether W acknowledgements in each set of `these` are also W in each set of `those`: each set of `those` is a set of
 * `these`.
 */
export function quorumsImply(these: ReplicaSets, those: ReplicaSets): boolean {
  return isOneOf(those.owners, these) && isOneOf(those.others, these);
}

/** Whether the owners are the same, in any order. */
export function haveSameOwners(a: ReplicaSets, b: ReplicaSets): boolean {
  return isSameSet(a.owners, b.owners);
}

function replicaSetsOf(
  index: number,
  owners: readonly Peer[],
  others: readonly Peer[],
  isTransfer: boolean,
): ReplicaSets {
  const added = others === owners ? [] : others.filter(peer => !owners.includes(peer));
  const writers = added.length === 0 ? owners : [...owners, ...added];
  assert(writers.length <= MAX_REPLICAS, `Cannot place ${writers.length} replicas: the limit is ${MAX_REPLICAS}`);
  let onlyOwner = 0;
  let onlyOther = 0;
  let remote = 0;
  let shrunk = 0;
  let flags = 0;
  let self = 0;
  for (let i = 0; i < writers.length; i++) {
    const peer = writers[i]!;
    const bit = 1 << i;
    const isOwner = i < owners.length;
    const isOther = others.includes(peer);
    if (!isOther) onlyOwner |= bit;
    else if (!isOwner) onlyOther |= bit;
    else if (shrinksFor(peer, owners, others)) shrunk |= bit;
    if (peer.isRemote) remote |= bit;
    if (!peer.isSelf) continue;
    self = bit;
    flags = (isOwner ? OWNS : 0) | (isOther ? OWNS_IN_OTHER_SET : 0);
  }
  const isMoving = onlyOwner !== 0 || onlyOther !== 0;
  const transferring = isTransfer ? onlyOther | shrunk : 0;
  const mustTransfer = (transferring & self) !== 0;
  const syncPeers = syncPeersOf(owners, writers, flags);
  const remoteWriters = writers.filter(({ isRemote }) => isRemote);
  return {
    index,
    owners,
    localOwners: remote === 0 ? owners : owners.filter(({ isRemote }) => !isRemote),
    others,
    writers,
    isMoving,
    onlyOwner,
    onlyOther,
    remote,
    remoteRegions: [...Map.groupBy(remoteWriters, ({ region }) => region).values()],
    transferring,
    flags,
    mustTransfer,
    syncPeers,
  };
}

/**
 * Whether the replica set shrinks, as a whole or in the region of an owner that remains. W may then shrink too, and too
 * few of the W old owners that hold a write may remain. So the remaining owner must merge the slot as well.
 */
function shrinksFor({ region }: Peer, owners: readonly Peer[], others: readonly Peer[]): boolean {
  if (others === owners) return false;
  const countIn = (peers: readonly Peer[]): number => peers.filter(peer => peer.region === region).length;
  return others.length < owners.length || countIn(others) < countIn(owners);
}

/** Two writers compare a slot if at least one of them owns it. */
function syncPeersOf(owners: readonly Peer[], writers: readonly Peer[], flags: number): readonly Peer[] {
  if (flags === 0) return [];
  return ((flags & OWNS) !== 0 ? writers : owners).filter(peer => !peer.isSelf);
}

function isOneOf(peers: readonly Peer[], { owners, others }: ReplicaSets): boolean {
  return isSameSet(peers, owners) || isSameSet(peers, others);
}

/** Compares lists without duplicates. */
function isSameSet(a: readonly Peer[], b: readonly Peer[]): boolean {
  return a === b || (a.length === b.length && a.every(peer => b.includes(peer)));
}

function isSameList(a: readonly Peer[], b: readonly Peer[]): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}
