import { type ByteRange, copyBytes } from '../../lib/byte-range.ts';
import type { ChunkedDoubles } from '../../lib/chunked-array.ts';
import { NO_BYTES, ownCopy } from '../../lib/own-bytes.ts';
import { COST, PER_TASK, workMeter } from '../../lib/time-slices.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_INLINE_BYTES } from '../../storage/allocator/blobs.ts';
import type { RecordCursor } from '../../storage/hash-table/record-cursor.ts';
import { MAX_INLINE_VALUE } from '../../storage/hash-table/record-layout.ts';
import { slotDoubles } from '../../storage/hash-table/slot-array.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import { type PositionedKeys, pageOf, type ScanPosition } from '../../storage/operations/key-page.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import type { DeadlinePair } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { type ValueType, WRONG_TYPE } from '../../storage/records/value-type.ts';
import { type CollectionRecords, Collections } from '../collections/collections.ts';
import type { OpenCollection } from '../collections/open-collection.ts';
import { NumberSet } from '../collections/pages/number-set.ts';
import { PageTable } from '../collections/pages/page-table.ts';
import { Stream } from '../streams/stream.ts';
import { type ChangeListener, COALESCED_KEYS, type Listeners, listenersOf, MIN_COALESCED_BYTES } from './changes.ts';
import { DatasetValue } from './dataset-value.ts';
import { deadlineOf, dueBy, dueMsOf, expiryOf } from './deadline-times.ts';
import { CHANGE_BYTES, RECORD_BYTES } from './disk-quota.ts';
import type { ExecutionContext } from './execution-context.ts';
import { FlushedStores } from './flushed-stores.ts';
import { GrowingValues } from './growing-values.ts';
import { digestWith, digestWithWords } from './running-digest.ts';
import { type CommandWork, SharedState } from './shared-state.ts';
import { ValueTypes } from './value-types.ts';

/** The per-key overhead in `Dataset.bytes`. */
export const KEY_BYTES = 64;

/** The work of changing a key besides its lookup: releasing the old value, and storing the change. */
const UNITS_PER_CHANGE = 2;
/** From log version 6 on, a flush assumes that a slot with more keys has a live one, so that it never scans all keys. */
const MAX_EXAMINED_KEYS = 4;

export interface ValueSize {
  readonly bytes: number;
  /** Undefined for a string. A packed collection counts as one element. */
  readonly elements: number | undefined;
}

type Found = Readonly<RecordCursor>;

interface RestoredValue {
  readonly type: ValueType;
  readonly version: number;
  readonly expiryAtMs: number;
  readonly value: Uint8Array;
}

/**
 * The keys of one Redis database on one node: strings, collections and expiry times. It knows nothing of replication, but
 * it is deterministic: the same calls in the same contexts lead to the same keys and versions.
 *
 * Every method finds its key with `RecordStore.seek`, so consecutive calls for one key share a hash and a lookup. A
 * key's Buffer must therefore never be refilled with another key.
 *
 * Parameters and results are Unix times, and the store holds deadlines. An expiry that is set may be `absolute`.
 */
export class Dataset implements CollectionRecords {
  /** The position of its database in the keyspace, from 0. `Databases` sets it. */
  dbIndex = 0;
  /** Tells its changes from those of other databases in the digest. `Databases` sets it. */
  digestSalt = 0;
  /** Its `dbIndex` before any `SWAPDB`. This identifies the dataset on all replicas. */
  homeIndex = 0;
  /** The version of the last `SWAPDB` that moved it; 0 if there was none. */
  swappedAt = 0;
  /** The memory of its search indexes, which differs between replicas. They keep it up to date. */
  indexBytes = 0;
  readonly shared: SharedState;
  readonly types: ValueTypes;
  readonly work: CommandWork;
  /** Slots whose `removedAt` has changed. The caller that persists them takes them out. */
  readonly slotsWithRemovals = new NumberSet();
  #store: RecordStore;
  readonly #flushed = new FlushedStores();
  #collections: Collections;
  readonly #found: DatasetValue;
  readonly #growing = new GrowingValues();
  readonly #removedAt = slotDoubles();
  #listeners = listenersOf([]);
  #recordBytes = 0;

