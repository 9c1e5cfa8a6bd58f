import type { ActorIndex } from '../../clock/actors.ts';
import { NO_STAMP, type Stamp, wallMsOf } from '../../clock/hybrid-clock.ts';
import type { Dot } from '../../clock/version-vector.ts';
import { Histogram } from '../../lib/histogram.ts';
import { slotOf } from '../../lib/slots.ts';
import { ConflictJournal } from '../../store/conflict-journal.ts';
import { DetachedFound } from '../../store/detached-found.ts';
import { TOO_MANY_COUNTER_ACTORS, unitsOf } from '../../store/increment.ts';
import { scanPositionOf } from '../../store/key-page.ts';
import { asOf, conditionHolds, type Mutation, refusalOf, resolveExpiry } from '../../store/mutation.ts';
import type { KeyCall } from '../../store/operation.ts';
import type { Found, Outcome } from '../../store/outcome.ts';
import { dotsOf, NEVER } from '../../store/record.ts';
import { MAX_INLINE_VALUE } from '../../store/record-layout.ts';
import { NO_RECORD, RecordStore } from '../../store/record-store.ts';
import { beginningOf } from '../../store/recreated-keys.ts';
import { StoredFound } from '../../store/stored-found.ts';
import { stampOf } from '../../store/versions.ts';
import { CrdtCollections, collectionTime, commandTimeOf, type Effect } from '../crdt/crdt-collections.ts';
import type { RecordChange } from '../crdt/record-changes.ts';
import type { Durability } from '../durability.ts';
import type { EngineHost } from '../engine-host.ts';
import { withDefaultExpiry } from '../eviction/default-ttl.ts';
import type { RecordEvictor } from '../eviction/record-evictor.ts';
import { type KeyspacePolicy, mayEvictByAge } from '../policy.ts';
import { hasTooManyTombstones } from '../tombstone-limit.ts';
import { ChangeLog, type LoggedWrite } from './change-log.ts';
import { type CutExpiry, expiriesCutBy } from './cut-expiries.ts';
import { type Change, fillsMessage } from './messages.ts';
import { SummaryVector } from './summary-vector.ts';

/** How much of its summary vector a node stores: an unusable part, everything, or everything but corrupt entries. */
export const COVERAGES = ['partial', 'complete', 'damaged'] as const;
export type Coverage = (typeof COVERAGES)[number];

export interface SummaryJournal {
  summaryChanged(summary: SummaryVector, coverage: Coverage): void;
}

/** This node's replica of a mirror keyspace: all keys, and a summary vector of the writes that they include. */
export class MirrorKeyspace {
  readonly policy: KeyspacePolicy;
  readonly durability: Durability;
  readonly store: RecordStore;
  readonly collections: CrdtCollections;
  readonly conflicts: ConflictJournal;
  readonly log = new ChangeLog();
  /** See `MirrorLag`. */
  readonly delays = new Histogram();
  /** `MirrorDatabase` sets it at once. */
  evictor!: RecordEvictor;
  readonly #host: EngineHost;
  readonly #self: ActorIndex;
  readonly #found = new StoredFound();
  #summary = new SummaryVector();
  #journal: SummaryJournal | undefined;
  #stableUpTo: Stamp = NO_STAMP;
  #redundantCopies = 0;
  #coverage: Coverage = 'partial';
  /** During a repair: the summary vector from before the disk corrupted an entry. */
  #beforeRepair: SummaryVector | undefined;

  constructor(policy: KeyspacePolicy, host: EngineHost, conflictJournalBytes: number) {
    this.policy = policy;
    this.#host = host;
    this.#self = host.actors.intern(host.actor);
    this.durability = host.durabilityOf(policy.durability);
    this.conflicts = new ConflictJournal(conflictJournalBytes);
    this.store = new RecordStore({ actors: host.actors, hashKey: host.hashKey, conflicts: this.conflicts });
    this.collections = new CrdtCollections(this.store, this.conflicts, host.commandFailed, () =>
      host.allSupport('generations'),
    );
    this.collections.defaultTtlMs = policy.ttlMs ?? 0;
  }

