import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { resolveCount } from '../../lib/replica-count.ts';
import type { RewriteBudget } from '../../lib/rewrite.ts';
import type { Steps } from '../../lib/steps.ts';
import { PER_SLICE, PER_TASK } from '../../lib/time-slices.ts';
import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { recordsUnder } from '../keyspace/slot-pages.ts';
import { dbOf, type Hint, HintQueue, hashOfHint, MAX_GROWTH_BYTES, slotOfHint, toHint } from './hint-queue.ts';

/** Receives every change of the hints, so that they can be persisted. */
export interface HintJournal {
  /** A hint was added. May be called repeatedly for the same hint. */
  hintAdded(peer: NodeName, hint: Hint): void;
  hintRemoved(peer: NodeName, hint: Hint): void;
  /** All of the peer's hints were removed. */
  peerRemoved(peer: NodeName): void;
}

export interface HintOptions {
  /** The memory limit for all of this node's hints and fallback records. */
  readonly maxBytes: number;
  /** The age at which a replica drops a hint and leaves the record to anti-entropy. */
  readonly maxAgeMs: number;
  /** The records replayed per second, to all peers together. */
  readonly replayRate: number;
}

/** Blocks of hints checked or expired in one tick. */
const BLOCKS_PER_TICK = 4;

/** Memory of an average record besides its key and value. */
const RECORD_OVERHEAD_BYTES = 96;
/** An entry of `#references`. */
const REFERENCE_BYTES = 72;

/** Hints take at most this share of the working memory, whatever `maxBytes` allows. */
const MAX_MEMORY_SHARE = 1 / 4;

/**
 * Hinted handoff (Dynamo §4.6): for each peer, the keys whose newest record could not be sent to it (decision 0010).
 *
 * - A replica's hint names a key and holds no record. The peer gets whatever the store holds at replay time. So a hint
 *   never resurrects an older version, and a key that was written a thousand times is sent once.
 * - A fallback replica (sloppy quorum) also holds the record, apart from the node's own data
 *   (`Keyspace.fallbackStore`), until every intended peer has it.
 *
 * A replica drops hints beyond the memory or age limit, and runs anti-entropy with the peer once it is reachable. A
 * fallback replica may have the only copy, so it rejects new records instead, and drops nothing, however old, before W
 * replicas have it.
 */
export class Hints {
  readonly #context: ReplicationContext;
  readonly #options: HintOptions;
  readonly #log: Log;
  readonly #memory: WorkingMemory;
  readonly #reservation: Reservation;
  readonly #queues = new Map<Peer, HintQueue>();
  /** The reference count of each fallback record, by hint: the queues and handoffs that contain it. */
  #references = new Map<Hint, number>();
  /** The number of fallback records that fewer than W replicas may hold. */
  #underReplicated = 0;
  /** The values of `#references` from before ring changes. `tick` reassigns these records to the current writers. */
  readonly #formerReferences: Map<Hint, number>[] = [];
  /** The keyspaces that were flushed since `#flushSweep` began. */
  readonly #flushedDbs = new Set<number>();
  #flushSweep: Steps<void> | undefined;
  #minFallbackStamp: Stamp = Number.POSITIVE_INFINITY;
  /** The peers whose hints were dropped. Each gets an anti-entropy round once its queue is empty. */
  readonly #owedSync = new Set<Peer>();
  /** Whether a fallback record has been rejected since one was last removed. */
  #isRefusing = false;
  readonly #syncWith: (peer: Peer) => void;
  #journal: HintJournal | undefined;

  /** @param syncWith requests a round of anti-entropy with a peer. */
  constructor(
    context: ReplicationContext,
    options: HintOptions,
    log: Log,
    memory: WorkingMemory,
    syncWith: (peer: Peer) => void,
  ) {
    this.#context = context;
    this.#options = options;
    this.#log = log;
    this.#memory = memory;
    this.#reservation = new Reservation(memory, 'external');
    this.#syncWith = syncWith;
  }

  /** Reports every change of the hints to the journal from now on. */
  setJournal(journal: HintJournal): void {
    this.#journal = journal;
  }

