import { wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { assert } from '../../lib/assert.ts';
import { clientKeyOf, fieldKeyOf, nameIn } from '../../lib/field-key.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { indexOfField, type MappedField } from '../../storage/records/field-map.ts';
import { type Expiry, NEVER, type StoredRecord } from '../../storage/records/record.ts';
import { CRDT_TYPES, type CrdtType } from '../../storage/records/value-type.ts';
import type { CollectionStats } from './collection-stats.ts';
import { cutoffOf, hasPassed, type Lifetime, lifetimeIn } from './expiry-crdt.ts';
import { FieldBuckets, MAX_BUCKETS } from './field-buckets.ts';
import type { FieldIndex } from './field-index.ts';
import { isExpiryName, registerIn, typeOfName } from './field-names.ts';
import type { NamesByTime } from './names-by-time.ts';

/** A collection's record that is not a tombstone, on its own or in a field map. Valid until the store changes. */
export interface LiveField {
  readonly name: Buffer;
  readonly dot: Dot;
  readonly value: Buffer;
  /** Only a hash field may have an expiry of its own. */
  readonly expiry: Expiry | undefined;
}

/** The part of a key's records that is visible to clients. */
export interface VisibleRecords {
  /** Undefined if no field is visible. */
  readonly type: CrdtType | undefined;
  readonly size: number;
  /** Fields written before this time have expired with the key, or have lost against a string. */
  readonly cutoffMs: number;
  /** Fields whose own expiry is at or before this time are hidden too. */
  readonly nowMs: number;
  /** Whether there are fields of another type that have not expired. */
  readonly hidesOtherType: boolean;
}

export const NOTHING_VISIBLE: VisibleRecords = {
  type: undefined,
  size: 0,
  cutoffMs: 0,
  nowMs: 0,
  hidesOtherType: false,
};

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

/** The fields in a keyspace's store, grouped by collection, whether they are records or in a field map. */
export class FieldRecords {
  /** `FieldIndexer` creates and updates these two. Most keyspaces never have a field. */
  index: FieldIndex | undefined;
  /** The hash fields that expire. It finds those that are due, and not yet dropped, without visiting the others. */
  deadlines: NamesByTime | undefined;
  readonly store: RecordStore;
  /** By `keyName`, most recently used last. Replicas keep comparing a collection while several of them write to it. */
  readonly #buckets = new Map<string, FieldBuckets>();
  readonly #cutoffChanged: (key: Buffer) => void;

  /** @param cutoffChanged hears of each key whose fields may have expired with it, or come back. */
  constructor(store: RecordStore, cutoffChanged: (key: Buffer) => void) {
    this.store = store;
    this.#cutoffChanged = cutoffChanged;
  }

  hasRecordsOf(slot: number, key: Uint8Array): boolean {
    const entries = this.index?.entries;
    return entries?.slots.has(slot) === true && entries.seek(key).ref !== NO_RECORD;
  }

  find(fieldKey: Uint8Array): RecordRef {
    return this.store.find(slotOf(fieldKey), this.store.hashOf(fieldKey), fieldKey);
  }

  #mapOf(key: Uint8Array): readonly MappedField[] | undefined {
    return this.store.fieldMaps.fieldsOf(slotOf(key), key);
  }

  /** Whether the key has a field of this name, even a deleted one. */
  hasVersion(key: Buffer, name: Buffer): boolean {
    const map = this.#mapOf(key);
    return map === undefined ? this.find(fieldKeyOf(key, name)) !== NO_RECORD : indexOfField(map, name) >= 0;
  }

  /** A copy of the field's record or tombstone. */
  recordOf(key: Buffer, name: Buffer): StoredRecord | undefined {
    const map = this.#mapOf(key);
    if (map !== undefined) return map[indexOfField(map, name)];
    const ref = this.find(fieldKeyOf(key, name));
    return ref === NO_RECORD ? undefined : this.store.records.read(ref);
  }

  /** Undefined if the field is missing or deleted. */
  liveField(key: Buffer, name: Buffer): LiveField | undefined {
    const map = this.#mapOf(key);
    if (map === undefined) return this.liveAt(name, this.find(fieldKeyOf(key, name)));
    const field = map[indexOfField(map, name)];
    return isLive(field) ? field : undefined;
  }

  liveAt(name: Buffer, ref: RecordRef): LiveField | undefined {
    const { records } = this.store;
    if (ref === NO_RECORD || records.isTombstone(ref)) return undefined;
    return { name, dot: records.dotOf(ref), value: records.valueView(ref), expiry: records.expiryOf(ref) };
  }

  /** The key's live records, including its expiry registers. */
  liveOf(key: Buffer, first = 0, count = Number.POSITIVE_INFINITY): readonly LiveField[] {
    const map = this.#mapOf(key);
    if (map !== undefined) return map.filter(isLive).slice(first, first + count);
    const fieldKeys = this.index?.fieldKeysOf(key, first, count) ?? [];
    return fieldKeys.flatMap(fieldKey => this.liveAt(nameIn(fieldKey), this.find(fieldKey)) ?? []);
  }

  /** The key's live expiry registers. */
  lifetimesOf(key: Buffer): readonly Lifetime[] {
    const registers = this.#mapOf(key) ?? this.index!.registersOf(key).map(name => this.liveField(key, name));
    return registers.flatMap(each =>
      each?.value && isExpiryName(each.name) ? lifetimeIn(registerIn(each.name), each.value, each.dot.stamp) : [],
    );
  }

  /** Up to `limit` matching fields. It reads the index a page at a time, and only until it has found them. */
  *someOf(key: Buffer, limit: number, isWanted: (field: LiveField) => boolean): Generator<LiveField, void> {
    for (let first = 0, left = limit; left > 0; first += NAMES_PER_PAGE) {
      const page = this.liveOf(key, first, NAMES_PER_PAGE);
      for (const field of page) if (isWanted(field) && left-- > 0) yield field;
      if (page.length < NAMES_PER_PAGE) return;
    }
  }

  /** The record keys of the key's deleted fields. Tombstones are not indexed, so this scans the slot. */
  deletedOf(key: Uint8Array): readonly Buffer[] {
    const store = this.store;
    const stats = this.index?.statsOf(key);
    if (stats?.isMap) return this.#mapOf(key)!.flatMap(field => (isLive(field) ? [] : fieldKeyOf(key, field.name)));
    const fieldKeys: Buffer[] = [];
    if (stats === undefined || stats.records === stats.fields + stats.expiries) return fieldKeys;
    store.scan(slotOf(key), 0, Number.POSITIVE_INFINITY, ref => {
      if (!store.records.isTombstone(ref) || !store.records.isField(ref) || store.records.isFieldMap(ref)) return;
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

  /** Keeps cached buckets current. @param digest undefined for a deleted field. */
  setInBuckets(key: Buffer, name: Buffer, hash: number, digest: Digest | undefined): void {
    const buckets = this.#buckets.size > 0 ? this.#buckets.get(keyName(key)) : undefined;
    buckets?.set(name, hash, digest);
    if (buckets !== undefined) this.#evictBuckets();
  }

  dropBuckets(): void {
    this.#buckets.clear();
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
    const { digests } = this.store;
    for (const { name, dot } of this.liveOf(key)) {
      const fieldKey = fieldKeyOf(key, name);
      const [hash, ref] = [this.store.hashOf(fieldKey), this.find(fieldKey)];
      buckets.set(
        name,
        hash,
        ref === NO_RECORD ? digests.ofVersion(hash, dot, undefined) : digests.ofRecord(hash, ref),
      );
    }
    return buckets;
  }

  /**
   * Clients see the unexpired fields. If nodes have concurrently created the key with different types, the type that
   * was written last wins.
   */
  visibleOf(key: Buffer, stats: CollectionStats | undefined, nowMs: number): VisibleRecords {
    if (stats === undefined) return NOTHING_VISIBLE;
    if (this.countExpired(key, stats, cutoffOf(stats, nowMs))) this.index!.put(key, stats);
    const cutoffMs = stats.expiredBeforeMs;
    const size = stats.fields - stats.expired - this.#countDue(key, cutoffMs, nowMs);
    if (size === 0) return { ...NOTHING_VISIBLE, cutoffMs };
    if (stats.isOfOneType)
      return { type: CRDT_TYPES.find(type => stats[type] > 0), size, cutoffMs, nowMs, hidesOtherType: false };
    const fields = this.fieldsOf(key).filter(field => !this.hasExpired(field, cutoffMs) && !isDue(field, nowMs));
    assert(fields.length > 0, 'Cannot choose a type: the stats count fields that the index lacks');
    const isLater = (a: LiveField, b: LiveField): boolean => (a.dot.stamp - b.dot.stamp || a.name[0]! - b.name[0]!) > 0;
    const type = typeOfName(fields.reduce((a, b) => (isLater(a, b) ? a : b)).name);
    const visible = fields.filter(({ name }) => typeOfName(name) === type);
    return { type, size: visible.length, cutoffMs, nowMs, hidesOtherType: visible.length < size };
  }

  /** Counts the fields that only their own expiry hides. */
  #countDue(key: Buffer, cutoffMs: number, nowMs: number): number {
    if (!this.deadlines?.count) return 0;
    const due = this.deadlines.dueOf(key, nowMs);
    return cutoffMs === 0
      ? due.length
      : due.filter(name => !this.hasExpired(this.liveField(key, name)!, cutoffMs)).length;
  }

  /**
   * A string wins against the fields that are written before it expires, so those count as expired. A node that knows
   * the string writes none: they are older, or concurrent.
   *
   * @returns that time; 0 if the key has no string, or a deleted one.
   */
  stringCutoffOf(key: Buffer): number {
    const { records } = this.store;
    const ref = this.find(key);
    if (ref === NO_RECORD) return 0;
    const atMs = records.expiryAtMs(ref);
    return atMs > NEVER ? Math.floor(atMs) : records.hasValue(ref) ? Number.POSITIVE_INFINITY : 0;
  }

  /**
   * Recounts `stats.expired`. Usually all fields have expired, and none is visited.
   *
   * @param byExpiryMs the cutoff that the key's expiry registers give.
   * @returns whether the stats have changed.
   */
  countExpired(key: Buffer, stats: CollectionStats, byExpiryMs: number): boolean {
    const cutoffMs = stats.hasString ? Math.max(byExpiryMs, this.stringCutoffOf(key)) : byExpiryMs;
    if (cutoffMs === stats.expiredBeforeMs) return false;
    if (stats.lastWriteMs < cutoffMs) stats.expired = stats.fields;
    else if (stats.expired > 0 || cutoffMs > stats.expiredBeforeMs)
      stats.expired = this.fieldsOf(key).filter(field => this.hasExpired(field, cutoffMs)).length;
    stats.expiredBeforeMs = cutoffMs;
    this.#cutoffChanged(key);
    return true;
  }

  /** The key's live fields, including hidden ones. */
  fieldsOf(key: Buffer): readonly LiveField[] {
    return this.liveOf(key).filter(({ name }) => typeOfName(name) !== undefined);
  }

  /** The key's fields, of any type, that have not expired with it. */
  unexpiredOf(key: Buffer, { cutoffMs }: VisibleRecords): readonly LiveField[] {
    return this.fieldsOf(key).filter(field => !this.hasExpired(field, cutoffMs));
  }

  isVisible(field: LiveField, { type, cutoffMs, nowMs }: VisibleRecords): boolean {
    return (
      type !== undefined && typeOfName(field.name) === type && !this.hasExpired(field, cutoffMs) && !isDue(field, nowMs)
    );
  }

  /** Whether the field has expired with its key. */
  hasExpired({ name, dot }: LiveField, cutoffMs: number): boolean {
    return typeOfName(name) !== undefined && wallMsOf(dot.stamp) < cutoffMs;
  }
}

/** When the field expires by its own TTL; `NEVER` without one. */
export function deadlineOf({ expiry }: Pick<LiveField, 'expiry'>): number {
  return expiry?.atMs ?? NEVER;
}

export function isDue(field: LiveField, nowMs: number): boolean {
  return hasPassed(deadlineOf(field), nowMs);
}

export function isLive(field: MappedField | undefined): field is MappedField & LiveField {
  return field?.value !== undefined;
}
