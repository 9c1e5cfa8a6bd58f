import type { ActorIndex, Actors } from '../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../clock/hybrid-clock.ts';
import type { Dot, VersionVector } from '../clock/version-vector.ts';
import { type Digest, EMPTY_DIGEST } from '../digest/contribution.ts';
import { LEAF_STEP, leafBitsFor } from '../digest/merkle-leaves.ts';
import type { SlotDigests } from '../digest/slot-digests.ts';
import { assert } from '../lib/assert.ts';
import { copyBytes } from '../lib/byte-range.ts';
import { clientKeyOf, isFieldKey } from '../lib/field-key.ts';
import type { HashKey } from '../lib/half-sip-hash.ts';
import { NO_BYTES } from '../lib/own-bytes.ts';
import { slotOf } from '../redis/slots.ts';
import type { HitLog } from './hit-log.ts';
import { DroppedTables } from './memory/dropped-tables.ts';
import { KeyHasher } from './memory/key-hasher.ts';
import { KeyIndex } from './memory/key-index.ts';
import { PackedRecords, type RecordRef } from './memory/packed-records.ts';
import { RecordCursor } from './memory/record-cursor.ts';
import { MAX_INLINE_VALUE } from './memory/record-layout.ts';
import { Slab } from './memory/slab.ts';
import { SlotAccounts } from './memory/slot-accounts.ts';
import type { SlotSet } from './memory/slot-set.ts';
import { LAST_HASH, NO_CELL } from './memory/slot-table.ts';
import { SlotWalk, visitFrom } from './memory/slot-walk.ts';
import type { FieldObserver, KeyWatcher, RecordJournal } from './observers.ts';
import type { ConflictJournal } from './records/conflict-journal.ts';
import { type Counter, MAX_TOTALS } from './records/counter-crdt.ts';
import {
  afterFlush,
  DELETED,
  type Expiry,
  NEVER,
  type StoredRecord,
  withDeletion,
  withIncrement,
} from './records/record.ts';
import { type MergeOutcome, RecordMerger } from './records/record-merger.ts';
import type { ValueSink } from './records/value-type.ts';

export { MAX_EXPECTED } from './memory/key-index.ts';
export type { RecordRef } from './memory/packed-records.ts';
export type { MergeOutcome } from './records/record-merger.ts';

export const NO_RECORD: RecordRef = 0;

interface StoreOptions {
  readonly actors: Actors;
  readonly hashKey: HashKey;
  readonly conflicts?: ConflictJournal;
  /** Whether to maintain `digests`, for anti-entropy. By default it does. */
  readonly hasDigests?: boolean;
}

/**
 * The records of one keyspace, off the JavaScript heap: per slot a hash table (`slot-table.ts`) of refs to packed
 * records (`record-layout.ts`) in a slab (`slab.ts`). Every change updates the slot's digest.
 *
 * In all methods `slot` is `slotOf(key)` and `hash` is `hashOf(key)`, which callers already have. A `RecordRef` is
 * valid until the next change of the store.
 */
export class RecordStore {
  readonly actors: Actors;
  readonly hashKey: HashKey;
  readonly #hasher: KeyHasher;
  /** Two spare pages: while keys are loaded in order, each slot's table moves from one unused size class to the next. */
  readonly #slab = new Slab(undefined, 2);
  readonly #records = new PackedRecords(this.#slab);
  readonly #merger: RecordMerger;
  readonly #accounts: SlotAccounts;
  readonly #index = new KeyIndex(this.#records, this.#slab);
  readonly #dropped = new DroppedTables(this.#records, this.#index);
  readonly #cursor = new RecordCursor();
  readonly #expiryWalk = new SlotWalk();
  #expiredCount = 0;
  #collectedCount = 0;
  #flushedUpTo: Stamp = NO_STAMP;
  readonly #compactionWalk = new SlotWalk();
  readonly #conflicts: ConflictJournal | undefined;
  #journal: RecordJournal | undefined;
  /** Not notified of dropped slots, nor of removed tombstones. */
  watcher: KeyWatcher | undefined;
  fieldObserver: FieldObserver | undefined;
  /** Set while other replicas need to know this node's hits. */
  hitLog: HitLog | undefined;

  constructor(options: StoreOptions) {
    this.#conflicts = options.conflicts;
    this.actors = options.actors;
    this.hashKey = options.hashKey;
    this.#hasher = new KeyHasher(options.hashKey);
    this.#merger = new RecordMerger(options.actors, this.#records);
    this.#accounts = new SlotAccounts(options.actors, this.#records, options.hasDigests ?? true);
  }

