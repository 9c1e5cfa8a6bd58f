import type { Stamp } from '../../../clock/hybrid-clock.ts';
import type { Dot } from '../../../clock/version-vector.ts';
import type { CommandFailed } from '../../../commands/core/command-failures.ts';
import { type ReplicaCount, resolveCount } from '../../../lib/replica-count.ts';
import { SLOT_COUNT } from '../../../lib/slots.ts';
import type { Peer } from '../../../placement/peer.ts';
import type { Placement } from '../../../placement/placement.ts';
import type { NodeName } from '../../../ports/outbox.ts';
import type { ConflictJournal } from '../../../store/conflict-journal.ts';
import type { StoredRecord } from '../../../store/record.ts';
import type { RecordJournal } from '../../../store/record-journal.ts';
import type { RecordStore } from '../../../store/record-store.ts';
import { SlotSet } from '../../../store/slot-set.ts';
import { CrdtCollections } from '../../crdt/crdt-collections.ts';
import { type Durability, IN_MEMORY } from '../../durability.ts';
import type { Completeness } from '../../engine-storage.ts';
import type { RecordEvictor } from '../../eviction/record-evictor.ts';
import type { KeyspacePolicy } from '../../policy.ts';
import { hasTooManyTombstones } from '../../tombstone-limit.ts';
import { CollectedTombstones } from './collected-tombstones.ts';
import { LastFlush } from './last-flush.ts';
import { type Merged, SlotMerges } from './slot-merges.ts';
import { SlotReads } from './slot-reads.ts';
import { SyncWatermark, UnsharedSlots } from './sync-watermark.ts';
import { type OtherReplicaSet, WriteQuorum } from './write-quorum.ts';

/** How many collected tombstones are remembered. They take a few MB at most. */
export const COLLECTED_REMEMBERED = 65_536;