  /** @param store must be empty. Its slot digests are not maintained. */
  constructor(store: RecordStore, shared: SharedState = new SharedState(() => this.bytes)) {
    this.#store = store;
    this.#collections = this.#newCollections();
    this.shared = shared;
    this.work = shared.work;
    this.types = new ValueTypes(store.actors);
    this.#found = new DatasetValue(this);
  }

  #newCollections(): Collections {
    return new Collections(this, new PageTable({ hashKey: this.#store.hashKey }));
  }

  /** `clear` may replace it. */
  get store(): RecordStore {
    return this.#store;
  }

  /** `clear` may replace it. */
  get collections(): Collections {
    return this.#collections;
  }

  get listeners(): Listeners {
    return this.#listeners;
  }

  /** @returns a function that removes the listener. */
  listen(listener: ChangeListener): () => void {
    this.#listeners = listenersOf([...this.#listeners.all, listener]);
    return () => {
      this.#listeners = listenersOf(this.#listeners.all.filter(each => each !== listener));
    };
  }

  get context(): ExecutionContext {
    return this.shared.context;
  }

  // Lookups

  /** The key's live value. Valid until the next lookup. */
  find(key: Buffer): LiveValue | undefined {
    const live = this.#lookUp(key);
    return live && this.#found.at(live.ref, this.types.typeOf(live.actor));
  }

  /** Like `find`, but the result stays valid across other lookups. */
  findStable(key: Buffer): LiveValue | undefined {
    const live = this.#lookUp(key);
    return live && new DatasetValue(this).at(live.ref, this.types.typeOf(live.actor));
  }

  findString(key: Buffer): LiveValue | undefined {
    const found = this.find(key);
    if (found !== undefined && found.type !== 'string') throw new CommandError(WRONG_TYPE);
    return found;
  }

  valueInPlace(key: Buffer, type: ValueType): ByteRange | undefined {
    const live = this.#lookUp(key);
    if (live === undefined) return undefined;
    this.#store.countHit(live.ref);
    if (this.types.typeOf(live.actor) !== type) throw new CommandError(WRONG_TYPE);
    const { opening } = this.#listeners;
    for (let i = 0; i < opening.length; i++) opening[i]!.opening!(live.ref);
    return live;
  }

  /** Whether the key is live by the log's time. Does not count as a lookup. */
  has(key: Buffer): boolean {
    const record = this.#store.seek(key);
    return record.ref !== NO_RECORD && !this.#hasExpired(record);
  }

  typeOf(ref: RecordRef): ValueType {
    return this.types.typeOf(this.#store.records.actorOf(ref));
  }

  /** The key's type and number of elements, which is 1 for a string. */
  sizeOf(key: Buffer): { readonly type: ValueType; readonly size: number } | undefined {
    const type = this.find(key)?.type;
    if (type === undefined) return undefined;
    if (type === 'string') return { type, size: 1 };
    if (type === 'stream') return { type, size: new Stream(this.#collections.open(key, type)).length };
    return { type, size: this.#collections.open(key, type).size };
  }

  /** The expiry that gives another key the same deadline as this existing one. Does not count as a lookup. */
  expiryToCopy(key: Buffer): number {
    return expiryOf(this.#store.seek(key).expiryAtMs, this.shared.context.time);
  }

  /** Does not count as a lookup. */
  valueSizeOf(key: Buffer): ValueSize | undefined {
    const record = this.#store.seek(key);
    if (record.ref === NO_RECORD) return undefined;
    const bytes = record.end - record.start;
    if (this.types.typeOf(record.actor) === 'string') return { bytes, elements: undefined };
    const tree = this.#collections.treeOf(record);
    return { bytes: tree?.bytes ?? bytes, elements: Math.max(1, tree?.size ?? 1) };
  }

  /** A page of live keys from a scan position on, optionally of one type only, which is given in lower case. */
  list(from: ScanPosition, limit: number, type?: string): PositionedKeys {
    const isWanted = (ref: RecordRef): boolean => type === undefined || this.typeOf(ref).toLowerCase() === type;
    return pageOf(this.#store, from, limit, ref => isWanted(ref) && this.#isLive(ref));
  }

  /** The key's record, if it is live. */
  #lookUp(key: Buffer): Found | undefined {
    this.work.add(COST.record);
    const record = this.#store.seek(key);
    if (record.ref !== NO_RECORD && (record.expiryAtMs === NEVER || this.#isLive(record.ref))) return record;
    for (const listener of this.#listeners.missed) listener.missed!(key);
    return undefined;
  }

  /** By the log's time. */
  #hasExpired({ expiryAtMs }: Found): boolean {
    return expiryAtMs !== NEVER && this.#isPast(expiryAtMs);
  }

  #isLive(ref: RecordRef): boolean {
    const { time, local } = this.shared.context;
    const dueMs = dueMsOf(this.#store.records.expiryAtMs(ref), time);
    if (dueMs <= time.ms) return false;
    if (local === undefined || dueMs > local.nowMs) return true;
    if (local.expiresKeys) return false;
    this.shared.hasReadExpiring = true;
    return true;
  }

  // Versions, for WATCH

  /**
   * A number that changes whenever the key does. A missing key has the negated version of its slot's last removal, so that
   * creating and deleting it counts as a change. Deleting another key of the slot then counts too, and
   * `SWAPDB` changes all keys.
   */
  versionOf(key: Buffer): number {
    const { slot, ref } = this.#store.seek(key);
    if (this.#lookUp(key) === undefined) return -Math.max(this.#removedAt.get(slot), this.swappedAt);
    return Math.max(this.#store.records.newestStampOf(ref), this.swappedAt);
  }

  /** By slot, the version of the last removal; 0 if there was none. */
  get removedAt(): Pick<ChunkedDoubles, 'get' | 'clone'> {
    return this.#removedAt;
  }

  recordRemoval(slot: number, version: number): void {
    this.#removedAt.set(slot, version);
    this.slotsWithRemovals.add(slot);
  }

  // Memory

  /** The size that the memory limit applies to. It depends only on the content, so all replicas agree on it. */
  get bytes(): number {
    return this.#recordBytes + this.#collections.treeBytes;
  }

  get usedBytes(): number {
    return (
      this.#store.memory.usedBytes +
      this.#collections.pages.usedBytes +
      this.#collections.expiringHashes.usedBytes +
      this.indexBytes
    );
  }

  get reservedBytes(): number {
    return (
      this.#store.memory.reservedBytes +
      this.#flushed.reservedBytes +
      this.#collections.pages.reservedBytes +
      this.#collections.expiringHashes.reservedBytes +
      this.indexBytes
    );
  }

  /** `Slab.filledPages` of its fullest slab. */
  get filledPages(): number {
    return Math.max(this.#store.memory.filledPages, this.#collections.pages.memory.slab.filledPages);
  }

  /** One step of freeing the pages of deleted collections and defragmenting memory. */
  compact(): void {
    this.#collections.pages.freeReleased(PER_TASK.lookups);
    this.#collections.pages.compact(PER_TASK.records);
    this.#collections.expiringHashes.compact(PER_TASK.records);
    this.#store.memory.compact(PER_TASK.records);
    this.#store.releaseCursor();
    this.#flushed.release();
  }

  /** Frees pages of replaced collections in proportion to new allocations. @returns whether to call this again. */
  freeOverdue(): boolean {
    const freed = this.#collections.pages.freeOverdue(PER_TASK.lookups);
    if (freed > 0) this.work.add(COST.element * freed);
    return freed > 0;
  }

  /** A reply or the disk now references large values, so they must be copied before they are modified. */
  share(): void {
    this.#growing.share();
  }

  // Changes

  /** @param expiry Unix milliseconds, `NEVER`, or `keep` for the key's current expiry. */
  put(key: Buffer, value: Uint8Array, expiry: number | 'keep'): void {
    // The store keeps a large value by reference, which must not pin a log entry that is noticeably larger.
    const isView = value.length > MAX_INLINE_VALUE && value.buffer.byteLength - value.length > value.length >>> 10;
    this.#put(key, isView ? Buffer.from(value) : value, 0, value.length, expiry, undefined);
  }

  putCollection(collection: OpenCollection): void {
    const { bytes, start, end } = collection.value;
    this.#put(collection.key, bytes, start, end, collection.expiry, collection);
  }

  /** Stores a key that has already expired. No client sees it, and its removal counts as an expiry. */
  putExpired(key: Buffer): void {
    this.#write(key, NO_BYTES, 0, 0, this.shared.context.time.ms, this.#release(key, undefined), undefined);
  }

  #put(
    key: Buffer,
    source: Uint8Array,
    start: number,
    end: number,
    expiry: number | 'keep',
    collection: OpenCollection | undefined,
  ): void {
    const atMs =
      expiry === 'keep'
        ? this.#keptExpiry(this.#lookUp(key))
        : expiry === NEVER
          ? this.#defaultExpiry()
          : deadlineOf(expiry, this.shared.context.time);
    // As in Redis, an expiry time in the past deletes the key.
    if (this.#isPast(atMs)) return void this.remove(key);
    const length = end - start;
    this.#countWritten(key, length, length);
    if (length >= MIN_COALESCED_BYTES) this.shared.writtenBytes -= this.#coalescedBytes(key, length);
    this.#write(key, source, start, end, atMs, this.#release(key, collection), collection);
  }

  #countWritten(key: Buffer, length: number, addedBytes: number): void {
    const { shared } = this;
    // In log version 1, modifying a string counts as writing all of it.
    shared.writtenBytes += key.length + (shared.context.logVersion >= SINCE.appendedBytes ? addedBytes : length);
    this.work.add(COST.record * (addedBytes >>> 10));
  }

  /** How much of a new value only replaces a recent one. Each change of a packed collection rewrites all of it. */
  #coalescedBytes(key: Buffer, length: number): number {
    const { context, version } = this.shared;
    if (length > MAX_INLINE_VALUE || context.logVersion < SINCE.limits) return 0;
    const { ref, start, end } = this.#store.seek(key);
    const isRecent = ref !== NO_RECORD && version - this.#store.records.newestStampOf(ref) < COALESCED_KEYS;
    return isRecent ? Math.min(length, end - start) : 0;
  }

  /** Overwrites part of a string, padding it with zeros if necessary. @returns the new length. */
  writeInto(key: Buffer, offset: number, bytes: Uint8Array): number {
    const live = this.#lookUp(key);
    const atMs = this.#keptExpiry(live);
    const old = live === undefined ? NO_BYTES : this.#store.records.valueView(live.ref);
    // A large value may be modified in place, so listeners must see it first.
    const previous = this.#release(key, undefined);
    const length = Math.max(old.length, offset + bytes.length);
    const isLarge = length > MAX_INLINE_VALUE;
    const value = isLarge ? this.#growing.extend(old, offset, length) : extended(old, length);
    if (!isLarge || value.buffer !== old.buffer) this.work.add(COST.record * (old.length >>> 10));
    copyBytes(bytes, 0, value, offset, bytes.length);
    this.#countWritten(key, length, Math.max(bytes.length, length - old.length));
    this.#write(key, value, 0, length, atMs, previous, undefined);
    return length;
  }

  /** Renames an existing key. */
  move(from: Buffer, to: Buffer): void {
    const found = this.find(from)!;
    const { type = 'string' } = found;
    const expiry = this.expiryToCopy(from);
    if (type === 'string') {
      this.put(to, bytesOf(found), expiry);
      this.remove(from);
    } else {
      if (this.find(to) !== undefined) this.remove(to);
      this.#collections.move(from, to, type, expiry);
    }
  }

  /** Sets the expiry of an existing key. @param expiryAtMs Unix milliseconds, or `NEVER`. */
  expireAt(key: Buffer, expiryAtMs: number): void {
    const atMs = deadlineOf(expiryAtMs, this.shared.context.time);
    if (this.#isPast(atMs)) return void this.remove(key);
    const { slot, hash, ref, actor, start, end } = this.#store.seek(key);
    for (const listener of this.#listeners.beforeChange) listener.beforeChange!(slot, hash, ref);
    this.work.add(COST.record * (UNITS_PER_CHANGE + ((end - start) >>> 10)));
    if (this.shared.context.logVersion >= SINCE.workingLimits) this.shared.rewrittenBytes += end - start;
    if (this.shared.quota.limits !== undefined) this.#measureWrite(key, hash, end - start, undefined);
    this.#store.setExpiry(slot, hash, key, atMs, ++this.shared.version, actor);
    this.#recordExpiry(slot, atMs);
    for (const listener of this.#listeners.all) listener.expiryChanged?.(slot, key);
  }

  /** @returns whether the key was live. */
  remove(key: Buffer): boolean {
    const { slot, hash } = this.#store.seek(key);
    const wasLive = this.#lookUp(key) !== undefined;
    const previous = this.#release(key, undefined);
    this.#store.remove(slot, hash, key);
    this.shared.version++;
    if (wasLive) this.recordRemoval(slot, this.shared.version);
    this.#removed(slot, hash, key, previous);
    return wasLive;
  }

  removeExpired(key: Buffer): void {
    const { slot, hash, ref } = this.#store.seek(key);
    if (ref === NO_RECORD || this.has(key)) return;
    const previous = this.#release(key, undefined);
    this.#store.expiry.removeExpired(slot, hash, key, this.#due);
    this.#removed(slot, hash, key, previous);
  }

  /** Deletes expired keys. @param budget how many records to examine. */
  sweepExpired(budget: number): void {
    for (const key of this.#store.expiry.findExpired(this.#due, budget)) this.removeExpired(key);
  }

  get #due(): DeadlinePair {
    const { time } = this.shared.context;
    return dueBy(time.ms, time);
  }

  clear(): void {
    for (const listener of this.#listeners.all) listener.beforeClear?.();
    this.shared.version++;
    // As in Redis, flushing an expired key does not abort a transaction that watches it.
    for (const slot of this.#store.slots.toArray())
      if (this.#mayHaveLiveKeys(slot)) this.recordRemoval(slot, this.shared.version);
    if (this.#listeners.all.some(({ readsStore }) => readsStore)) {
      this.#flushed.add(this.#store, this.#collections.pages);
      this.#store = this.#store.handOver();
      this.#collections = this.#newCollections();
    }
    this.#store.clear();
    this.#collections.clear();
    this.#recordBytes = 0;
    for (const listener of this.#listeners.all) listener.cleared?.();
  }

  #mayHaveLiveKeys(slot: number): boolean {
    const isCrowded = this.#store.accounts.keysIn(slot) > MAX_EXAMINED_KEYS;
    if (isCrowded && this.shared.context.logVersion >= SINCE.workingLimits) return true;
    let hasKeys = false;
    for (let hash = 0; hash >= 0 && !hasKeys;)
      hash = this.#store.scan(slot, hash, 1, ref => {
        hasKeys ||= !this.#isPast(this.#store.records.expiryAtMs(ref));
      });
    return hasKeys;
  }

  /**
   * Prepares to overwrite or delete a key: notifies listeners and releases the memory of the old value.
   *
   * @param successor the collection that the key will hold, which may keep the old pages.
   * @returns the type of the old value, if any.
   */
  #release(key: Buffer, successor: OpenCollection | undefined): ValueType | undefined {
    const record = this.#store.seek(key);
    workMeter.units += UNITS_PER_CHANGE;
    this.work.add(COST.record * UNITS_PER_CHANGE);
    const { beforeChange } = this.#listeners;
    for (let i = 0; i < beforeChange.length; i++) beforeChange[i]!.beforeChange!(record.slot, record.hash, record.ref);
    if (record.ref === NO_RECORD) return undefined;
    const type = this.types.typeOf(record.actor);
    this.#recordBytes -= KEY_BYTES + key.length + record.end - record.start;
    if (type !== 'string') this.#collections.replaced(record, successor, key);
    if (this.#hasExpired(record)) for (const listener of this.#listeners.all) listener.expired?.(key);
    return type;
  }

  /** Stores `source[start, end)`. @param previous the result of `#release`. */
  #write(
    key: Buffer,
    source: Uint8Array,
    start: number,
    end: number,
    atMs: number,
    previous: ValueType | undefined,
    collection: OpenCollection | undefined,
  ): void {
    const { shared } = this;
    const { slot, hash, actor } = this.#store.seek(key);
    const type = collection?.type ?? 'string';
    const tree = collection?.tree;
    // Page numbers differ between replicas, so a tree contributes its size and content digest instead of its record.
    shared.digest =
      tree === undefined
        ? digestWith(shared.digest, hash ^ this.digestSalt, source, start, end)
        : digestWithWords(shared.digest, hash ^ this.digestSalt, tree.size, collection!.digest);
    this.#recordBytes += KEY_BYTES + key.length + end - start;
    if (shared.quota.limits !== undefined) this.#measureWrite(key, hash, end - start, collection);
    // A value of another type does not inherit the hit counter.
    if (previous !== undefined && previous !== type) this.#store.remove(slot, hash, key);
    this.#store.overwrite(
      key,
      source,
      start,
      end,
      ++shared.version,
      previous === type ? actor : this.types.actorOf(type),
      atMs,
    );
    this.#recordExpiry(slot, atMs);
    this.#notify(slot, key, previous, type);
  }

  /** @param length of the record's value. */
  #measureWrite(key: Buffer, hash: number, length: number, collection: OpenCollection | undefined): void {
    const recordBytes = RECORD_BYTES + key.length + length;
    const treeBytes = collection?.tree?.bytes ?? 0;
    const changedBytes = CHANGE_BYTES * (collection?.changeCount ?? 0);
    this.shared.quota.wrote(hash ^ this.digestSalt, recordBytes + changedBytes, recordBytes + treeBytes);
  }

  /** What it costs the `DiskQuota` to write this much of an existing value again. Does not count as a lookup. */
  rewriteCostOf(key: Buffer, bytes: number): number {
    const valueBytes = this.valueSizeOf(key)?.bytes ?? 0;
    return this.shared.quota.costOf(this.#store.seek(key).hash ^ this.digestSalt, bytes, valueBytes);
  }

  /** The digest includes the deletion of a key that did not exist. */
  #removed(slot: number, hash: number, key: Buffer, previous: ValueType | undefined): void {
    this.shared.digest = digestWith(this.shared.digest, hash ^ this.digestSalt, NO_BYTES);
    if (previous === undefined) return;
    if (this.shared.quota.limits !== undefined) this.#measureWrite(key, hash, 0, undefined);
    this.#notify(slot, key, previous, undefined);
  }

  #notify(slot: number, key: Buffer, previous: ValueType | undefined, type: ValueType | undefined): void {
    const { changed } = this.#listeners;
    for (let i = 0; i < changed.length; i++) changed[i]!.changed!(slot, key, previous, type);
  }

  /** A key that will expire counts as removed already, because replicas may delete it at different times. */
  #recordExpiry(slot: number, atMs: number): void {
    if (atMs !== NEVER) this.recordRemoval(slot, this.shared.version);
  }

  #keptExpiry(live: Found | undefined): number {
    return live === undefined ? this.#defaultExpiry() : live.expiryAtMs;
  }

  #defaultExpiry(): number {
    const { defaultTtlMs, context } = this.shared;
    return defaultTtlMs === 0 ? NEVER : context.time.ms + defaultTtlMs;
  }

  #isPast(deadline: number): boolean {
    const { time } = this.shared.context;
    return deadline !== NEVER && dueMsOf(deadline, time) <= time.ms;
  }

  // Loading from a snapshot or from disk. Listeners are not notified.

  restore(slot: number, key: Buffer, { type, version, expiryAtMs, value }: RestoredValue): void {
    this.#recordBytes += KEY_BYTES + key.length + value.length;
    if (type !== 'string') this.#collections.restored(key, type, value);
    // The store keeps a large value by reference, and the disk reuses its read buffers.
    const kept = value.length > MAX_INLINE_BYTES ? ownCopy(value) : value;
    this.#store.putValue(slot, this.#store.hashOf(key), key, kept, version, this.types.actorOf(type), expiryAtMs);
  }
}

function extended(value: Uint8Array, length: number): Buffer {
  const copy = Buffer.allocUnsafe(length);
  copyBytes(value, 0, copy, 0, value.length);
  return length > value.length ? copy.fill(0, value.length) : copy;
}
