import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Placement } from '../../cluster/replica-placement/placement.ts';
import { BOOTSTRAP_EPOCH } from '../../cluster/topology/topology.ts';
import type { TransactionHost } from '../../engine-host/engine-host.ts';
import type { Completeness } from '../../engine-host/engine-storage.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { isFieldMapKey } from '../../lib/field-key.ts';
import { asBuffer } from '../../lib/own-bytes.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { isLocalLevel, quorumsOverlap, type ReplicaCount, resolveCount } from '../../lib/replica-count.ts';
import type { RewriteBudget } from '../../lib/rewrite.ts';
import type { Steps } from '../../lib/steps.ts';
import { SlotSet } from '../../protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { isDeletionKey } from '../../records/crdt/record-changes.ts';
import { RecordReplica } from '../../records/record-replica.ts';
import type { RecordJournal } from '../../storage/observers.ts';
import { diskFullOn } from '../../storage/operations/outcome.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { decodeFieldMap, endsWithDeletion } from '../../storage/records/field-map.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { SlotVectors } from '../sessions/slot-vectors.ts';
import { CollectedTombstones } from './collected-tombstones.ts';
import { EarlierTotals } from './earlier-totals.ts';
import { LastFlush } from './last-flush.ts';
import type { RingFreshness } from './ring-freshness.ts';
import { type Merged, SlotMerges } from './slot-merges.ts';
import { SlotReads } from './slot-reads.ts';
import { type OtherReplicaSet, WriteQuorum } from './write-quorum.ts';

/** How many collected tombstones are remembered. They take a few MB at most. */
export const COLLECTED_REMEMBERED = 65_536;

/** One `eventual` or `quorum` keyspace on one node: this node's records, and the placement of their slots. */
export class Keyspace extends RecordReplica {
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
   *
   * With several regions the same must hold among the owners of this node's region, for the local levels. If the
   * keyspace writes at a local level, unreachable owners in other regions are not waited for.
   */
  readonly rebuild = new SlotMerges(
    slot => this.placement.mergeSources(slot),
    (slot, mergedFrom, merged) => this.isRebuilt(slot, mergedFrom, merged),
  );
  /**
   * The slots that this node must merge before the cutover makes it an owner. A slot is done when it has been merged
   *
   * - from N−W+1 complete owners, counting this node if it is one. At least one of them holds any acknowledged write,
   *   so this node has it too. A write that loses k holders with the change gains k, and stays on W owners.
   * - and from every other live, reachable owner, so that a write which only one owner holds also moves.
   *
   * Regions add to this as they do to `rebuild`.
   */
  readonly pendingSlots = new SlotMerges(
    slot => this.placement.mergeSources(slot),
    (slot, mergedFrom, merged) => this.hasTransferred(slot, mergedFrom, merged),
  );
  /**
   * The slots that have moved since all members last reported that they have nothing left to hand off
   * (`ownership-handoff.ts`). Until the next such report, a non-owner may have keys of these slots. A new process
   * does not know which slots moved before it started, so it assumes that all did.
   */
  readonly mayHaveUnownedRecords = new SlotSet();
  readonly reads = new SlotReads();
  /** Whether this process has started without all of the node's data. */
  hasLostData = false;
  readonly collected = new CollectedTombstones(COLLECTED_REMEMBERED);
  readonly earlierTotals = new EarlierTotals();
  readonly lastFlush = new LastFlush();
  /** The engine sets these at once. */
  vectors!: SlotVectors;
  freshness!: RingFreshness;
  #placement: Placement;
  /** How complete the data of the rebuilding slots was; undefined if more than the tail was missing. */
  #found: Completeness | undefined;
  /** The least room that any member had on its disk at the last tick. */
  leastDiskRoomBytes = Number.POSITIVE_INFINITY;
  /** Whether this node's disk is full and another's is not. Its records may then be stale, so it avoids coordinating. */
  defersToPeers = false;
  #fallbackStore: RecordStore | undefined;
  #fallbackJournal: RecordJournal | undefined;
  #flushJournal: ((flush: Dot) => void) | undefined;

  constructor(policy: KeyspacePolicy, host: TransactionHost, conflictJournalBytes: number, placement: Placement) {
    const nextDot = (): Dot => ({ actor: host.actors.intern(host.actor), stamp: host.stamps.next(0) });
    super(policy, host, conflictJournalBytes, nextDot);
    this.#placement = placement;
    this.#beginPendingSlots();
    if (placement.epoch > BOOTSTRAP_EPOCH)
      for (let slot = 0; slot < SLOT_COUNT; slot++) this.mayHaveUnownedRecords.add(slot);
  }

  get placement(): Placement {
    return this.#placement;
  }