  /** Notifies the journal of every change from now on. */
  setJournal(journal: RecordJournal): void {
    this.#journal = journal;
  }

  /** An empty store with the same hash key and actors, and without a journal. */
  createEmpty(hasDigests = this.#accounts.hasDigests): RecordStore {
    return new RecordStore({ actors: this.actors, hashKey: this.hashKey, hasDigests });
  }

  /** An empty store that takes over the journal and the statistics. This one keeps its records, for reading. */
  handOver(): RecordStore {
    const successor = this.createEmpty();
    successor.#journal = this.#journal;
    successor.#expiredCount = this.#expiredCount;
    return successor;
  }

  /** The timestamp of the last flush; 0 if there was none. Every stored record has a higher one. */
  get flushedUpTo(): Stamp {
    return this.#flushedUpTo;
  }

  /**
   * Removes every value and tombstone with a timestamp up to `stamp`, and rejects them from now on. Only slots that
   * have both earlier and later writes are scanned.
   */
  flush(stamp: Stamp): void {
    if (stamp <= this.#flushedUpTo) return;
    this.#flushedUpTo = stamp;
    if (!this.hasRecordsAfter(stamp)) return this.clear();
    let hasDroppedSlot = false;
    for (const slot of this.slotsFlushedBy(stamp)) {
      if (this.newestStampIn(slot) > stamp) this.#flushSlot(slot, stamp);
      else hasDroppedSlot = this.dropSlot(slot) > 0 || hasDroppedSlot;
    }
    if (hasDroppedSlot) this.watcher?.changedAll();
  }

  /** Whether a flush up to this timestamp may leave any record. */
  hasRecordsAfter(stamp: Stamp): boolean {
    return this.slots.toArray().some(slot => this.newestStampIn(slot) > stamp);
  }

  /** The slots that a flush up to this timestamp may change. */
  slotsFlushedBy(stamp: Stamp): readonly number[] {
    return this.slots.toArray().filter(slot => this.oldestStampIn(slot) <= stamp);
  }

  /** A flush up to a lower timestamp changes nothing in the slot, which must have records. */
  oldestStampIn(slot: number): Stamp {
    return this.#accounts.oldestStampIn(slot);
  }

  /** A flush up to this timestamp empties the slot. */
  newestStampIn(slot: number): Stamp {
    return this.#accounts.newestStampIn(slot);
  }

  #flushSlot(slot: number, stamp: Stamp): void {
    const flushed: { readonly hash: number; readonly key: Buffer; readonly left: StoredRecord | undefined }[] = [];
    let oldestKept = Number.POSITIVE_INFINITY;
    this.scan(slot, 0, Number.POSITIVE_INFINITY, (ref, hash) => {
      const oldest = this.#accounts.oldestStampOf(ref);
      if (oldest > stamp) oldestKept = Math.min(oldestKept, oldest);
      else {
        const left = this.stampOf(ref) <= stamp ? undefined : afterFlush(this.actors, this.read(ref), stamp);
        flushed.push({ hash, key: this.keyOf(ref), left });
      }
    });
    this.#accounts.setOldestStamp(slot, oldestKept);
    for (const { hash, key, left } of flushed) {
      this.remove(slot, hash, key);
      if (left !== undefined) this.merge(slot, hash, key, left);
    }
  }

  /** The digest of each slot's dots. */
  get digests(): SlotDigests {
    return this.#accounts.digests;
  }

  /**
   * The digest of the slot's records whose hash is in [`fromHash`, `fromHash` + 2^`rangeBits`). `fromHash` is a
   * multiple of 2^`rangeBits`.
   */
  digestOfRange(slot: number, fromHash: number, rangeBits: number): Digest {
    const table = this.#index.tableOf(slot);
    if (table === undefined) return EMPTY_DIGEST;
    return this.digests.ofRange(slot, fromHash, rangeBits) ?? this.#accounts.digestOfRange(table, fromHash, rangeBits);
  }

  /**
   * The digest of the slot's live records. Unlike `digests`, it does not depend on which tombstones a replica has
   * collected.
   */
  digestOfLive(slot: number, wallMs: number): Digest {
    const hasOthers = this.#accounts.tombstoneSlots.has(slot) || this.#accounts.expiringSlots.has(slot);
    const table = hasOthers ? this.#index.tableOf(slot) : undefined;
    if (table === undefined) return this.digests.of(slot);
    return this.#accounts.digestOfRange(table, 0, 32, ref => this.isLive(ref, wallMs));
  }