  /** Which writes this node has. */
  get summary(): SummaryVector {
    return this.#summary;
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

  /** Whether tombstones use too much memory to keep waiting for a member that is down. */
  get hasTooManyTombstones(): boolean {
    return hasTooManyTombstones(this, this.policy.maxMemoryBytes);
  }

  /** False during a full resync or a repair. */
  get isComplete(): boolean {
    return this.#coverage !== 'partial' && !this.isRepairing;
  }

  get isRepairing(): boolean {
    return this.#beforeRepair !== undefined;
  }

  /** Persists the summary vector now, and whenever writes arrive from other nodes. */
  setJournal(journal: SummaryJournal): void {
    this.#journal = journal;
    this.#persistSummary();
  }

  /** Discards everything to start a full resync, after a loss of data or too much lag. */
  beginResync(): void {
    this.#coverage = 'partial';
    this.#beforeRepair = undefined;
    this.store.clear();
    this.#summary = new SummaryVector();
    this.log.reset(NO_STAMP);
    this.#persistSummary();
  }

  /** Marks the replica complete, because there is no node to resync from. */
  declareComplete(): void {
    this.#coverage = 'complete';
    this.#persistSummary();
  }

  /** Records that all members have every write up to this timestamp. */
  markStable(upTo: Stamp): void {
    if (upTo <= this.#stableUpTo) return;
    this.#stableUpTo = upTo;
    this.log.discard(upTo);
  }

  /** Records that this node has every write up to this timestamp. */
  raiseBase(base: Stamp): void {
    if (base <= this.#summary.base) return;
    this.#summary.raiseBase(base);
    this.#persistSummary();
  }

  /** The key's live value. Valid until the store changes. */
  find(slot: number, key: Uint8Array, wantsEncoding = false, wallMs = this.#host.clock.wallMs()): Found | undefined {
    const string = this.findString(slot, key, wallMs);
    if (string !== undefined || !this.collections.has(slot, key)) return string;
    return this.collections.find(key, collectionTime(wallMs, this.#host.stamps), wantsEncoding);
  }

  findString(slot: number, key: Uint8Array, wallMs?: number): Found | undefined {
    const ref = this.store.find(slot, this.store.hashOf(key), key);
    return ref !== NO_RECORD && this.store.isLive(ref, wallMs ?? this.#host.clock.wallMs())
      ? this.#found.at(this.store, ref)
      : undefined;
  }

  /** Changes a key if the mutation's condition holds. */
  change(slot: number, key: Uint8Array, mutation: Mutation): Outcome {
    // The clock is read once, so that the key cannot expire between the check and the write.
    const wallMs = this.#host.clock.wallMs();
    const nowMs = collectionTime(wallMs, this.#host.stamps);
    const found = this.find(slot, key, false, wallMs);
    const refusal = refusalOf(mutation, found);
    if (refusal !== undefined) return refusal;
    if (mutation.kind === 'add' && !this.store.canIncrement(slot, this.store.hashOf(key), key, this.#self))
      return TOO_MANY_COUNTER_ACTORS;
    const applied = conditionHolds(mutation, found);
    const before = found && DetachedFound.copyOf(found, mutation.returnBefore === true);
    const resolved = asOf(resolveExpiry(mutation, found), wallMs);
    // DEL also deletes fields that have expired here but may be live on another node.
    if (this.collections.has(slot, key) && (applied || mutation.kind === 'delete'))
      this.#applyWrite(slot, this.collections.changesFor(key, resolved, found, nowMs), resolved, before);
    else if (applied) this.#applyWrite(slot, [{ key, mutation: resolved }], resolved, before);
    return { status: 'written', applied, before };
  }

  #applyWrite(slot: number, changes: readonly RecordChange[], written: Mutation, before: Found | undefined): void {
    const { ttlMs } = this.policy;
    if (!ttlMs) return this.applyAll(slot, changes);
    this.applyAll(slot, withDefaultExpiry(changes, written, before, Math.floor(this.#host.clock.wallMs()) + ttlMs));
  }

  /** Runs a command on a hash, set or sorted set, without applying its changes. */
  call(operation: KeyCall): Effect {
    const string = this.findString(operation.slot, operation.key);
    const { hasCommandEvents } = this.#host.keyspaceEvents;
    return this.collections.call(
      operation,
      string,
      commandTimeOf(this.#host.clock, this.#host.stamps),
      this.#self,
      hasCommandEvents,
    );
  }

  applyAll(slot: number, changes: readonly RecordChange[]): void {
    for (const { key, mutation } of changes) this.#apply(slot, key, mutation);
  }

  set(slot: number, key: Uint8Array, value: Uint8Array): void {
    const hash = this.store.hashOf(key);
    const stamp = this.#nextStamp();
    this.store.putValue(slot, hash, key, value, stamp, this.#self, NEVER);
    this.#logOwnWrite(stamp, slot, hash);
  }

  /** Deletes all keys, or for eviction those up to a timestamp in the past. */
  flush(upTo?: Stamp): void {
    const stamp = this.#nextStamp();
    this.#summary.flush(upTo ?? stamp);
    this.#summary.raise(this.#self, stamp);
    this.#flushStore();
    this.#persistSummary();
  }

  /** Merges a delta atomically, in one event-loop iteration. @param summary the sender's summary vector. */
  merge(changes: readonly Change[], summary: SummaryVector): void {
    // A cache evicts the counters that a flush cuts.
    const cut = mayEvictByAge(this.policy) ? [] : expiriesCutBy(this.store, summary.flushedUpTo);
    this.#adoptFlush(summary);
    const news: LoggedWrite[] = [];
    for (const change of changes) {
      if (!this.#mergeOne(change, summary.base)) continue;
      const position = scanPositionOf(slotOf(change.key), this.store.hashOf(change.key));
      for (const { actor, stamp } of writesIn(change, summary))
        if (!this.#summary.has({ actor, stamp })) news.push({ actor, stamp, position });
    }
    // The log needs each actor's writes in timestamp order.
    for (const { actor, stamp, position } of news.sort((a, b) => a.stamp - b.stamp))
      this.log.add(actor, stamp, position);
    const wallMs = this.#host.clock.wallMs();
    for (const { stamp } of news) this.delays.add(Math.max(0, wallMs - wallMsOf(stamp)));
    this.#summary.join(summary);
    this.#persistSummary();
    if (this.#host.clock.cannotTimestampReason === undefined) for (const expiry of cut) this.#rewriteExpiry(expiry);
  }

  /** Does nothing if the delta has brought an expiry or a new value. */
  #rewriteExpiry({ slot, key, atMs }: CutExpiry): void {
    const { store } = this;
    const ref = store.find(slot, store.hashOf(key), key);
    if (ref === NO_RECORD || store.isTombstone(ref) || store.expiryOf(ref) !== undefined) return;
    const counter = store.counterOf(ref);
    if (counter !== undefined && counter.base === undefined)
      this.#apply(slot, key, { kind: 'expire', atMs, condition: 'always' });
  }

  /**
   * Whether a counter is involved, and the change began after the local record. The sender may then have flushed or
   * collected that record, which only its summary vector shows.
   */
  mayBeRecreated({ key, record }: Change): boolean {
    const { store } = this;
    const ref = store.find(slotOf(key), store.hashOf(key), key);
    if (ref === NO_RECORD || (record.counter ?? store.counterOf(ref)) === undefined) return false;
    return beginningOf(record) > store.beginningOf(ref);
  }

  /**
   * Stores keys during a full resync or a repair, or while loading from disk.
   *
   * @param summary the sender's summary vector, if it has arrived.
   */
  load(changes: readonly Change[], summary?: SummaryVector): void {
    if (summary !== undefined) this.#adoptFlush(summary);
    for (const change of changes) {
      this.#mergeOne(change, summary?.base ?? NO_STAMP);
      // The log does not list this write. After a repair, the summary vector may not include it either.
      this.log.discard(stampOf(change.record));
    }
  }

  /** Marks the load as finished. @param summary the writes that the loaded keys include. */
  endLoading(summary: SummaryVector, coverage: Coverage = 'complete'): void {
    this.#summary = summary;
    this.#coverage = coverage;
    this.#beforeRepair = undefined;
    this.#flushStore();
    this.log.discard(summary.greatest);
    this.#persistSummary();
  }

  /**
   * Starts a repair after the disk has corrupted an unknown entry. This node claims no writes and fetches all keys
   * again. It merges them into its own, because it may have writes that no other node has.
   *
   * @param summary its previous summary vector.
   */
  beginRepair(summary: SummaryVector): void {
    this.#coverage = 'damaged';
    this.#beforeRepair = summary;
    this.#adoptFlush(summary);
  }

  /** Records that all keys of a peer were loaded. @param summary the peer's summary vector. */
  markRepaired(summary: SummaryVector): void {
    this.#summary.join(summary);
    if (this.#summary.includes(this.#beforeRepair!)) this.endRepair();
  }

  /**
   * If the peers lacked writes that this node had, the corrupt entry may still be missing, and the next restart repairs
   * again.
   */
  endRepair(): void {
    const before = this.#beforeRepair!;
    const coverage = this.#summary.includes(before) ? 'complete' : 'damaged';
    this.#summary.join(before);
    this.endLoading(this.#summary, coverage);
  }

  /**
   * @param sendersBase the sender has every write up to this timestamp.
   * @returns whether the local record has changed.
   */
  #mergeOne({ key, record }: Change, sendersBase: Stamp): boolean {
    const { store } = this;
    const slot = slotOf(key);
    const hash = store.hashOf(key);
    this.#host.stamps.observe(stampOf(record));
    // This node had the write, a later write deleted the key, and the tombstone was collected. If the record's expiry
    // is new, however, the value had only expired here, and another node extended its TTL in time.
    const isKnown = dotsOf(record).every(dot => this.#summary.has(dot));
    const ref = store.find(slot, hash, key);
    if (isKnown && ref === NO_RECORD) return false;
    // Members collect a tombstone at different times, and two lives of a counter must not merge (`recreated-keys.ts`).
    // If a node had the earlier record and its own is not built on that, it has collected it.
    if (ref !== NO_RECORD && (record.counter ?? store.counterOf(ref)) !== undefined) {
      if (stampOf(record) <= this.#summary.base && stampOf(record) < store.beginningOf(ref)) return false;
      const newest = store.newestStampOf(ref);
      const mayBeCollected = newest <= sendersBase && (store.isTombstone(ref) || store.expiryAtMs(ref) !== NEVER);
      if (mayBeCollected && newest < beginningOf(record)) store.remove(slot, hash, key);
    }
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
    if (mutation.kind === 'set')
      this.store.putValue(slot, hash, key, mutation.value, stamp, this.#self, mutation.expiry as number);
    else if (mutation.kind === 'delete') this.store.putValue(slot, hash, key, undefined, stamp, this.#self, NEVER);
    else if (mutation.kind === 'add') {
      const dot = { actor: this.#self, stamp };
      this.store.addUnits(slot, hash, key, unitsOf(mutation), dot, mutation.readAtMs ?? this.#host.clock.wallMs());
    } else this.store.setExpiry(slot, hash, key, mutation.atMs, stamp, this.#self);
    this.#logOwnWrite(stamp, slot, hash);
  }

  /** Must precede a merge, or a counter from after the flush would merge with its flushed predecessor. */
  #adoptFlush({ flushedUpTo }: SummaryVector): void {
    this.#summary.flush(flushedUpTo);
    this.#flushStore();
  }

  #flushStore(): void {
    const { flushedUpTo } = this.#summary;
    if (flushedUpTo <= this.store.flushedUpTo) return;
    this.#host.stamps.observe(flushedUpTo);
    this.evictor.applyFlush(flushedUpTo);
    this.conflicts.dropUpTo(flushedUpTo);
  }

  #persistSummary(): void {
    // Peers assume that they have every write up to the base, so this node's next timestamp must be higher, even with a
    // slow clock.
    this.#host.stamps.observe(this.#summary.base);
    this.#journal?.summaryChanged(this.#beforeRepair ?? this.#summary, this.#coverage);
  }

  #nextStamp(atMs = this.#host.clock.stampMs()): Stamp {
    return this.#host.stamps.next(atMs);
  }

  #logOwnWrite(stamp: Stamp, slot: number, hash: number): void {
    this.#summary.raise(this.#self, stamp);
    this.log.add(this.#self, stamp, scanPositionOf(slot, hash));
  }
}

/**
 * The dots under which the change log lists this change. For a plain record that is its newest dot. A counter also
 * records resets by writes that it does not name, so it is listed under every actor's latest write.
 */
function writesIn({ record }: Change, received: SummaryVector): readonly Dot[] {
  const { counter } = record;
  if (counter === undefined) return [record.expiry?.dot ?? record.dot];
  if (counter.totals.every(({ replacedStamp }) => replacedStamp === NO_STAMP)) return dotsOf(record);
  return [...dotsOf(record), ...[...received.entries].map(([actor, stamp]) => ({ actor, stamp }))];
}
