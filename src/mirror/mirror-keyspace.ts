import type { ActorIndex } from '../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp, wallMsOf } from '../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../cluster/clocks/vector-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import type { TransactionHost } from '../engine-host/engine-host.ts';
import { type KeyspacePolicy, mayEvictByAge } from '../engine-host/policy.ts';
import { isFieldKey } from '../lib/field-key.ts';
import { Histogram } from '../lib/histogram.ts';
import type { RewriteBudget } from '../lib/rewrite.ts';
import type { Steps } from '../lib/steps.ts';
import { PER_CLIENT, workMeter } from '../lib/time-slices.ts';
import { SLOT_COUNT, slotOf } from '../protocol/redis/slots.ts';
import { storeMutation } from '../records/crdt/mutations.ts';
import type { RecordChange } from '../records/crdt/record-changes.ts';
import { RecordReplica, type ReplicaPlacement } from '../records/record-replica.ts';
import { MAX_INLINE_VALUE } from '../storage/hash-table/record-layout.ts';
import { FIRST_POSITION, type ScanPosition, scanPositionOf, slotAt } from '../storage/operations/key-page.ts';
import type { Mutation } from '../storage/operations/mutation.ts';
import type { LiveValue } from '../storage/operations/outcome.ts';
import { StoredValue } from '../storage/operations/stored-value.ts';
import { MAX_EXPECTED, NO_RECORD } from '../storage/record-store.ts';
import { dotsOf, NEVER } from '../storage/records/record.ts';
import { includesRecord } from '../storage/records/record-merger.ts';
import { stampOf } from '../storage/records/versions.ts';
import { ChangeLog, dotsToList } from './change-log.ts';
import { deltaBytesOf } from './delta-limits.ts';
import { FlushRepairs } from './flush-repairs.ts';
import { type Change, type DeltaStatus, fillsMessage } from './messages.ts';
import type { MirrorFreshness } from './mirror-freshness.ts';
import { evictRest, keysPartlyFlushedOnArrival, restOf } from './partly-flushed-keys.ts';
import { ReplicaState, type StoredState } from './replica-state.ts';
import type { SummaryVector } from './summary-vector.ts';

/** After an event-loop iteration that is longer than this, a merge's slice grows in proportion, up to the factor. */
const BUSY_ITERATION_MS = 20;
const MAX_SLICE_FACTOR = 6;
/** Fields may come by the million, after one client's command. */
const MAX_SLICE_FACTOR_OF_FIELDS = 2;
/** What a field adds to a slice, besides its metered work. */
const FIELD_UNITS = 30;
/** Fields also end a slice by the clock: the first ones of a process run unoptimized code, ten times as slowly. */
const MAX_SLICE_MS_OF_FIELDS = 15;

export interface ReplicaJournal {
  /** Buffers the store's changes until `commit`, so that no crash or backup sees only a part of them. */
  begin(): void;
  commit(): void;
  stateChanged(state: StoredState): void;
}

/** This node's replica of a mirror keyspace: all keys, and a summary vector of the writes that they include. */
export class MirrorKeyspace extends RecordReplica {
  placement: ReplicaPlacement;
  /** The database sets it at once. */
  freshness!: MirrorFreshness;
  readonly state = new ReplicaState();
  readonly log: ChangeLog;
  readonly flushRepairs = new FlushRepairs();
  /** See `MirrorLag`. */
  readonly delays = new Histogram();
  readonly #self: ActorIndex;
  /** The `workMeter` units after which a merge yields to the event loop. */
  readonly #sliceUnits: number;
  readonly #found = new StoredValue();
  #journal: ReplicaJournal | undefined;
  #stableUpTo: Stamp = NO_STAMP;
  #redundantCopies = 0;
  #writtenBytes = 0;

  constructor(
    policy: KeyspacePolicy,
    host: TransactionHost,
    conflictJournalBytes: number,
    sliceUnits = PER_CLIENT.units,
  ) {
    super(policy, host, conflictJournalBytes);
    this.placement = placementOnAll(host.members.peers);
    this.log = new ChangeLog(host.workingMemory);
    this.#self = host.actors.intern(host.actor);
    this.#sliceUnits = sliceUnits;
  }

  /** Which writes this node has. */
  get summary(): SummaryVector {
    return this.state.summary;
  }