  /** The record's contribution to digests: a hash of its key and version. */
  digestOf(hash: number, ref: RecordRef): Digest {
    return this.#accounts.digestOf(hash, ref);
  }

  /** The hash that orders tables and digests. Nodes with the same `hashKey` agree on it. */
  hashOf(key: Uint8Array): number {
    return this.#hasher.hashOf(key);
  }

  /** Records with a value, including expired ones that have not been swept yet. */
  get keyCount(): number {
    return this.#accounts.valueCount;
  }

  /** Records without a value. */
  get tombstoneCount(): number {
    return this.#accounts.recordCount - this.#accounts.valueCount;
  }

  /** Expired values dropped since the store was created. */
  get expiredCount(): number {
    return this.#expiredCount;
  }

  /** Tombstones removed one by one since the store was created. */
  get collectedCount(): number {
    return this.#collectedCount;
  }

  /** Bytes of the records without a value, and of their share of the tables. */
  get tombstoneBytes(): number {
    const { recordCount, tombstoneBytes } = this.#accounts;
    return tombstoneBytes + (this.#index.usedBytes * this.tombstoneCount) / Math.max(1, recordCount);
  }

  /** Records with a value and an expiry. */
  get expiringCount(): number {
    return this.#accounts.expiringCount;
  }

  expiringIn(slot: number): number {
    return this.#accounts.expiringIn(slot);
  }

  /** Bytes of records, large values and tables. */
  get usedBytes(): number {
    return this.#slab.usedBytes + this.#records.largeBytes + this.#index.largeBytes;
  }

  /** Bytes reserved for records, large values and tables. */
  get reservedBytes(): number {
    return this.#slab.reservedBytes + this.#records.largeBytes + this.#index.largeBytes;
  }

  /**
   * Whether more values fit. Tables and records of up to 16 KiB are limited to 32 GiB; larger records are unlimited.
   */
  get hasSpace(): boolean {
    return this.#slab.hasSpace;
  }

  /** `keyCount` of one slot. */
  slotCount(slot: number): number {
    return this.#accounts.valuesIn(slot);
  }

  /**
   * The latest expiry, in Unix milliseconds, among the values dropped since the last call; `NEVER` if there is none. A
   * future time means that a fast clock has dropped values too early (`isPrematurelyExpired`).
   */
  takeLatestDroppedExpiryMs(): number {
    return this.#accounts.takeLatestDroppedExpiryMs();
  }

  /** The first slot at or after `slot` that has a tombstone, or -1. */
  tombstoneSlotFrom(slot: number): number {
    return this.#accounts.tombstoneSlots.firstFrom(slot);
  }

  /** The slots that have records. */
  get slots(): SlotSet {
    return this.#index.slots;
  }

  /** The slots that have values with an expiry. */
  get expiringSlots(): SlotSet {
    return this.#accounts.expiringSlots;
  }

  get hasCounters(): boolean {
    return this.#records.hasCounters;
  }

  /** Records of one slot, including tombstones. */
  slotRecords(slot: number): number {
    return this.#index.countOf(slot);
  }

  /** The key's record, perhaps a tombstone, or `NO_RECORD`. */
  find(slot: number, hash: number, key: Uint8Array): RecordRef {
    return this.#index.refAt(slot, this.#index.locate(slot, hash, key));
  }

  /**
   * Moves the store's one cursor to a key. Repeated calls with the same object neither hash nor search again, so its
   * bytes must not change until `releaseCursor`. The result is valid until the next call or change.
   */
  seek(key: Uint8Array): Readonly<RecordCursor> {
    const cursor = this.#cursor;
    if (cursor.key !== key || cursor.isStale) this.#moveCursor(key);
    return cursor;
  }

  #moveCursor(key: Uint8Array): void {
    const cursor = this.#cursor;
    if (cursor.key !== key) this.#hasher.position(cursor, key);
    cursor.isStale = false;
    cursor.cell = this.#index.locate(cursor.slot, cursor.hash, key);
    cursor.ref = this.#index.refAt(cursor.slot, cursor.cell);
    if (cursor.ref !== NO_RECORD) this.#records.decode(cursor);
  }

  /** Drops the cursor's references, which may keep a large request or a deleted value in memory. */
  releaseCursor(): void {
    this.#cursor.key = undefined;
    this.#cursor.bytes = NO_BYTES;
  }

