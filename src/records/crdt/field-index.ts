import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { assert } from '../../lib/assert.ts';
import { type ByteRange, rangeOf, viewOf } from '../../lib/byte-range.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { PER_TASK } from '../../lib/time-slices.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { SlotTotal } from '../../storage/hash-table/slot-array.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { relativeUntil } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { type CollectionRecords, Collections } from '../../types/collections/collections.ts';
import type { OpenCollection } from '../../types/collections/open-collection.ts';
import { PageTable } from '../../types/collections/pages/page-table.ts';
import { CollectionStats, STATS_BYTES } from './collection-stats.ts';
import { EXPIRY_NAME, isExpiryName, registerIn } from './field-names.ts';
import { NamesByTime } from './names-by-time.ts';
import { type Split, splitWrites, type Write } from './write-order.ts';

const NO_NAMES = Buffer.alloc(0);

/** An entry without its key and names: the stats, a record's header and its share of the table. */
const EMPTY_ENTRY_BYTES = STATS_BYTES + 64;

/** A due time that is always in the past. 0 would mean never. */
export const ALREADY_DUE = 1;

/**
 * A local, in-memory index from each collection's key to its `CollectionStats`, the names of its live records, and the
 * time at which it next expires or needs a sweep. It is neither replicated nor persisted.
 *
 * Each entry is a record in a separate store. Its value is the stats, followed by the names encoded as a Redis set, or
 * those of a large collection as a sorted map (`write-order.ts`). A field map has its names itself.
 */
export class FieldIndex implements CollectionRecords {
  readonly entries: RecordStore;
  /** The store's live records minus the keys that clients count. */
  readonly surplus = new SlotTotal();
  /** Collections with a pending expiry. */
  readonly expiringCount = new SlotTotal();
  /** Estimated bytes of the entries of keys that have only tombstones. */
  readonly deletedBytes = new SlotTotal();
  /** Estimated bytes of expired fields that are not yet swept. */
  readonly expiredBytes = new SlotTotal();
  /** Set when `statsOf` finds a key. */
  wasUsed = false;
  readonly #names: Collections;
  /** The expiry registers of keys that were recreated after an expiry, so that no lookup scans all names. */
  readonly #registers: NamesByTime;
  readonly #actor: ActorIndex;
  #version = 0;

  /** @param store the keyspace's store. */
  constructor(store: RecordStore) {
    this.entries = store.createEmpty(false);
    this.#registers = new NamesByTime(store);
    this.#names = new Collections(this, new PageTable({ hashKey: store.hashKey }));
    this.#actor = store.actors.intern('index');
  }

  get usedBytes(): number {
    return this.entries.memory.usedBytes + this.#registers.usedBytes + this.#names.pages.usedBytes;
  }

  get reservedBytes(): number {
    return this.entries.memory.reservedBytes + this.#registers.reservedBytes + this.#names.pages.reservedBytes;
  }

  /** Returns a copy; undefined if the key has no field records. */
  statsOf(key: Uint8Array): CollectionStats | undefined {
    const ref = this.#find(key);
    if (ref === NO_RECORD) return undefined;
    this.wasUsed = true;
    return this.#statsAt(ref);
  }