  /**
   * Every member has all writes up to this timestamp, durably if it has a disk. A deleted key cannot be resurrected by
   * such a write, so older tombstones can be garbage-collected.
   */
  get stableUpTo(): Stamp {
    return this.#stableUpTo;
  }

  /** The number of duplicate records received. */
  get redundantCopies(): number {
    return this.#redundantCopies;
  }

  /** The size of this process's own writes so far, as a delta sends them. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** False while this node is catching up. It then serves no client. */
  get isComplete(): boolean {
    return this.state.isComplete;
  }

  /** The slots that the current round of a catch-up has not reached. */
  get slotsLeft(): number {
    return this.isComplete ? 0 : SLOT_COUNT - slotAt(this.state.progress?.position ?? FIRST_POSITION);
  }

  /** Persists the state now, and whenever writes arrive from other nodes. */
  setJournal(journal: ReplicaJournal): void {
    this.#journal = journal;
    this.#stateChanged();
  }

  /** Reports the records, the flush repairs and the state to the journals again. No step may run during a merge. */
  *rewrite(budget: RewriteBudget): Steps<void> {
    yield* this.store.rewrite(budget);
    yield* this.flushRepairs.rewrite(budget);
    this.#journal?.stateChanged(this.state.stored);
  }

  /** See `ReplicaState.declareComplete`. */
  declareComplete(): void {
    this.state.declareComplete();
    this.log.discard(this.summary.greatest);
    this.#stateChanged();
  }