  /**
   * Whether sessions track the versions that they have seen. In a `quorum` keyspace they need to only if there
   * are several regions, whose local quorums do not intersect.
   */
  get hasSessions(): boolean {
    return this.policy.session && (this.policy.policy === 'eventual' || this.placement.hasRegions);
  }

  /** R and W of the policy as numbers of owners. */
  get readNeed(): number {
    return this.placement.needOf(this.policy.read);
  }

  get writeNeed(): number {
    return this.placement.needOf(this.policy.write);
  }

  /** The owners that count for a read at the policy's level. */
  readersOf(slot: number): readonly Peer[] {
    return this.policy.read === 'local-quorum' ? this.placement.localReplicasOf(slot) : this.placement.replicasOf(slot);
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

  /** Reports the last flush, each record and each conflict to the journals again. */
  *rewrite(budget: RewriteBudget): Steps<void> {
    if (this.lastFlush.dot !== undefined) this.#flushJournal?.(this.lastFlush.dot);
    yield* this.store.rewrite(budget);
    const fallbackStore = this.#fallbackStore;
    // A dropped store still has its journal.
    for (const _ of fallbackStore?.rewrite(budget) ?? []) {
      yield;
      if (fallbackStore !== this.#fallbackStore) break;
    }
    yield* this.conflicts.rewrite(budget);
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
    return this.#fallbackStore?.memory.usedBytes ?? 0;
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
    const excluded = isLocalLevel(count) ? placement.remoteWriters(slot) : 0;
    return new WriteQuorum(placement.needOf(count), this.#otherReplicaSet(slot, count), excluded);
  }

  /**
   * Marks all of this node's slots as lost: it has rejoined without all of its data.
   *
   * @param found how complete its data is; undefined if more than the last writes before a crash may be missing.
   */
  beginRebuild(found?: Completeness): void {
    this.#found = found;
    this.hasLostData = true;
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
    this.rebuild.completeMerged();
    this.pendingSlots.completeMerged();
  }

  /**
   * Whether the cutover can end, given the members that have adopted it. The remaining old owners must be unable to
   * form a read quorum, so N−R+1 old owners of each moving slot must have adopted it. With R+W ≤ N there is nothing to
   * wait for, because a read may miss a write anyway.
   *
   * Nor must they be able to form a local quorum in a region whose owners change. Other regions are not waited for.
   */
  mayEnd(adopted: ReadonlySet<NodeName>): boolean {
    const { placement, policy } = this;
    const lackQuorum = (lists: readonly (readonly Peer[])[], level: ReplicaCount): boolean =>
      lists.every(owners => owners.filter(peer => !adopted.has(peer.name)).length < resolveCount(level, owners.length));
    if (placement.hasRegions) {
      const hasLocalQuorums = policy.policy === 'quorum' || policy.read === 'local-quorum';
      if (hasLocalQuorums && !lackQuorum(placement.previousOwnerListsByRegion(), 'quorum')) return false;
      if (isLocalLevel(policy.read)) return true;
    }
    const mayMiss = !quorumsOverlap(policy.read, policy.write, placement.otherCounts);
    return mayMiss || lackQuorum(placement.previousOwnerLists(), policy.read);
  }

  /** Whether a slot has been merged from enough owners to end its `rebuild`. */
  isRebuilt(slot: number, mergedFrom: (peer: Peer) => boolean, merged: Merged): boolean {
    const others = this.placement.mergeSources(slot);
    if (merged.all >= others.length) return true;
    const hasAwaited = others.every(peer => !peer.isAwaited || mergedFrom(peer));
    if (hasAwaited && this.#found === 'torn') return true;
    if (!hasAwaited && this.#writesLocally()) return false;
    return this.#hasWitnesses(others, mergedFrom, merged, true);
  }

  /** Whether a slot has been merged from enough owners before the cutover (`pendingSlots`). */
  hasTransferred(slot: number, mergedFrom: (peer: Peer) => boolean, { all, complete, localComplete }: Merged): boolean {
    const others = this.placement.mergeSources(slot);
    if (all >= others.length) return true;
    if (others.some(peer => peer.isAwaited && !mergedFrom(peer))) return false;
    const own = this.canReadLocally(slot) ? 1 : 0;
    const withOwn = { all, complete: complete + own, localComplete: localComplete + own };
    return this.#hasWitnesses(others, mergedFrom, withOwn, !this.quorumsOverlap);
  }

  /**
   * Whether the merged owners include one that holds any given acknowledged write: N−W+1 complete ones do.
   *
   * @param maySkipOne whether N−1 suffice at W = 1.
   */
  #hasWitnesses(
    others: readonly Peer[],
    mergedFrom: (peer: Peer) => boolean,
    { complete, localComplete }: Merged,
    maySkipOne: boolean,
  ): boolean {
    const { placement, writeNeed } = this;
    const { all, local } = placement.ownerCounts;
    const witnesses = (n: number, w: number): number => Math.max(1, n - Math.max(w, maySkipOne ? 2 : 1) + 1);
    if (complete < (this.#writesLocally() ? 1 : witnesses(all, writeNeed))) return false;
    if (!placement.hasRegions || others.every(peer => peer.isRemote || mergedFrom(peer))) return true;
    // A connection may write at `local-quorum` although the policy's W is greater.
    return localComplete >= witnesses(local, Math.min(writeNeed, placement.needOf('local-quorum')));
  }

  /** Whether the policy's W leaves out other regions. */
  #writesLocally(): boolean {
    return this.placement.hasRegions && isLocalLevel(this.policy.write);
  }

  override updatePeerFreeBytes(peers: readonly Peer[]): void {
    super.updatePeerFreeBytes(peers);
    if (!this.durability.isOnDisk) return;
    let [least, isFull, hasPeerRoom] = [Number.POSITIVE_INFINITY, false, false];
    for (const peer of peers) {
      least = Math.min(least, peer.diskRoomBytes);
      if (peer.isSelf) isFull = peer.isDiskFull;
      else hasPeerRoom ||= !peer.isDiskFull;
    }
    this.leastDiskRoomBytes = least;
    this.defersToPeers = isFull && hasPeerRoom;
  }

  /** Whether R other owners in this region have room, so that `SCAN` and `DBSIZE` can do without this node. */
  hasReadersWithRoom(slot: number): boolean {
    const others = this.placement.localReplicasOf(slot).filter(peer => !peer.isSelf);
    return others.filter(peer => peer.isResponsive && !peer.isDiskFull && !peer.rebuilding).length >= this.readNeed;
  }

  /** The error if the slot's writers with disk space are too few for W. */
  diskRefusal(
    slot: number,
    count: ReplicaCount,
    lacksRoom: (writer: Peer) => boolean,
  ): ReturnType<typeof diskFullOn> | undefined {
    const possible = this.writeQuorum(slot, count);
    const full: string[] = [];
    for (const [i, peer] of this.placement.writersOf(slot).entries()) {
      if (peer.isAwaited && lacksRoom(peer)) full.push(peer.name);
      else if (peer.alive) possible.add(i, false);
    }
    return possible.reached || full.length === 0 ? undefined : diskFullOn(full);
  }

  /** Whether a record from another replica can be stored. The policy's memory limit does not apply to it. */
  canHold(key: Uint8Array, { value }: StoredRecord): boolean {
    if (value === undefined || (this.store.memory.hasSpace && this.durability.space.fits(value.length))) return true;
    if (isDeletionKey(key)) return true;
    return isFieldMapKey(key) && endsWithDeletion(decodeFieldMap(this.store.actors, asBuffer(value)).fields);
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

  hasWritesUpTo(slot: number, { actor, stamp }: Dot): boolean {
    return this.canReadLocally(slot) && this.vectors.missingOf(slot, [{ kind: 'writes', actor, stamp }]).length === 0;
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

  /**
   * Whether a plain `SET` must read too, to replace the increments and fields that this node has missed. If any owner
   * coordinates, one that has not been away keeps its speed instead.
   */
  delaysBlindWrites(slot: number): boolean {
    // Saves every `SET` a reading of the clock.
    if (this.isSoleReplica) return false;
    const { freshness, policy } = this;
    return freshness.ownersToRead(slot) !== 'none' && (freshness.wasAway || policy.coordinator === 'first');
  }

  /** The highest timestamp in the key's record, including its expiry's. Without a record, the last flush's, or 0. */
  maxStamp(slot: number, key: Uint8Array): Stamp {
    const store = this.storeOf(slot);
    const ref = store.find(slot, store.hashOf(key), key);
    return ref === 0 ? store.flushedUpTo : store.records.newestStampOf(ref);
  }

  /**
   * Whether R+W > N, so that read and write quorums intersect. If not, a single owner that is down is not waited for.
   */
  get quorumsOverlap(): boolean {
    return quorumsOverlap(this.policy.read, this.policy.write, this.placement.ownerCounts);
  }

  #otherReplicaSet(slot: number, count: ReplicaCount): OtherReplicaSet | undefined {
    const { placement } = this;
    if (!placement.isMoving(slot)) return undefined;
    const { all, local } = placement.otherCounts;
    return {
      // A region that joins or leaves has no replicas in one of the sets.
      need: local === 0 && isLocalLevel(count) ? 0 : resolveCount(count, all, local),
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