  /** The collection's hit counter. The key must have an entry. */
  hitsOf(key: Uint8Array): number {
    return this.entries.records.hitsOf(this.#find(key));
  }

  /** A client uses the collection. The key must have an entry. */
  countHit(key: Uint8Array): void {
    this.entries.countHit(this.#find(key));
  }

  /** The keys of up to `count` of the key's live records, starting at index `first`. */
  fieldKeysOf(key: Buffer, first: number, count: number): Buffer[] {
    const fieldKeys: Buffer[] = [];
    const add = (name: Buffer): void => void fieldKeys.push(fieldKeyOf(key, name));
    if (this.statsOf(key)?.isOrdered) this.#names.open(key, 'stream').visit(first, count, (_, name) => add(name));
    else this.#names.open(key, 'set').visit(first, count, add);
    return fieldKeys;
  }

  /** `splitWrites` for a key whose index is ordered. The positions are valid until the key changes. */
  split(key: Buffer, isBefore: (write: Write) => boolean): Split {
    return splitWrites(this.#names.open(key, 'stream'), isBefore);
  }

  /** The names that the key's live expiry registers may have. */
  registersOf(key: Buffer): readonly Buffer[] {
    return [EXPIRY_NAME, ...this.#registers.dueOf(key, Number.POSITIVE_INFINITY)];
  }

  /** Call this when a register comes to life or is deleted. The caller updates the stats. */
  setRegister(key: Buffer, name: Buffer, isLive: boolean): void {
    this.surplus.add(slotOf(key), isLive ? 1 : -1);
    if (isExpiryName(name) && registerIn(name) > 0) this.#registers.set(key, name, isLive ? registerIn(name) : NEVER);
  }

  /** The key must have an entry. @param orderKey from `orderKeyOf`, if its index is ordered. */
  setName(key: Buffer, name: Buffer, hasValue: boolean, orderKey?: Buffer): void {
    if (orderKey !== undefined && hasValue) this.#names.open(key, 'stream').set(orderKey, name);
    else if (orderKey !== undefined) this.#names.open(key, 'stream').delete(orderKey);
    else if (hasValue) this.#names.open(key, 'set').add(name);
    else this.#names.open(key, 'set').delete(name);
    this.#names.commit();
  }

  /** Like `setName` for each. */
  addOrderedNames(key: Buffer, entries: readonly { readonly orderKey: Buffer; readonly name: Buffer }[]): void {
    const names = this.#names.open(key, 'stream');
    for (const { orderKey, name } of entries) names.set(orderKey, name);
    this.#names.commit();
  }

  /** Removes the key's names, so that they can be set in another encoding. */
  clearNames(key: Buffer): void {
    this.#names.replaced(this.valueInPlace(key)!, undefined);
    this.remove(key);
  }

  /**
   * Stores the stats, or removes the entry if there are no records.
   *
   * @param dueAtMs when `findDue` should return the key if it needs a sweep. Unchanged by default.
   */
  put(key: Buffer, stats: CollectionStats, dueAtMs?: number): void {
    const { slot, hash, ref } = this.entries.seek(key);
    const before = ref === NO_RECORD ? undefined : this.#statsAt(ref);
    if (before !== undefined) this.#count(slot, key, before, -1);
    if (stats.records === 0) return void this.entries.remove(slot, hash, key);
    this.#count(slot, key, stats, 1);
    const storedMs = ref === NO_RECORD ? NEVER : this.entries.records.expiryAtMs(ref);
    const sweepAtMs = dueAtMs ?? (before?.needsSweep ? storedMs : ALREADY_DUE);
    const willExpire = stats.atMs !== NEVER && !stats.hasPassed;
    const atMs = !stats.needsSweep ? stats.atMs : willExpire ? Math.min(sweepAtMs, stats.atMs) : sweepAtMs;
    const held = ref === NO_RECORD ? NO_NAMES : this.entries.records.valueView(ref);
    if (atMs === storedMs && held.length >= stats.byteLength) return stats.write(held);
    const value = held.length > stats.byteLength ? Buffer.from(held) : Buffer.allocUnsafe(stats.byteLength);
    stats.write(value);
    this.#putValue(key, ref, value, atMs);
  }

  /** Keys that have expired or need a sweep. @param budget how many entries to visit. */
  findDue(nowMs: number, budget: number): readonly Buffer[] {
    return this.entries.expiry.findExpired(relativeUntil(nowMs), budget);
  }

  /** Takes constant time. `compact` frees the entries and their names later. */
  dropSlot(slot: number): void {
    for (const total of [this.surplus, this.expiringCount, this.deletedBytes, this.expiredBytes]) total.drop(slot);
    this.entries.dropSlot(slot);
    this.#registers.dropSlot(slot);
  }

  /** Frees memory incrementally. */
  compact(): void {
    // Both hold keys, which are views of requests.
    this.entries.releaseCursor();
    this.entries.prefetcher.lookAhead([]);
    this.entries.freeDropped(PER_TASK.records, ref => {
      const names = this.#namesAt(ref);
      if (names.length > 0) this.#names.replaced(rangeOf(names), undefined);
    });
    this.entries.memory.compact(PER_TASK.records);
    this.#registers.compact();
    this.#names.pages.freeReleased(PER_TASK.records);
    this.#names.pages.compact(PER_TASK.records);
  }

  // `CollectionRecords`, for the sets of names

  valueInPlace(key: Buffer): ByteRange | undefined {
    const ref = this.#find(key);
    const value = ref === NO_RECORD ? NO_NAMES : this.#namesAt(ref);
    return value.length === 0 ? undefined : rangeOf(value);
  }

  putCollection({ key, value }: OpenCollection): void {
    this.#putNames(key, viewOf(value));
  }

  remove(key: Buffer): void {
    this.#putNames(key, NO_NAMES);
  }

  #putNames(key: Buffer, names: Buffer): void {
    const ref = this.#find(key);
    assert(ref !== NO_RECORD, 'Cannot index a field: its collection has no entry');
    // A large set is a tree, whose root does not change.
    if (names.equals(this.#namesAt(ref))) return;
    const value = Buffer.allocUnsafe(STATS_BYTES + names.length);
    this.#statsAt(ref).write(value);
    value.set(names, STATS_BYTES);
    this.#putValue(key, ref, value, this.entries.records.expiryAtMs(ref));
  }

  /** Keeps the hit counter: a command counts as one hit, however much it changes. */
  #putValue(key: Buffer, held: RecordRef, value: Buffer, dueAtMs: number): void {
    const { entries } = this;
    const { slot, hash } = entries.seek(key);
    const hits = held === NO_RECORD ? undefined : entries.records.hitsOf(held);
    const ref = entries.putValue(slot, hash, key, value, ++this.#version, this.#actor, dueAtMs);
    if (hits !== undefined) entries.records.setHits(ref, hits);
  }

  #count(slot: number, key: Buffer, stats: CollectionStats, change: 1 | -1): void {
    const live = stats.isMap ? Math.min(1, stats.fields + stats.expiries) : stats.fields;
    this.surplus.add(slot, change * (live - (stats.isCounted ? 1 : 0)));
    if (stats.isExpiring) this.expiringCount.add(slot, change);
    if (stats.fields + stats.expiries === 0) this.deletedBytes.add(slot, change * (EMPTY_ENTRY_BYTES + key.length));
    else this.expiredBytes.add(slot, change * stats.expiredBytes);
  }

  /** A command looks up its key many times, and the cursor makes that one search. */
  #find(key: Uint8Array): RecordRef {
    return this.entries.seek(key).ref;
  }

  #statsAt(ref: RecordRef): CollectionStats {
    return CollectionStats.read(this.entries.records.valueView(ref));
  }

  #namesAt(ref: RecordRef): Buffer {
    return this.entries.records.valueView(ref).subarray(STATS_BYTES);
  }
}