  /** Records that all members have every write up to this timestamp. */
  markStable(upTo: Stamp): void {
    if (upTo <= this.#stableUpTo) return;
    this.#stableUpTo = upTo;
    this.log.discard(upTo);
  }

  /** Records that this node has every write up to this timestamp. */
  raiseBase(base: Stamp): void {
    if (base <= this.summary.base) return;
    this.summary.raiseBase(base);
    this.#stateChanged();
  }

  hasWritesUpTo(_slot: number, dot: Dot): boolean {
    return this.summary.has(dot);
  }

  /** The key's live value. Valid until the store changes. */
  find(slot: number, key: Uint8Array, wantsEncoding = false): LiveValue | undefined {
    const wallMs = this.host.clock.wallMs();
    const string = this.findString(slot, key, wallMs);
    if (string !== undefined || !this.collections.has(slot, key)) return string;
    return this.findCollection(key, wantsEncoding, wallMs);
  }

  findString(slot: number, key: Uint8Array, wallMs?: number): LiveValue | undefined {
    const ref = this.store.find(slot, this.store.hashOf(key), key);
    return ref !== NO_RECORD && this.store.records.isLive(ref, wallMs ?? this.host.clock.wallMs())
      ? this.#found.at(this.store, ref)
      : undefined;
  }

  applyAll(slot: number, changes: readonly RecordChange[]): void {
    for (const { key, mutation } of changes) this.#apply(slot, key, mutation);
  }

  set(slot: number, key: Uint8Array, value: Uint8Array): void {
    const hash = this.store.hashOf(key);
    const stamp = this.#nextStamp();
    const ref = this.store.putValue(slot, hash, key, value, stamp, this.#self, NEVER);
    this.#logOwnWrite(stamp, slot, hash, deltaBytesOf(this.store, key, ref));
  }

  /** Deletes all keys, or for eviction those up to a timestamp in the past. */
  flush(upTo?: Stamp): void {
    const stamp = this.#nextStamp();
    this.summary.flush(upTo ?? stamp);
    this.summary.raise(this.#self, stamp);
    this.#flushStore();
    this.#stateChanged();
  }

  /**
   * Merges a whole round of a delta. The `MergeLock` makes that atomic.
   *
   * @param restores whether to store missing records that the summary vector covers.
   */
  *mergeDelta(changes: readonly Change[], status: DeltaStatus, restores: boolean): Steps<void> {
    const news: (Dot & { readonly position: ScanPosition })[] = [];
    const wallMs = this.host.clock.wallMs();
    yield* this.#merge(changes, status, restores, ({ record }, position) => {
      const dots = dotsToList(record, status.progress.summary).filter(dot => !this.summary.has(dot));
      for (const { actor, stamp } of dots) news.push({ actor, stamp, position });
      if (dots.length > 0) this.delays.add(Math.max(0, wallMs - wallMsOf(stampOf(record))));
    });
    // The log needs each actor's writes in timestamp order.
    for (const { actor, stamp, position } of news.sort((a, b) => a.stamp - b.stamp))
      this.log.add(actor, stamp, position);
    this.state.advance(status);
    this.#stateChanged();
  }

  /** Like `mergeDelta`, for a part of a round. The change log does not list its writes. */
  *mergePage(changes: readonly Change[], status: DeltaStatus, restores: boolean): Steps<void> {
    yield* this.#merge(changes, status, restores, ({ record }) => this.state.addMerged(record));
    const before = this.summary.copy();
    this.state.advance(status);
    if (!before.includes(this.summary)) this.log.discard(this.summary.greatest);
    this.#stateChanged();
  }

  /**
   * For a delta whose values the disk cannot take: frees what its flush and its tombstones have deleted. The tombstones
   * are not stored, and the summary vector does not advance, so a later delta brings them again.
   */
  applyDeletions(changes: readonly Change[], { sender }: DeltaStatus): void {
    const { store } = this;
    if (sender.summary.flushedUpTo > this.summary.flushedUpTo) {
      this.#adoptFlush(sender.summary.flushedUpTo);
      this.#stateChanged();
    }
    for (const { key, record } of changes) {
      // Counters and fields merge with what is stored.
      if (record.value !== undefined || record.counter !== undefined || isFieldKey(key)) continue;
      const [slot, hash] = [slotOf(key), store.hashOf(key)];
      const ref = store.find(slot, hash, key);
      if (ref === NO_RECORD || store.records.isTombstone(ref) || store.records.counterOf(ref) !== undefined) continue;
      if (store.records.stampOf(ref) < record.dot.stamp) store.remove(slot, hash, key);
    }
  }

  /** @param onStored gets each change that has changed the store. */
  *#merge(
    changes: readonly Change[],
    status: DeltaStatus,
    restores: boolean,
    onStored: (change: Change, position: ScanPosition) => void,
  ): Steps<void> {
    this.#journal?.begin();
    const { usedBytes } = this.store.memory;
    const senders = status.sender.summary;
    this.#adoptFlush(senders.flushedUpTo);
    const stored: Change[] = [];
    let sliceEnd = workMeter.units + this.#sliceUnits;
    const { clock } = this.host;
    let sliceStartMs = clock.monotonicMs();
    const { prefetcher } = this.store;
    for (let i = 0; i < changes.length; i++) {
      if (workMeter.units >= sliceEnd) {
        sliceEnd = yield* this.#nextSlice(changes[i]!);
        sliceStartMs = clock.monotonicMs();
      }
      if (i % MAX_EXPECTED === 0)
        prefetcher.lookAheadOfWrites(changes.slice(i, i + MAX_EXPECTED).map(({ key }) => key));
      const change = changes[i]!;
      const slot = prefetcher.slotOf(change.key);
      const hash = this.store.hashOf(change.key);
      if (!this.#mergeOne(slot, hash, change, restores)) continue;
      if (isFieldKey(change.key))
        sliceEnd = clock.monotonicMs() - sliceStartMs > MAX_SLICE_MS_OF_FIELDS ? 0 : sliceEnd - FIELD_UNITS;
      stored.push(change);
      onStored(change, scanPositionOf(slot, hash));
      this.#freeFlushed(usedBytes);
    }
    this.#journal?.commit();
    if (mayEvictByAge(this.policy))
      for (const key of keysPartlyFlushedOnArrival(this.store, changes, stored)) this.#evictRestLater(key);
  }

  /**
   * Frees flushed records until the store has shrunk to this size. Otherwise they would count against `maxmemory-total`
   * beside the keys that replace them, and other keyspaces would evict.
   */
  #freeFlushed(usedBytes: number): void {
    while (this.store.memory.usedBytes > usedBytes) if (this.store.freeDropped(1) === 0) return;
  }