  /**
   * Restores a replica's hint from disk. Its age is capped at this process's uptime. Fallback records are restored by
   * `keep`.
   *
   * @returns false if the hint is obsolete.
   */
  restore(peer: Peer, hint: Hint, ageSeconds: number): boolean {
    const keyspace = this.#context.keyspaces.get(dbOf(hint));
    if (keyspace?.placement.isWrittenHere(slotOfHint(hint)) !== true || !this.#isOnDisk(hint)) return false;
    this.#queueOf(peer).add(hint, Math.max(0, this.#nowSeconds() - ageSeconds));
    return true;
  }

  /**
   * Reports the queued hints to the journal again. It may miss those that are being delivered, and repeat some that have
   * been. Neither does harm: a restarted node runs anti-entropy, and a hint holds no record.
   */
  *rewrite(budget: RewriteBudget): Steps<void> {
    for (const [peer, queue] of [...this.#queues])
      for (const block of queue.inBlocks())
        for (const hint of block.slice()) {
          while (!budget.take(peer.name.length)) yield;
          if (this.#isOnDisk(hint)) this.#journal?.hintAdded(peer.name, hint);
        }
  }

  /** The number of hints. */
  get size(): number {
    let size = 0;
    for (const queue of this.#queues.values()) size += queue.size;
    return size;
  }

  /** Memory taken by the hints and the fallback records. */
  get byteLength(): number {
    let bytes = REFERENCE_BYTES * this.#references.size;
    for (const { size } of this.#formerReferences) bytes += REFERENCE_BYTES * size;
    for (const queue of this.#queues.values()) bytes += queue.byteLength;
    for (const keyspace of this.#context.keyspaces.values()) bytes += keyspace.fallbackBytes;
    return bytes;
  }

  get holdsFallbackRecords(): boolean {
    return this.#references.size > 0 || this.#formerReferences.length > 0;
  }

  /**
   * Whether any fallback record may be under-replicated. True after a ring change until `tick` has reassigned them all.
   */
  get holdsUnderReplicated(): boolean {
    return this.#underReplicated > 0 || this.#formerReferences.length > 0;
  }

  /** A lower bound for the timestamps of all fallback records; +Infinity if there are none. */
  get minFallbackStamp(): Stamp {
    return this.#minFallbackStamp;
  }

  get queues(): ReadonlyMap<Peer, HintQueue> {
    return this.#queues;
  }

  /** The names of the peers that have a hint for the key. */
  peersOwed(keyspace: Keyspace, slot: number, hash: number): readonly string[] {
    const hint = toHint(keyspace.db, slot, hash);
    const isOwed = (peer: Peer) => this.#references.has(hint) || this.#isOwed(peer, hint);
    return [...this.#queues].filter(([peer, queue]) => queue.has(hint) && isOwed(peer)).map(([peer]) => peer.name);
  }

  /** Stores a hint: this node's record of the key could not be sent to the peer. */
  store(peer: Peer, keyspace: Keyspace, slot: number, hash: number): void {
    const hint = toHint(keyspace.db, slot, hash);
    const queue = this.#queueOf(peer);
    if (!queue.isFull || queue.hasRecent(hint) || this.#hasMemory(MAX_GROWTH_BYTES)) {
      return this.#add(peer, hint, !keyspace.placement.isWrittenHere(slot));
    }
    this.#context.counters.hintsOverflowed++;
    this.#oweSync(peer, 'hint-max-bytes is reached');
  }

  /** Whether the memory limit allows one more fallback record. */
  hasMemoryFor(keyspace: Keyspace, key: Uint8Array, value: Uint8Array | undefined): boolean {
    const recordBytes = key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES;
    if (this.#hasMemory(recordBytes + keyspace.placement.replicaCount * MAX_GROWTH_BYTES)) return true;
    this.#context.counters.hintsOverflowed++;
    if (!this.#isRefusing)
      this.#log.warn('hint-max-bytes is reached: this node accepts no more writes as a fallback replica', {
        keyspace: keyspace.policy.name,
      });
    this.#isRefusing = true;
    return false;
  }

  /**
   * Stores hints for a record that `Keyspace.fallbackStore` holds for these peers. The caller has checked `hasMemoryFor`.
   */
  keep(keyspace: Keyspace, slot: number, hash: number, stamp: Stamp, peers: readonly Peer[]): void {
    this.#minFallbackStamp = Math.min(this.#minFallbackStamp, stamp);
    const hint = toHint(keyspace.db, slot, hash);
    for (const peer of peers) this.#add(peer, hint, true);
  }

  /**
   * Called after a ring change. Fallback records are now held for the current writers of their slots, possibly this
   * node itself. A replica's hints are obsolete if this node or the peer no longer writes the slot:
   * `ownership-handoff.ts` moves those records. There may be millions of hints, so `tick` revalidates them
   * incrementally.
   */
  ringChanged(): void {
    for (const [peer, queue] of this.#queues) {
      if (this.#context.peers.includes(peer)) queue.uncheckAll();
      else {
        this.#queues.delete(peer);
        this.#journal?.peerRemoved(peer.name);
      }
    }
    if (this.#references.size > 0) this.#formerReferences.push(this.#references);
    this.#references = new Map();
    this.#underReplicated = 0;
  }

  /**
   * Drops the references to fallback records that a flush has removed, incrementally if there are many. Their hints are
   * discarded at replay.
   */
  flushed(keyspace: Keyspace): void {
    this.#flushedDbs.add(keyspace.db);
    if (this.#flushSweep === undefined) this.#continueFlushSweep();
  }

  #continueFlushSweep(): void {
    if (this.#flushedDbs.size > 0) this.#flushSweep ??= this.#sweepFlushed();
    if (this.#flushSweep?.next().done === true) this.#flushSweep = undefined;
  }

  *#sweepFlushed(): Steps<void> {
    const dbs = new Set(this.#flushedDbs);
    this.#flushedDbs.clear();
    let visited = 0;
    for (const references of [this.#references, ...this.#formerReferences]) {
      for (const hint of references.keys()) {
        if (dbs.has(dbOf(hint)) && !this.#hasFallbackRecord(hint)) {
          if (references === this.#references) this.#setReferences(hint, 0);
          else references.delete(hint);
        }
        if (++visited % PER_TASK.lookups === 0) yield;
      }
    }
    if (!this.holdsFallbackRecords) this.#dropFallbackStores();
  }

  #hasFallbackRecord(hint: Hint): boolean {
    const { fallbackStore } = this.#context.keyspaces.get(dbOf(hint))!;
    return fallbackStore.firstWithHash(slotOfHint(hint), hashOfHint(hint)) !== NO_RECORD;
  }

  /** Requeues a hint whose handoff has failed. */
  requeue(peer: Peer, hint: Hint, second: number): void {
    this.#queueOf(peer).add(hint, second);
  }

  /**
   * Releases a dequeued hint that was delivered or is obsolete. If the same hint has been added again, that one stays.
   */
  release(peer: Peer, hint: Hint): void {
    if (this.#queues.get(peer)?.hasRecent(hint) !== true) this.#removeFromDisk(peer, hint);
    this.#releaseRecord(hint);
  }

  #releaseRecord(hint: Hint): void {
    const references = this.#references.get(hint);
    if (references === undefined) return;
    this.#setReferences(hint, references - 1);
    if (references === 1) this.#dropRecords(hint);
  }

  /** Sets the reference count of a fallback record. */
  #setReferences(hint: Hint, references: number): void {
    if (this.#isUnderReplicated(hint)) this.#underReplicated--;
    if (references > 0) this.#references.set(hint, references);
    else this.#references.delete(hint);
    if (this.#isUnderReplicated(hint)) this.#underReplicated++;
  }

  /** Expires old hints, and requests the anti-entropy rounds that replace dropped ones. */
  tick(): void {
    this.#reassignSome();
    this.#continueFlushSweep();
    let left = BLOCKS_PER_TICK;
    for (const [peer, queue] of this.#queues) {
      while (left > 0 && queue.checkBlock(hint => this.#isWanted(peer, hint))) left--;
      while (left > 0 && this.#expireSome(peer, queue)) left--;
      if (queue.size === 0) this.#queues.delete(peer);
    }
    this.#reservation.resize(this.byteLength);
    for (const peer of this.#owedSync) {
      if (!peer.reachable || this.#queues.has(peer)) continue;
      this.#owedSync.delete(peer);
      this.#syncWith(peer);
    }
  }

  #add(peer: Peer, hint: Hint, isKept: boolean): void {
    const queue = this.#queueOf(peer);
    if (queue.hasRecent(hint)) return;
    queue.add(hint, this.#nowSeconds());
    if (this.#isOnDisk(hint)) this.#journal?.hintAdded(peer.name, hint);
    this.#context.counters.hintsNoted++;
    if (isKept) this.#setReferences(hint, (this.#references.get(hint) ?? 0) + 1);
  }

  #expireSome(peer: Peer, queue: HintQueue): boolean {
    const nowSeconds = this.#nowSeconds();
    return queue.dropOlderThan(nowSeconds - this.#options.maxAgeMs / 1000, hint => {
      // The record must stay, so its hint's age is reset.
      if (this.#isUnderReplicated(hint)) return queue.add(hint, nowSeconds);
      this.release(peer, hint);
      this.#context.counters.hintsExpired++;
      this.#oweSync(peer, 'hint-max-age is reached');
    });
  }

  /**
   * Whether fewer owners may have the record than the client was promised: the policy's W, or a majority if the client
   * requested more. While the slot moves, any peer that lacks the record may be an owner.
   */
  #isUnderReplicated(hint: Hint): boolean {
    const references = this.#references.get(hint) ?? 0;
    const { placement, writeNeed } = this.#context.keyspaces.get(dbOf(hint))!;
    const majority = resolveCount('quorum', placement.replicaCount);
    return references > 0 && placement.replicaCount - references < Math.max(writeNeed, majority);
  }

  #oweSync(peer: Peer, reason: string): void {
    if (this.#owedSync.has(peer)) return;
    this.#owedSync.add(peer);
    this.#log.warn('hints were dropped: anti-entropy will repair the missed writes', { node: peer.name, reason });
  }

  /** Whether this node and the peer are both writers of the hint's slot. */
  #isOwed(peer: Peer, hint: Hint): boolean {
    const slot = slotOfHint(hint);
    const { placement } = this.#context.keyspaces.get(dbOf(hint))!;
    return placement.isWrittenHere(slot) && placement.writersOf(slot).includes(peer);
  }

  #isWanted(peer: Peer, hint: Hint): boolean {
    const isOwed = this.#isOwed(peer, hint);
    if (!isOwed) this.#removeFromDisk(peer, hint);
    return isOwed;
  }

  #removeFromDisk(peer: Peer, hint: Hint): void {
    if (this.#isOnDisk(hint)) this.#journal?.hintRemoved(peer.name, hint);
  }

  /** Only hints of persistent keyspaces are persisted: the others would refer to nothing after a restart. */
  #isOnDisk(hint: Hint): boolean {
    return this.#context.keyspaces.get(dbOf(hint))?.durability.isOnDisk === true;
  }

  #reassignSome(): void {
    const before = this.#formerReferences[0];
    if (before === undefined) return;
    let left = PER_SLICE.commands;
    for (const hint of before.keys()) {
      if (left-- === 0) return;
      before.delete(hint);
      this.#reassign(hint);
    }
    this.#formerReferences.shift();
    if (!this.holdsFallbackRecords) this.#dropFallbackStores();
  }

  #reassign(hint: Hint): void {
    const keyspace = this.#context.keyspaces.get(dbOf(hint))!;
    const slot = slotOfHint(hint);
    const hash = hashOfHint(hint);
    if (!keyspace.placement.isWrittenHere(slot)) {
      for (const peer of keyspace.placement.writersOf(slot)) this.#add(peer, hint, true);
      return;
    }
    for (const { key, record } of recordsUnder(keyspace.fallbackStore, slot, [hash])) {
      keyspace.store.merge(slot, hash, key, record);
      keyspace.vectors.repaired(slot);
      keyspace.fallbackStore.remove(slot, hash, key);
    }
  }

  /** Removes the fallback records of a hint that no peer needs any more. */
  #dropRecords(hint: Hint): void {
    if (this.#formerReferences.some(before => before.has(hint))) return;
    this.#isRefusing = false;
    const { fallbackStore } = this.#context.keyspaces.get(dbOf(hint))!;
    const slot = slotOfHint(hint);
    const hash = hashOfHint(hint);
    for (const { key } of recordsUnder(fallbackStore, slot, [hash])) fallbackStore.remove(slot, hash, key);
    if (!this.holdsFallbackRecords) this.#dropFallbackStores();
  }

  #dropFallbackStores(): void {
    this.#minFallbackStamp = Number.POSITIVE_INFINITY;
    for (const keyspace of this.#context.keyspaces.values()) keyspace.dropFallbackStore();
  }

  #queueOf(peer: Peer): HintQueue {
    return this.#queues.getOrInsertComputed(peer, () => new HintQueue());
  }

  #hasMemory(moreBytes: number): boolean {
    return (
      this.byteLength + moreBytes <= Math.min(this.#options.maxBytes, MAX_MEMORY_SHARE * this.#memory.limits.totalBytes)
    );
  }

  #nowSeconds(): number {
    return Math.floor(this.#context.clock.monotonicMs() / 1000);
  }
}