/** One keyspace on one node: its policy, the placement of its slots, and this node's records. */
export class Keyspace {
  readonly policy: KeyspacePolicy;
  readonly store: RecordStore;
  readonly collections: CrdtCollections;
  /**
   * The slots that this node owns and whose data it has lost. It accepts writes to them, but counts towards no read
   * quorum.
   *
   * A slot is rebuilt when it has been merged from N−W+1 other complete owners. This node then has every write that it
   * may have acknowledged before: W owners held such a write, including this node. So at most N−W of the N−1 others
   * lack it, and any N−W+1 include one that has it.
   *
   * An owner that is itself rebuilding the slot does not count (decision 0005). But the rebuild also ends once all
   * other surviving owners have been merged, complete or not. Writes that are still missing were lost with more than
   * W−1 owners.
   *
   * If only the tail of the WAL is torn (`Completeness`), the disk most likely has everything that this node
   * acknowledged. As a precaution the slot is merged from every reachable owner, without waiting for the rest.
   */
  readonly rebuild = new SlotMerges(
    slot => this.placement.mergeSources(slot),
    (slot, mergedFrom, { all, complete }) => {
      const others = this.placement.mergeSources(slot);
      return (
        complete >= Math.min(this.#witnesses, this.placement.replicaCount - 1) ||
        all >= others.length ||
        (this.#found === 'torn' && others.every(peer => !peer.isAwaited || mergedFrom(peer)))
      );
    },
  );
  /**
   * The slots that this node must merge before the cutover makes it an owner. A slot is done when it has been merged
   *
   * - from N−W+1 complete owners, counting this node if it is one. At least one of them holds any acknowledged write,
   *   so this node has it too. A write that loses k holders with the change gains k, and stays on W owners.
   * - and from every other live, reachable owner, so that a write which only one owner holds also moves.
   */
  readonly pendingSlots = new SlotMerges(
    slot => this.placement.mergeSources(slot),
    (slot, mergedFrom, merged) => this.hasTransferred(slot, mergedFrom, merged),
  );
  /**
   * The slots that have moved since all members last reported that they have nothing left to hand off
   * (`ownership-handoff.ts`). Until the next such report, a non-owner may have keys of these slots.
   */
  readonly mayHaveUnownedRecords = new SlotSet();
  readonly reads = new SlotReads();
  /** The timestamp up to which the other owners have everything that this node has. */
  readonly syncWatermark = new SyncWatermark<object>();
  readonly unshared = new UnsharedSlots(this.syncWatermark);
  /** The versions that lost against concurrent ones. */
  readonly conflicts: ConflictJournal;
  readonly collected = new CollectedTombstones(COLLECTED_REMEMBERED);
  readonly lastFlush = new LastFlush();
  /** Decides which of this node's responses wait for its disk. */
  readonly durability: Durability;
  /** The engine sets it at once. */
  evictor!: RecordEvictor;
  #placement: Placement;
  /** How complete the data of the rebuilding slots was; undefined if more than the tail was missing. */
  #found: Completeness | undefined;
  #minPeerFreeBytes = Number.POSITIVE_INFINITY;
  #fallbackStore: RecordStore | undefined;
  #fallbackJournal: RecordJournal | undefined;
  #flushJournal: ((flush: Dot) => void) | undefined;

  constructor(
    policy: KeyspacePolicy,
    store: RecordStore,
    placement: Placement,
    conflicts: ConflictJournal,
    durability = IN_MEMORY,
    commandFailed?: CommandFailed,
    mayOpenGeneration?: () => boolean,
  ) {
    this.durability = durability;
    this.conflicts = conflicts;
    this.policy = policy;
    this.store = store;
    this.collections = new CrdtCollections(store, conflicts, commandFailed, mayOpenGeneration);
    this.collections.defaultTtlMs = policy.ttlMs ?? 0;
    this.#placement = placement;
    this.#beginPendingSlots();
  }

  get db(): number {
    return this.policy.db;
  }

  get placement(): Placement {
    return this.#placement;
  }

  /** Whether sessions track the versions that they have seen. In a `quorum` keyspace they need not. */
  get hasSessions(): boolean {
    return this.policy.policy === 'eventual' && this.policy.session;
  }

  /** R and W of the policy as numbers of owners. */
  get readNeed(): number {
    return resolveCount(this.policy.read, this.placement.replicaCount);
  }

  get writeNeed(): number {
    return resolveCount(this.policy.write, this.placement.replicaCount);
  }

  /** The number of slots that this node had to merge when the ring change began. */
  get transferring(): number {
    return this.placement.transferring;
  }

  /** Whether N = 1, so that there is no other replica to read from or write to. */
  get isSoleReplica(): boolean {
    return this.placement.replicaCount === 1;
  }

  /** The records that this node holds as a fallback replica, for slots that it does not replicate. */
  get fallbackStore(): RecordStore {
    if (this.#fallbackStore === undefined) {
      this.#fallbackStore = this.store.createEmpty();
      this.#fallbackStore.flush(this.store.flushedUpTo);
      if (this.#fallbackJournal !== undefined) this.#fallbackStore.setJournal(this.#fallbackJournal);
    }
    return this.#fallbackStore;
  }

  /** Reports every change of the records, and every flush, to these journals from now on. */
  setJournals(journal: RecordJournal, fallbackJournal: RecordJournal, flushJournal: (flush: Dot) => void): void {
    this.store.setJournal(journal);
    this.#flushJournal = flushJournal;
    this.#fallbackJournal = fallbackJournal;
    this.#fallbackStore?.setJournal(fallbackJournal);
  }

  /** Permanently removes everything written up to this flush. @returns whether the flush was new. */
  flush(flush: Dot): boolean {
    if (flush.stamp <= this.store.flushedUpTo) return false;
    this.lastFlush.set(flush);
    this.#flushJournal?.(flush);
    this.evictor.applyFlush(flush.stamp);
    this.#fallbackStore?.flush(flush.stamp);
    this.conflicts.dropUpTo(flush.stamp);
    return true;
  }

  /** The memory used by fallback records. */
  get fallbackBytes(): number {
    return this.#fallbackStore?.usedBytes ?? 0;
  }

  dropFallbackStore(): void {
    if (this.#fallbackStore === undefined) return;
    this.#fallbackStore = undefined;
    this.#fallbackJournal?.cleared();
  }

  /** The store that contains this node's records of the slot. */
  storeOf(slot: number): RecordStore {
    return this.placement.isWrittenHere(slot) ? this.store : this.fallbackStore;
  }

  /** The quorum for a write that needs `count` acknowledgements. */
  writeQuorum(slot: number, count: ReplicaCount): WriteQuorum {
    const { placement } = this;
    return new WriteQuorum(resolveCount(count, placement.replicaCount), this.#otherReplicaSet(slot, count));
  }

  /**
   * Marks all of this node's slots as lost: it has rejoined without all of its data.
   *
   * @param found how complete its data is; undefined if more than the last writes before a crash may be missing.
   */
  beginRebuild(found?: Completeness): void {
    this.#found = found;
    for (let slot = 0; slot < SLOT_COUNT; slot++) if (this.placement.ownsSlot(slot)) this.rebuild.begin(slot);
  }

  /** Adopts the placement of the next epoch, which must follow the current one. */
  adoptPlacement(placement: Placement): void {
    const before = this.#placement;
    this.#placement = placement;
    for (const slot of placement.changedSlots) this.mayHaveUnownedRecords.add(slot);
    // If no slot is pending, only gained slots can become so.
    const waits = this.rebuild.slotsLeft > 0 || this.pendingSlots.slotsLeft > 0;
    for (const slot of waits ? placement.changedSlots : placement.gainedSlots) {
      const hadTransferred = before.isWrittenHere(slot) && !this.pendingSlots.isPending(slot);
      const isNew = !before.ownsSlot(slot) && !hadTransferred;
      this.pendingSlots.end(slot);
      if (!placement.ownsSlot(slot)) this.rebuild.end(slot);
      else if (isNew || this.rebuild.isPending(slot)) {
        if (isNew) this.#found = undefined;
        this.rebuild.begin(slot);
      }
      if (placement.mustTransfer(slot)) this.pendingSlots.begin(slot);
    }
    if (isSameSet(placement.lost, before.lost)) return;
    this.rebuild.settleAll();
    this.pendingSlots.settleAll();
  }

  /**
   * Whether the cutover can end, given the members that have adopted it. The remaining old owners must be unable to
   * form a read quorum, so N−R+1 old owners of each moving slot must have adopted it. With R+W ≤ N there is nothing to
   * wait for, because a read may miss a write anyway.
   */
  mayEnd(adopted: ReadonlySet<NodeName>): boolean {
    const { placement, policy } = this;
    const count = placement.otherCounts.all;
    const readNeed = resolveCount(policy.read, count);
    if (readNeed + resolveCount(policy.write, count) <= count) return true;
    const leftOf = (owners: readonly Peer[]) => owners.filter(peer => !adopted.has(peer.name)).length;
    return placement.previousOwnerLists().every(owners => leftOf(owners) < readNeed);
  }

  /** Whether a slot has been merged from enough owners before the cutover (`pendingSlots`). */
  hasTransferred(slot: number, mergedFrom: (peer: Peer) => boolean, { all, complete }: Merged): boolean {
    const others = this.placement.mergeSources(slot);
    if (all >= others.length) return true;
    const needed = this.quorumsOverlap ? this.#witnesses : Math.min(this.#witnesses, this.placement.replicaCount - 1);
    const isSelfComplete = this.placement.ownsSlot(slot) && !this.rebuild.isPending(slot);
    return (
      complete + (isSelfComplete ? 1 : 0) >= Math.max(1, needed) &&
      others.every(peer => !peer.isAwaited || mergedFrom(peer))
    );
  }

  /** Whether more values, of this total length, fit into the store and the memory limit, if necessary by eviction. */
  hasMemoryFor(valueBytes: number): boolean {
    return this.store.hasSpace && this.evictor.admits(valueBytes);
  }

  /** Whether a value fits into the memory limit of every other member, as far as they have reported. */
  peersHaveMemoryFor(valueBytes: number): boolean {
    return valueBytes < this.#minPeerFreeBytes;
  }

  /**
   * Caches the least free memory that any member has reported. Called at each tick, to keep the loop off the SET path.
   */
  updatePeerFreeBytes(peers: readonly Peer[]): void {
    let least = Number.POSITIVE_INFINITY;
    for (const { freeBytes } of peers) if (freeBytes.size > 0) least = Math.min(least, freeBytes.get(this.db) ?? least);
    this.#minPeerFreeBytes = least;
  }

  /** Whether tombstones take so much memory that a member that is down should be removed. */
  get hasTooManyTombstones(): boolean {
    return hasTooManyTombstones(this, this.policy.maxMemoryBytes);
  }

  /** Whether a record from another replica can be stored. The policy's memory limit does not apply to it. */
  canHold(record: StoredRecord): boolean {
    return record.value === undefined || this.store.hasSpace;
  }

  /**
   * Whether this node serves a read that was sent at this epoch. With blocking read repair the coordinator must also
   * know the slot's current replica sets: a version may be missing in the other set, and need repair there.
   */
  acceptsReads(slot: number, epoch: number): boolean {
    const { placement, policy } = this;
    return (
      placement.acceptsReads(slot, epoch) && (policy.readRepair !== 'blocking' || placement.isCurrent(slot, epoch))
    );
  }

  /** How complete this node's data is; undefined if more than the last writes before a crash may be missing. */
  get completeness(): Completeness | undefined {
    return this.rebuild.slotsLeft === 0 ? 'complete' : this.#found;
  }

  /** Whether this node may serve a read at R=1 from its own record. */
  canReadLocally(slot: number): boolean {
    return this.placement.ownsSlot(slot) && !this.rebuild.isPending(slot);
  }

  /**
   * Whether this node's record counts towards R. At R=1 with R+W ≤ N it counts even if the last writes before a crash
   * are missing: after a power failure there may be no node that has them.
   */
  countsForRead(slot: number, need: number): boolean {
    return !this.rebuild.isPending(slot) || (need === 1 && this.#found !== undefined && !this.quorumsOverlap);
  }

  /**
   * Whether this node's acknowledgement suffices for a write at W=1. It does not while a ring of fewer than N members
   * grows, because W may be greater in the other replica set. Nor does it if it has to wait for the disk and other
   * nodes own the key, too: one of them may acknowledge sooner.
   */
  canAcknowledgeLocally(slot: number): boolean {
    const { placement } = this;
    const mayNeedMore = placement.otherCounts.all > placement.replicaCount;
    const { waitsForDisk, refusal } = this.durability;
    if (refusal !== undefined || (waitsForDisk && !placement.isSingleNode)) return false;
    return placement.isInBothSets(slot) && !mayNeedMore && !this.rebuild.isPending(slot);
  }

  /** The highest timestamp in the key's record, including its expiry's. Without a record, the last flush's, or 0. */
  maxStamp(slot: number, key: Uint8Array): Stamp {
    const store = this.storeOf(slot);
    const ref = store.find(slot, store.hashOf(key), key);
    return ref === 0 ? store.flushedUpTo : store.newestStampOf(ref);
  }

  /** N−W+1: any set of this many owners includes one that holds a given acknowledged write. */
  get #witnesses(): number {
    return this.placement.replicaCount - this.writeNeed + 1;
  }

  /**
   * Whether R+W > N, so that read and write quorums intersect. If not, a single owner that is down is not waited for.
   */
  get quorumsOverlap(): boolean {
    return this.readNeed + this.writeNeed > this.placement.replicaCount;
  }

  #otherReplicaSet(slot: number, count: ReplicaCount): OtherReplicaSet | undefined {
    const { placement } = this;
    if (!placement.isMoving(slot)) return undefined;
    return {
      need: resolveCount(count, placement.otherCounts.all),
      onlyOwners: placement.onlyOwners(slot),
      onlyOthers: placement.onlyOthers(slot),
    };
  }

  #beginPendingSlots(): void {
    for (const slot of this.placement.changedSlots)
      if (this.placement.mustTransfer(slot)) this.pendingSlots.begin(slot);
  }
}

function isSameSet(a: ReadonlySet<Peer>, b: ReadonlySet<Peer>): boolean {
  return a.size === b.size && [...a].every(peer => b.has(peer));
}