  /** The record of some key with this hash, or `NO_RECORD`. There is rarely more than one. */
  firstWithHash(slot: number, hash: number): RecordRef {
    return this.#index.refAt(slot, this.#index.firstWithHash(slot, hash));
  }

  /**
   * Queues a key for prefetching into the CPU cache. Call `load` after at most `MAX_EXPECTED` keys, and before the
   * store changes.
   */
  expect(slot: number, hash: number): void {
    this.#index.expect(slot, hash);
  }

  load(): void {
    this.#index.load();
  }

  /** Prefetches these keys, whose bytes must not change afterwards. */
  lookAhead(keys: readonly (Uint8Array | undefined)[]): void {
    this.#hasher.clear();
    for (const key of keys) {
      if (key === undefined) continue;
      const slot = slotOf(key);
      this.expect(slot, this.#hasher.hashAhead(key, slot));
    }
    this.load();
  }

  /** Whether the record has no value: it was deleted, or its value was dropped after it expired. */
  isTombstone(ref: RecordRef): boolean {
    return !this.#records.hasValue(ref);
  }

  /** Whether the record has a value that has not expired. */
  isLive(ref: RecordRef, wallMs: number): boolean {
    return this.#records.hasValue(ref) && !this.#isExpired(ref, wallMs);
  }

  /** Whether a fast clock dropped the value before its expiry. The record then does not show whether the key exists. */
  isPrematurelyExpired(ref: RecordRef, wallMs: number): boolean {
    return !this.#records.hasValue(ref) && this.#records.expiryAtMs(ref) > wallMs;
  }

  stampOf(ref: RecordRef): Stamp {
    return this.#records.stampOf(ref);
  }

  actorOf(ref: RecordRef): ActorIndex {
    return this.#records.actorOf(ref);
  }

  dotOf(ref: RecordRef): Dot {
    return this.#records.dotOf(ref);
  }

  /** The timestamp of the first write that the record is built on. */
  beginningOf(ref: RecordRef): Stamp {
    return this.#accounts.oldestStampOf(ref);
  }

  /** The highest timestamp of the record's value and expiry. A new write must exceed it to win. */
  newestStampOf(ref: RecordRef): Stamp {
    return Math.max(this.#records.stampOf(ref), this.#records.expiryStamp(ref));
  }

  /** Unix milliseconds; `NEVER` if the record does not expire. */
  expiryAtMs(ref: RecordRef): number {
    return this.#records.expiryAtMs(ref);
  }

  expiryOf(ref: RecordRef): Expiry | undefined {
    return this.#records.expiryOf(ref);
  }

  vectorOf(ref: RecordRef): VersionVector {
    return this.#records.vectorOf(ref);
  }

  /** Undefined if the key was never incremented. */
  counterOf(ref: RecordRef): Counter | undefined {
    return this.#records.counterOf(ref);
  }

  /** Length of the value in bytes; 0 without one. */
  valueLength(ref: RecordRef): number {
    return this.#records.valueLength(ref);
  }

  /** Passes the record's value to the sink without a copy. @returns whether it is large, so that the sink may keep it. */
  writeValue(ref: RecordRef, sink: ValueSink): boolean {
    return this.#records.writeValue(ref, sink);
  }

  /** A value that the caller may keep: a copy, or the immutable large Buffer. Undefined for a tombstone. */
  valueOf(ref: RecordRef): Uint8Array | undefined {
    return this.#records.valueOf(ref);
  }

  /** The value as a view, valid until the next change of the store. The record must have a value. */
  valueInPlace(ref: RecordRef): Buffer {
    return this.#records.valueView(ref)!;
  }

  /** A copy of the key. */
  keyOf(ref: RecordRef): Buffer {
    return this.#records.keyOf(ref);
  }

  /** The key as a view, valid until the next change of the store. */
  keyInPlace(ref: RecordRef): Buffer {
    return this.#records.keyView(ref);
  }

  /** The record's hit counter (`hit-counter.ts`). Reads and overwrites raise it, and eviction lowers it. */
  hitsOf(ref: RecordRef): number {
    return this.#records.hitsOf(ref);
  }

  setHits(ref: RecordRef, hits: number): void {
    this.#records.setHits(ref, hits);
  }

  /** A client uses the record's value. */
  countHit(ref: RecordRef): void {
    this.#records.countHit(ref);
    this.hitLog?.add(this, ref);
  }

  /** A client of another replica has used the value of a key with this hash. */
  countRemoteHit(slot: number, hash: number): void {
    const ref = this.firstWithHash(slot, hash);
    if (ref !== NO_RECORD && this.#records.hasValue(ref)) this.#records.countHit(ref);
  }

  bytesOf(ref: RecordRef): number {
    return this.#records.lengthWithoutValue(ref) + this.#records.valueLength(ref);
  }

  isField(ref: RecordRef): boolean {
    return this.#records.firstKeyByte(ref) === 0 && isFieldKey(this.#records.keyView(ref));
  }

  /** A copy of the record. */
  read(ref: RecordRef): StoredRecord {
    return this.#records.read(ref);
  }

  /**
   * Stores a coordinator's own write, which has a higher timestamp than the stored record and supersedes it.
   *
   * @param value undefined deletes the key. A large value is kept by reference and must be immutable.
   * @param expiryAtMs Unix milliseconds, or `NEVER`; the expiry shares the value's dot.
   */
  putValue(
    slot: number,
    hash: number,
    key: Uint8Array,
    value: Uint8Array | undefined,
    stamp: Stamp,
    actor: ActorIndex,
    expiryAtMs: number,
  ): RecordRef {
    this.#merger.draft.setValue(value, stamp, actor, expiryAtMs);
    return this.#supersede(slot, hash, key);
  }

  /**
   * Stores `source[start, end)` as the key's value, in place if it fits, and keeps no version vector. Only for a store
   * with a single writer, which has no digests, watcher or fields, and is never flushed by timestamp. Uses the cursor.
   */
  overwrite(
    key: Uint8Array,
    source: Uint8Array,
    start: number,
    end: number,
    stamp: Stamp,
    actor: ActorIndex,
    expiryAtMs: number,
  ): void {
    const cursor = this.seek(key);
    const { slot, ref } = cursor;
    if (ref !== NO_RECORD && cursor.actor === actor && this.#records.reuse(cursor, end - start, stamp, expiryAtMs)) {
      copyBytes(source, start, cursor.bytes, cursor.start, end - start);
      if (expiryAtMs !== NEVER) this.#accounts.earliestExpiryMs = Math.min(this.#accounts.earliestExpiryMs, expiryAtMs);
      this.#journal?.recordStored(slot, key, this.#records.read(ref, partOf(source, start, end)));
    } else {
      this.#merger.draft.setValue(partOf(source, start, end), stamp, actor, expiryAtMs);
      this.#storeDraft(slot, cursor.hash, key, cursor.cell);
    }
  }

  /** Like `putValue`, for a complete record. Its vector is joined with the superseded record's vector. */
  put(slot: number, hash: number, key: Uint8Array, record: StoredRecord): void {
    this.#merger.draft.setVersion(record);
    this.#supersede(slot, hash, key);
  }

  /** Whether `actor` may increment the key. False if the counter already has `MAX_TOTALS` other actors. */
  canIncrement(slot: number, hash: number, key: Uint8Array, actor: ActorIndex): boolean {
    const ref = this.find(slot, hash, key);
    const totals = ref === NO_RECORD ? undefined : this.counterOf(ref)?.totals;
    return totals === undefined || totals.length < MAX_TOTALS || totals.some(total => total.actor === actor);
  }

  /**
   * Stores a coordinator's own increment, in units of 10^−17. A missing or expired key counts as 0. The caller has
   * validated that the value is a number.
   */
  addUnits(slot: number, hash: number, key: Uint8Array, units: bigint, dot: Dot, wallMs: number): RecordRef {
    const ref = this.find(slot, hash, key);
    const held = ref === NO_RECORD ? undefined : this.read(ref);
    const hasExpired = held?.expiry !== undefined && !this.isLive(ref, wallMs);
    this.#merger.draft.setVersion(withIncrement(this.actors, held, { dot, units, hasExpired }));
    return this.#supersede(slot, hash, key);
  }

  /**
   * Stores a coordinator's own `EXPIRE`, `PERSIST` (`NEVER`) or field deletion (`DELETED`). `stamp` must exceed the
   * timestamps of the stored record.
   */
  setExpiry(slot: number, hash: number, key: Uint8Array, atMs: number, stamp: Stamp, actor: ActorIndex): RecordRef {
    const cell = this.#cellOf(slot, hash, key);
    assert(cell !== NO_CELL, 'Cannot set an expiry: there is no record');
    const ref = this.#index.refAt(slot, cell);
    assert(atMs === DELETED || this.#records.hasValue(ref), 'Cannot set an expiry: the record is a tombstone');
    assert(this.#merger.compareToDot(ref, stamp, actor) < 0, 'Invariant 2: an expiry is stamped above its version');
    assert(this.#merger.compareToExpiryDot(ref, stamp, actor) < 0, 'Invariant 2: the later expiry has the greater dot');
    if (atMs === DELETED && this.counterOf(ref) !== undefined)
      this.#merger.draft.setVersion(withDeletion(this.actors, this.read(ref), { actor, stamp }));
    else {
      this.#merger.load(ref);
      this.#merger.draft.setExpiry(atMs, stamp, actor);
      if (atMs === DELETED) this.#merger.draft.dropValue();
    }
    return this.#storeDraft(slot, hash, key, cell);
  }

  /**
   * Merges a record from another node, as `mergeRecords` does (invariant 3). A record older than the last flush is
   * `behind`.
   */
  merge(slot: number, hash: number, key: Uint8Array, record: StoredRecord): MergeOutcome {
    if (record.dot.stamp <= this.#flushedUpTo) return 'behind';
    if (record.counter !== undefined && this.#flushedUpTo > NO_STAMP) {
      const left = afterFlush(this.actors, record, this.#flushedUpTo);
      if (left !== record) return left === undefined ? 'behind' : this.merge(slot, hash, key, left);
    }
    const cell = this.#index.locate(slot, hash, key);
    const ref = this.#index.refAt(slot, cell);
    const outcome = this.#merger.merge(ref, record);
    if (this.#merger.isConflict && this.#conflicts !== undefined) {
      const { dot, value } = outcome === 'stored' ? this.read(ref) : record;
      // Nothing is lost if two nodes add the same member to a set, or if one of them has since deleted the field.
      if (!isFieldKey(key) || value?.length) this.#conflicts.add(key, dot, value);
    }
    if (this.#merger.changed) this.#storeDraft(slot, hash, key, cell);
    this.#merger.draft.value = undefined;
    return outcome;
  }

  /**
   * Whether the last `merge` found concurrent versions. After `behind`, this means that the store never held the
   * incoming record.
   */
  get wasConflict(): boolean {
    return this.#merger.isConflict;
  }

  /** Whether the last `merge` changed the record, if only its version vector. */
  get hasLearned(): boolean {
    return this.#merger.changed;
  }

  /** Removes the record completely, including its dot and vector. @returns whether there was one. */
  remove(slot: number, hash: number, key: Uint8Array): boolean {
    const cell = this.#cellOf(slot, hash, key);
    if (cell === NO_CELL) return false;
    this.#cursor.isStale = true;
    const ref = this.#index.refAt(slot, cell);
    if (this.watcher !== undefined && this.#records.hasValue(ref)) this.watcher.changed(slot, clientKeyOf(key));
    if (this.isTombstone(ref)) this.#collectedCount++;
    const observer = isFieldKey(key) ? this.fieldObserver : undefined;
    observer?.willChange(hash, ref);
    this.#accounts.remove(slot, hash, ref);
    this.#records.remove(ref);
    this.#index.remove(slot, cell);
    this.#resizeLeaves(slot);
    observer?.changed(hash, key, NO_RECORD);
    this.#journal?.recordRemoved(slot, key);
    return true;
  }

  /**
   * Removes all records of the slot, in constant time. `freeDropped` frees their memory later.
   *
   * @returns how many there were.
   */
  dropSlot(slot: number): number {
    const count = this.#index.countOf(slot);
    if (count === 0) return 0;
    this.#cursor.isStale = true;
    this.#accounts.drop(slot);
    this.#dropped.add(this.#index.drop(slot));
    this.fieldObserver?.slotDropped(slot);
    this.#journal?.slotDropped(slot);
    return count;
  }

  /** Frees up to `budget` records of dropped slots. @returns how many were freed. */
  freeDropped(budget: number): number {
    return this.#dropped.free(budget);
  }

  /** Drops the value of the key's record if it has expired. @returns whether it did. */
  dropExpiredValue(slot: number, hash: number, key: Uint8Array, wallMs: number): boolean {
    const cell = this.#index.locate(slot, hash, key);
    return cell !== NO_CELL && this.#dropIfExpired(slot, cell, wallMs);
  }

  /**
   * Drops the values of expired records. Each call resumes the scan of the slots that have expiring values.
   *
   * @param budget how many records to visit.
   * @param leaves `tombstones`, or `nothing` if no other node can have an older version of any key.
   * @param onDropped receives the key of each dropped value.
   * @returns how many values were dropped.
   */
  sweepExpired(
    wallMs: number,
    budget: number,
    leaves: 'tombstones' | 'nothing' = 'tombstones',
    onDropped?: (key: Buffer) => void,
  ): number {
    if (leaves === 'nothing') {
      const expired = this.findExpired(wallMs, budget);
      for (const key of expired) {
        this.removeExpired(slotOf(key), this.hashOf(key), key, wallMs);
        onDropped?.(key);
      }
      return expired.length;
    }
    let dropped = 0;
    this.#walkExpired(wallMs, budget, (slot, cell) => {
      dropped++;
      onDropped?.(this.#records.keyOf(this.#index.refAt(slot, cell)));
      return this.#dropIfExpired(slot, cell, wallMs);
    });
    return dropped;
  }

  /** Finds keys whose values have expired. It shares its cursor and the meaning of `budget` with `sweepExpired`. */
  findExpired(wallMs: number, budget: number): readonly Buffer[] {
    const found: Buffer[] = [];
    this.#walkExpired(wallMs, budget, (slot, cell) => {
      found.push(this.#records.keyOf(this.#index.refAt(slot, cell)));
      return false;
    });
    return found;
  }

  /** Removes the record completely if its value has expired. @returns whether it did. */
  removeExpired(slot: number, hash: number, key: Uint8Array, wallMs: number): boolean {
    const ref = this.find(slot, hash, key);
    if (ref === NO_RECORD || this.#expiryOfValue(ref) > wallMs) return false;
    this.#expiredCount++;
    return this.remove(slot, hash, key);
  }

  /**
   * @param visit receives each expired value, and returns whether it dropped the value. It must not remove the cell.
   */
  #walkExpired(wallMs: number, budget: number, visit: (slot: number, cell: number) => boolean): void {
    if (this.expiringCount === 0 || wallMs < this.#accounts.earliestExpiryMs) return;
    let nextMs = Number.POSITIVE_INFINITY;
    const wasRound = this.#expiryWalk.step(this.#index, budget, this.#accounts.expiringSlots, (slot, cell) => {
      const expiryMs = this.#expiryOfValue(this.#index.refAt(slot, cell));
      if (expiryMs > wallMs || !visit(slot, cell)) nextMs = Math.min(nextMs, expiryMs);
    });
    if (wasRound) this.#accounts.earliestExpiryMs = nextMs;
  }

  /**
   * Defragments: moves records out of the emptiest pages, so that those can be returned to the OS. Returns quickly
   * unless the free blocks of a size class add up to a page.
   *
   * @param budget how many records to visit.
   * @returns how many records were moved.
   */
  compact(budget: number): number {
    if (this.#slab.evacuatingCount === 0 && this.#slab.choosePagesToEvacuate() === 0) return 0;
    this.#cursor.isStale = true;
    this.#index.relocateTables(budget);
    let moved = 0;
    this.#compactionWalk.step(this.#index, budget, this.#index.slots, (slot, cell) => {
      const ref = this.#index.refAt(slot, cell);
      const to = this.#records.relocate(ref);
      if (to === ref) return;
      this.#index.setRef(slot, cell, to);
      moved++;
    });
    return moved;
  }

  /**
   * Visits the slot's records, including tombstones, in hash order: `limit` of them, plus any with the same hash as the
   * last. A record that exists from the first call to the last is visited exactly once, however the store changes
   * between calls. `visit` must not change the store.
   *
   * @param fromHash the lowest hash to visit.
   * @param toHash the highest hash to visit.
   * @returns the hash to resume from, or -1 at the end.
   */
  scan(
    slot: number,
    fromHash: number,
    limit: number,
    visit: (ref: RecordRef, hash: number) => void,
    toHash = LAST_HASH,
  ): number {
    const table = this.#index.tableOf(slot);
    if (table === undefined) return -1;
    const { changeCount } = this.#index;
    const visitCell = (cell: number): void => {
      visit(table.refAt(cell), table.hashAt(cell));
      assert(this.#index.changeCount === changeCount, 'Cannot continue a scan: its visitor has changed the store');
    };
    return visitFrom(table, fromHash, limit, visitCell, toHash).hash;
  }

  clear(): void {
    this.#cursor.isStale = true;
    this.#slab.clear();
    this.#index.clear();
    this.#dropped.clear();
    this.#records.clear();
    this.#accounts.clear();
    this.fieldObserver?.cleared();
    this.#journal?.cleared();
    this.watcher?.changedAll();
  }

  #cellOf(slot: number, hash: number, key: Uint8Array): number {
    const cursor = this.#cursor;
    return cursor.key === key && !cursor.isStale ? cursor.cell : this.#index.locate(slot, hash, key);
  }

  #isExpired(ref: RecordRef, wallMs: number): boolean {
    const atMs = this.#records.expiryAtMs(ref);
    return atMs !== NEVER && atMs <= wallMs;
  }

  /** Unix milliseconds; infinite for a tombstone and for a value without an expiry. */
  #expiryOfValue(ref: RecordRef): number {
    const atMs = this.#records.hasValue(ref) ? this.#records.expiryAtMs(ref) : NEVER;
    return atMs === NEVER ? Number.POSITIVE_INFINITY : atMs;
  }

  /** Stores the draft as the successor of the key's record. */
  #supersede(slot: number, hash: number, key: Uint8Array): RecordRef {
    const cell = this.#index.locate(slot, hash, key);
    const ref = this.#index.refAt(slot, cell);
    const { draft } = this.#merger;
    assert(
      ref === NO_RECORD || this.#merger.compareToDot(ref, draft.stamp, draft.actor) < 0,
      'Invariant 2: a write is stamped above the version that it supersedes',
    );
    this.#merger.supersede(ref);
    return this.#storeDraft(slot, hash, key, cell);
  }

  /** Stores the draft in the key's cell, or in a new one for `NO_CELL`. */
  #storeDraft(slot: number, hash: number, key: Uint8Array, cell: number): RecordRef {
    const { draft } = this.#merger;
    const { value, valueInPlace } = draft;
    const observer = isFieldKey(key) ? this.fieldObserver : undefined;
    this.#cursor.isStale = true;
    let ref: RecordRef;
    if (cell === NO_CELL) {
      ref = this.#records.add(key, draft);
      this.#index.insert(slot, hash, ref);
      this.#accounts.add(slot, hash, ref);
      this.#resizeLeaves(slot);
    } else {
      const held = this.#index.refAt(slot, cell);
      observer?.willChange(hash, held);
      this.#accounts.remove(slot, hash, held);
      const isUsed = value !== undefined && this.#records.hasValue(held);
      const hits = isUsed ? this.#records.hitsOf(held) : 0;
      ref = this.#records.replace(held, key, draft);
      if (hits > 0) this.#records.setHits(ref, hits);
      if (isUsed && !valueInPlace) this.#records.countHit(ref);
      if (ref !== held) this.#index.setRef(slot, cell, ref);
      this.#accounts.add(slot, hash, ref);
    }
    draft.value = undefined;
    observer?.changed(hash, key, ref);
    this.watcher?.changed(slot, clientKeyOf(key));
    if (this.#journal !== undefined) {
      // If the value was a view into the store, the record may have moved: the journal gets a new view.
      const isLarge = value !== undefined && value.length > MAX_INLINE_VALUE;
      const heldValue = valueInPlace || isLarge ? this.#records.valueView(ref) : value;
      this.#journal.recordStored(slot, key, this.#records.read(ref, heldValue));
    }
    return ref;
  }

  /** Adjusts the number of the slot's Merkle leaves after a record was added or removed. */
  #resizeLeaves(slot: number): void {
    const records = this.#index.countOf(slot);
    if (records % LEAF_STEP !== 0 || !this.#accounts.hasDigests) return;
    const held = this.digests.leafBits(slot);
    const bits = leafBitsFor(records, held);
    if (bits !== held) this.#accounts.setLeaves(slot, this.#index.tableOf(slot), bits);
  }

  /** An expired record becomes a tombstone. It keeps its dot, vector and expiry, so the digest does not change. */
  #dropIfExpired(slot: number, cell: number, wallMs: number): boolean {
    const ref = this.#index.refAt(slot, cell);
    if (!this.#records.hasValue(ref) || !this.#isExpired(ref, wallMs)) return false;
    const key = this.#records.keyOf(ref);
    this.#merger.load(ref);
    this.#merger.draft.dropValue();
    this.#storeDraft(slot, this.#index.hashAt(slot, cell), key, cell);
    this.#expiredCount++;
    return true;
  }
}

function partOf(source: Uint8Array, start: number, end: number): Uint8Array {
  return end - start === source.length ? source : source.subarray(start, end);
}
