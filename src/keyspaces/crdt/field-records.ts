import { wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { assert } from '../../lib/assert.ts';
import { clientKeyOf, fieldKeyOf, nameIn } from '../../lib/field-key.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import type { FieldObserver } from '../../storage/observers.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { CRDT_TYPES, type CrdtType } from '../../storage/records/value-type.ts';
import { CollectionStats, type LiveRecord } from './collection-stats.ts';
import { cutoffOf, type Lifetime, lifetimeIn, resolveLifetimes } from './expiry-crdt.ts';
import { FieldBuckets, MAX_BUCKETS } from './field-buckets.ts';
import { FieldIndex } from './field-index.ts';
import { expiryNameOf, isExpiryName, registerIn, typeOfName } from './field-names.ts';

/** A collection's record that is not a tombstone. Valid until the store changes. */
export interface LiveField {
  readonly name: Buffer;
  readonly fieldKey: Buffer;
  readonly hash: number;
  readonly ref: RecordRef;
}

/** The part of a key's records that is visible to clients. */
export interface VisibleRecords {
  /** Undefined if no field is visible. */
  readonly type: CrdtType | undefined;
  readonly size: number;
  /** The expiry cutoff: fields written before this time have expired. */
  readonly cutoffMs: number;
  /** Whether there are fields of another type that have not expired. */
  readonly hidesOtherType: boolean;
}

export const NOTHING_VISIBLE: VisibleRecords = { type: undefined, size: 0, cutoffMs: 0, hidesOtherType: false };

/** A key's state at one point in time. */
export interface KeyState {
  readonly key: Buffer;
  readonly nowMs: number;
  readonly stats: CollectionStats | undefined;
  readonly visible: VisibleRecords;
}

/** Names that `someOf` reads from the index at a time. */
const NAMES_PER_PAGE = 256;

/** Buckets are cached for this many large collections. They take 3 MB for 10,000 fields. */
const MAX_KEPT_BUCKETS = 8;
const MAX_KEPT_BUCKET_BYTES = 16 << 20;

/** Is notified synchronously when fields change. */
export interface FieldListener {
  /** The record is about to be replaced or removed. */
  fieldWillChange(hash: number, ref: RecordRef): void;
  /** @param value undefined if the field was deleted. @param writeMs when the value was written. */
  fieldChanged(key: Buffer, name: Buffer, value: Buffer | undefined, writeMs: number): void;
  /** A slot or the whole store was dropped. */
  fieldsDropped(slot?: number): void;
}

/** The field records in a keyspace's store, grouped by collection. */
export class FieldRecords implements FieldObserver {
  readonly #store: RecordStore;
  readonly #listener: FieldListener;
  /** Most keyspaces never have a field. */
  #index: FieldIndex | undefined;
  /** By `keyName`, most recently used last. Replicas keep comparing a collection while several of them write to it. */
  readonly #buckets = new Map<string, FieldBuckets>();
  /** The previous state of the record being changed; undefined if it is new. */
  #before: { readonly live: LiveRecord | undefined; readonly deleted: Digest | undefined } | undefined;

  /** @param store must have no fields yet. */
  constructor(store: RecordStore, listener: FieldListener) {
    this.#store = store;
    this.#listener = listener;
    store.fieldObserver = this;
  }

  get index(): FieldIndex | undefined {
    return this.#index;
  }

  /** The record of a field; `NO_RECORD` if there is none. */
  find(fieldKey: Uint8Array): RecordRef {
    return this.#store.find(slotOf(fieldKey), this.#store.hashOf(fieldKey), fieldKey);
  }

  /** The key's live records, including its expiry registers. */
  liveOf(key: Buffer, first = 0, count = Number.POSITIVE_INFINITY): readonly LiveField[] {
    const slot = slotOf(key);
    return (this.#index?.fieldKeysOf(key, first, count) ?? []).map(fieldKey => {
      const hash = this.#store.hashOf(fieldKey);
      return { name: nameIn(fieldKey), fieldKey, hash, ref: this.#store.find(slot, hash, fieldKey) };
    });
  }

  /** The key's live expiry registers. */
  lifetimesOf(key: Buffer, stats: CollectionStats | undefined): readonly Lifetime[] {
    return stats === undefined ? [] : this.#index!.registersOf(key, stats).map(each => this.#lifetimeAt(key, each));
  }

  #lifetimeAt(key: Buffer, register: number): Lifetime {
    const ref = this.find(fieldKeyOf(key, expiryNameOf(register)));
    assert(ref !== NO_RECORD, 'Cannot read an expiry: the index lists a register that has no record');
    return lifetimeIn(register, this.#store.records.valueView(ref), this.#store.records.stampOf(ref));
  }

  /** Returns up to `limit` matching fields, and reads the index only until it has found them. */
  someOf(key: Buffer, limit: number, isWanted: (field: LiveField) => boolean): readonly LiveField[] {
    const found: LiveField[] = [];
    for (let first = 0; found.length < limit; first += NAMES_PER_PAGE) {
      const page = this.liveOf(key, first, NAMES_PER_PAGE);
      found.push(...page.filter(isWanted));
      if (page.length < NAMES_PER_PAGE) break;
    }
    return found.slice(0, limit);
  }

  /** The record keys of the key's deleted fields. Tombstones are not indexed, so this scans the slot. */
  deletedOf(key: Uint8Array): readonly Buffer[] {
    const store = this.#store;
    const stats = this.#index?.statsOf(key);
    const fieldKeys: Buffer[] = [];
    if (stats === undefined || stats.records === stats.fields + stats.expiries) return fieldKeys;
    store.scan(slotOf(key), 0, Number.POSITIVE_INFINITY, ref => {
      if (!store.records.isTombstone(ref) || !store.records.isField(ref)) return;
      if (clientKeyOf(store.records.keyView(ref)).equals(key)) fieldKeys.push(store.records.keyOf(ref));
    });
    return fieldKeys;
  }

  /** The result may be cached, and then reflects later changes. */
  bucketsOf(key: Buffer, count: number): FieldBuckets {
    if (count !== MAX_BUCKETS) return this.#makeBuckets(key, count);
    const text = keyName(key);
    const buckets = this.#buckets.get(text) ?? this.#makeBuckets(key, count);
    this.#buckets.delete(text);
    this.#buckets.set(text, buckets);
    this.#evictBuckets();
    return buckets;
  }

  #evictBuckets(): void {
    let bytes = 0;
    for (const buckets of this.#buckets.values()) bytes += buckets.bytes;
    for (const [text, buckets] of this.#buckets) {
      if (this.#buckets.size <= MAX_KEPT_BUCKETS && bytes <= MAX_KEPT_BUCKET_BYTES) return;
      this.#buckets.delete(text);
      bytes -= buckets.bytes;
    }
  }

  #makeBuckets(key: Buffer, count: number): FieldBuckets {
    const buckets = new FieldBuckets(count);
    for (const { name, hash, ref } of this.liveOf(key))
      buckets.set(name, hash, this.#store.digests.ofRecord(hash, ref));
    return buckets;
  }

  /**
   * Clients see the unexpired fields. If nodes have concurrently created the key with different types, the type that
   * was written last wins.
   */
  visibleOf(key: Buffer, stats: CollectionStats | undefined, nowMs: number): VisibleRecords {
    if (stats === undefined) return NOTHING_VISIBLE;
    const cutoffMs = cutoffOf(stats, nowMs);
    if (this.#countExpired(key, stats, cutoffMs)) this.#index!.put(key, stats);
    const size = stats.fields - stats.expired;
    if (size === 0) return { ...NOTHING_VISIBLE, cutoffMs };
    if (stats.isOfOneType)
      return { type: CRDT_TYPES.find(type => stats[type] > 0), size, cutoffMs, hidesOtherType: false };
    const store = this.#store;
    const fields = this.fieldsOf(key).filter(field => !this.hasExpired(field, cutoffMs));
    assert(fields.length > 0, 'Cannot choose a type: the stats count fields that the index lacks');
    const isLater = (a: LiveField, b: LiveField): boolean =>
      (store.records.stampOf(a.ref) - store.records.stampOf(b.ref) || a.name[0]! - b.name[0]!) > 0;
    const type = typeOfName(fields.reduce((a, b) => (isLater(a, b) ? a : b)).name);
    const visible = fields.filter(({ name }) => typeOfName(name) === type);
    return { type, size: visible.length, cutoffMs, hidesOtherType: visible.length < size };
  }

  /**
   * Recounts `stats.expired`. Usually all fields have expired, and none is visited.
   *
   * @returns whether the stats have changed.
   */
  #countExpired(key: Buffer, stats: CollectionStats, cutoffMs: number): boolean {
    if (cutoffMs === stats.expiredBeforeMs) return false;
    if (stats.lastWriteMs < cutoffMs) stats.expired = stats.fields;
    else if (stats.expired > 0 || cutoffMs > stats.expiredBeforeMs)
      stats.expired = this.fieldsOf(key).filter(field => this.hasExpired(field, cutoffMs)).length;
    stats.expiredBeforeMs = cutoffMs;
    return true;
  }

  /** The key's live fields, including hidden ones. */
  fieldsOf(key: Buffer): readonly LiveField[] {
    return this.liveOf(key).filter(({ name }) => typeOfName(name) !== undefined);
  }

  isVisible(
    field: Pick<LiveField, 'name' | 'ref'>,
    { type, cutoffMs }: Pick<VisibleRecords, 'type' | 'cutoffMs'>,
  ): boolean {
    return type !== undefined && typeOfName(field.name) === type && !this.hasExpired(field, cutoffMs);
  }

  hasExpired({ name, ref }: Pick<LiveField, 'name' | 'ref'>, cutoffMs: number): boolean {
    return typeOfName(name) !== undefined && wallMsOf(this.#store.records.stampOf(ref)) < cutoffMs;
  }

  // `FieldObserver`

  willChange(hash: number, ref: RecordRef): void {
    this.#listener.fieldWillChange(hash, ref);
    this.#before = { live: this.#liveRecordAt(hash, ref), deleted: this.#tombstoneAt(hash, ref) };
  }

  changed(hash: number, fieldKey: Uint8Array, ref: RecordRef): void {
    const store = this.#store;
    const bytes = Buffer.from(fieldKey.buffer, fieldKey.byteOffset, fieldKey.length);
    const [key, name] = [clientKeyOf(bytes), nameIn(bytes)];
    const before = this.#before;
    this.#before = undefined;
    this.#index ??= new FieldIndex(store);
    const stats = this.#index.statsOf(key) ?? new CollectionStats();
    const live = this.#liveRecordAt(hash, ref);
    const value = live && store.records.valueView(ref);
    stats.records += (ref === NO_RECORD ? 0 : 1) - (before === undefined ? 0 : 1);
    if (ref !== NO_RECORD) stats.newest = Math.max(stats.newest, store.records.newestStampOf(ref));
    if (before?.live !== undefined) stats.remove(name, before.live);
    if (live !== undefined) stats.add(name, live);
    for (const deleted of [before?.deleted, this.#tombstoneAt(hash, ref)])
      if (deleted !== undefined) stats.toggleDeleted(deleted);
    if (isExpiryName(name)) this.#expiryChanged(key, stats, registerIn(name), live !== undefined);
    // The names are stored in the entry, which is created with the first record and removed with the last.
    if (live === undefined && before?.live !== undefined) this.#index.setName(key, name, false);
    this.#index.put(key, stats);
    if (live !== undefined && before?.live === undefined) this.#index.setName(key, name, true);
    const buckets = this.#buckets.size > 0 ? this.#buckets.get(keyName(key)) : undefined;
    buckets?.set(name, hash, live?.digest);
    if (buckets !== undefined) this.#evictBuckets();
    this.#listener.fieldChanged(key, name, value, live?.writeMs ?? 0);
  }

  #expiryChanged(key: Buffer, stats: CollectionStats, register: number, isLive: boolean): void {
    const before = this.#index!.registersOf(key, stats);
    const registers = [...before.filter(each => each !== register), ...(isLive ? [register] : [])];
    if (registers.length !== before.length) this.#index!.setRegisters(key, before, registers);
    stats.setExpiry(resolveLifetimes(registers.map(each => this.#lifetimeAt(key, each))), registers);
    this.#countExpired(key, stats, stats.hasPassed ? stats.atMs : stats.cutoffMs);
  }

  slotDropped(slot: number): void {
    if (!this.#index?.entries.slots.has(slot)) return;
    this.#index.dropSlot(slot);
    this.#buckets.clear();
    this.#listener.fieldsDropped(slot);
  }

  cleared(): void {
    this.#index = undefined;
    this.#buckets.clear();
    this.#listener.fieldsDropped();
  }

  #tombstoneAt(hash: number, ref: RecordRef): Digest | undefined {
    return ref !== NO_RECORD && this.#store.records.isTombstone(ref)
      ? this.#store.digests.ofRecord(hash, ref)
      : undefined;
  }

  #liveRecordAt(hash: number, ref: RecordRef): LiveRecord | undefined {
    const store = this.#store;
    if (ref === NO_RECORD || store.records.isTombstone(ref)) return undefined;
    return {
      digest: store.digests.ofRecord(hash, ref),
      bytes: store.records.bytesOf(ref),
      writeMs: wallMsOf(store.records.stampOf(ref)),
    };
  }
}