  /**
   * Yields to the event loop. The busier that is, the longer the next slice, so that clients cannot starve a merge.
   *
   * @returns the `workMeter` reading at which that slice ends.
   */
  *#nextSlice(next: Change): Steps<number> {
    const maxFactor = isFieldKey(next.key) ? MAX_SLICE_FACTOR_OF_FIELDS : MAX_SLICE_FACTOR;
    const { clock } = this.host;
    const sinceMs = clock.monotonicMs();
    yield;
    const factor = Math.min(maxFactor, Math.max(1, (clock.monotonicMs() - sinceMs) / BUSY_ITERATION_MS));
    return workMeter.units + factor * this.#sliceUnits;
  }

  /** Whether the store has everything in the change. */
  includes({ key, record }: Change): boolean {
    const { store } = this;
    const ref = store.find(slotOf(key), store.hashOf(key), key);
    return ref !== NO_RECORD && includesRecord(store.actors, store.records.read(ref), record);
  }

  /** Stores a record from the disk. Call `restore` after the last one. */
  load(change: Change): void {
    this.#mergeOne(slotOf(change.key), this.store.hashOf(change.key), change, true);
    this.state.addMerged(change.record);
  }

  restore(stored: StoredState): void {
    this.state.restore(stored);
    this.#flushStore();
    this.log.discard(stored.summary.greatest);
    this.#stateChanged();
  }

  /** @returns whether the local record has changed. */
  #mergeOne(slot: number, hash: number, { key, record }: Change, restores: boolean): boolean {
    const { store } = this;
    this.host.stamps.observe(stampOf(record));
    // This node had the write, a later write deleted the key, and the tombstone was collected. The key may have been
    // created again, which only a counter would merge with. If the record's expiry is new, however, the value had only
    // expired here, and another node extended its TTL in time.
    const ref = store.find(slot, hash, key);
    const isCounter = ref !== NO_RECORD && (record.counter ?? store.records.counterOf(ref)) !== undefined;
    const isGone = ref === NO_RECORD || (isCounter && stampOf(record) < store.records.beginningOf(ref));
    if (isGone && !restores && dotsOf(record).every(dot => this.summary.has(dot))) return false;
    const { value } = record;
    // Copy a view of the message, so that a small part does not keep the whole message in memory.
    const isOwn = value === undefined || value.length <= MAX_INLINE_VALUE || fillsMessage(value);
    const outcome = store.merge(slot, hash, key, isOwn ? record : { ...record, value: Buffer.from(value) });
    if (outcome === 'same') this.#redundantCopies++;
    return outcome === 'stored' || (record.counter !== undefined && store.hasLearned);
  }

  #apply(slot: number, key: Uint8Array, mutation: Mutation): void {
    const hash = this.store.hashOf(key);
    const stamp = this.#nextStamp(mutation.madeAtMs);
    const ref = storeMutation(this.store, slot, hash, key, mutation, stamp, this.#self, this.host.clock);
    this.#logOwnWrite(stamp, slot, hash, deltaBytesOf(this.store, key, ref));
  }

  #adoptFlush(upTo: Stamp): void {
    this.summary.flush(upTo);
    this.#flushStore();
  }

  #flushStore(): void {
    const { flushedUpTo } = this.summary;
    if (flushedUpTo <= this.store.flushedUpTo) return;
    this.host.stamps.observe(flushedUpTo);
    this.evictor.applyFlush(flushedUpTo, key => this.#evictRestLater(key));
    this.conflicts.dropUpTo(flushedUpTo);
  }

  #evictRestLater(key: Buffer): void {
    // A clock may be off for days, and the repairs would pile up.
    const rest = this.clockFault === undefined ? restOf(this, key) : undefined;
    // Copied, because the key may be a view of a message.
    if (rest !== undefined) this.flushRepairs.add({ ...rest, key: Buffer.from(key) });
  }

  #stateChanged(): void {
    // Peers assume that they have every write up to the base, so this node's next timestamp must be higher, even with a
    // slow clock.
    this.host.stamps.observe(this.summary.base);
    this.#journal?.stateChanged(this.state.stored);
    if (!this.isComplete || this.clockFault !== undefined) return this.flushRepairs.persist();
    this.flushRepairs.drain(repair => evictRest(this, repair));
  }

  #nextStamp(atMs = this.host.clock.stampMs()): Stamp {
    return this.host.stamps.next(atMs);
  }

  #logOwnWrite(stamp: Stamp, slot: number, hash: number, bytes: number): void {
    this.#writtenBytes += bytes;
    this.summary.raise(this.#self, stamp);
    this.log.add(this.#self, stamp, scanPositionOf(slot, hash));
  }
}

/** Every member stores every slot. */
export function placementOnAll(peers: readonly Peer[]): ReplicaPlacement {
  return { isSingleNode: peers.length === 1, replicasOf: () => peers, writersOf: () => peers };
}
