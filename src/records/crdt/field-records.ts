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
import type { Span } from '../../types/collections/interfaces.ts';
import type { CollectionStats } from './collection-stats.ts';
import type { Deletions } from './deletion-crdt.ts';
import { cutoffOf, hasPassed, type Lifetime, lifetimeIn } from './expiry-crdt.ts';
import { FieldBuckets, MAX_BUCKETS } from './field-buckets.ts';
import type { FieldIndex } from './field-index.ts';
import { isExpiryName, registerIn, typeOfName } from './field-names.ts';
import { ORDERED_FIELDS } from './limits.ts';
import type { NamesByTime } from './names-by-time.ts';
import { type LatestWrites, type Split, sizeOfSpans, type Write } from './write-order.ts';

/** A collection's record that is not a tombstone, on its own or in a field map. Valid until the store changes. */
export interface LiveField {
  readonly name: Buffer;
  readonly dot: Dot;
  readonly value: Buffer;
  /** Only a hash field may have an expiry of its own. */
  readonly expiry: Expiry | undefined;
  /** Whether a deletion register covers it. It then counts as expired. */
  readonly isDeleted?: boolean;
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

/** Names that `inSpans` reads from the index at a time. */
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
  /** By `keyName`. Only large collections have any, and only until they are swept. */
  readonly deletions = new Map<string, Deletions>();
  /** By `keyName`, for the keys whose index is ordered. */
  readonly latestWrites = new Map<string, LatestWrites>();
  readonly store: RecordStore;
  /** As `ORDERED_FIELDS`. */
  readonly orderedFields: number;
  /** By `keyName`, most recently used last. Replicas keep comparing a collection while several of them write to it. */
  readonly #buckets = new Map<string, FieldBuckets>();
  readonly #cutoffChanged: (key: Buffer) => void;

  /** @param cutoffChanged hears of each key whose fields may have expired with it, or come back. */
  constructor(store: RecordStore, cutoffChanged: (key: Buffer) => void, orderedFields = ORDERED_FIELDS) {
    this.orderedFields = orderedFields;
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
    if (map === undefined) return this.liveAt(key, name, this.find(fieldKeyOf(key, name)));
    const field = map[indexOfField(map, name)];
    return isLive(field) ? field : undefined;
  }

  liveAt(key: Buffer, name: Buffer, ref: RecordRef): LiveField | undefined {
    const { records } = this.store;
    if (ref === NO_RECORD || records.isTombstone(ref)) return undefined;
    const isDeleted =
      this.deletionsOf(key)?.deleted.covers(this.writeAt(name, ref)) === true && typeOfName(name) !== undefined;
    return { name, dot: records.dotOf(ref), value: records.valueView(ref), expiry: records.expiryOf(ref), isDeleted };
  }

  writeAt(name: Buffer, ref: RecordRef): Write {
    const { records } = this.store;
    const isIncremented = records.hasCounter(ref);
    return { actor: records.actorOf(ref), stamp: records.stampOf(ref), type: typeOfName(name), isIncremented };
  }

  deletionsOf(key: Buffer): Deletions | undefined {
    return this.deletions.size === 0 ? undefined : this.deletions.get(keyName(key));
  }

  /** The key's live records, including its registers. */
  liveOf(key: Buffer, first = 0, count = Number.POSITIVE_INFINITY): readonly LiveField[] {
    const map = this.#mapOf(key);
    if (map !== undefined) return map.filter(isLive).slice(first, first + count);
    const fieldKeys = this.index?.fieldKeysOf(key, first, count) ?? [];
    return fieldKeys.flatMap(fieldKey => this.liveAt(key, nameIn(fieldKey), this.find(fieldKey)) ?? []);
  }

  /** The key's live expiry registers. */
  lifetimesOf(key: Buffer): readonly Lifetime[] {
    const registers = this.#mapOf(key) ?? this.index!.registersOf(key).map(name => this.liveField(key, name));
    return registers.flatMap(each =>
      each?.value && isExpiryName(each.name) ? lifetimeIn(registerIn(each.name), each.value, each.dot.stamp) : [],
    );
  }

  /** The live records at these positions. It reads the index a page at a time, so the key must not change meanwhile. */
  *inSpans(key: Buffer, spans: readonly Span[]): Generator<LiveField, void> {
    for (const { from, to } of spans)
      for (let first = from; first < to; first += NAMES_PER_PAGE)
        yield* this.liveOf(key, first, Math.min(NAMES_PER_PAGE, to - first));
  }

  /** The fields that have expired by this cutoff, or are deleted. In a large collection, no other is visited. */
  expiredOf(key: Buffer, cutoffMs: number): IteratorObject<LiveField> {
    if (this.index?.statsOf(key)?.isOrdered) return this.inSpans(key, this.#splitAt(key, cutoffMs).before);
    return this.fieldsOf(key)
      .values()
      .filter(field => this.hasExpired(field, cutoffMs));
  }

  /** Like `expiredOf`, for the other fields, of any type by default. */
  unexpiredOf(
    key: Buffer,
    cutoffMs: number,
    isWanted: (type: CrdtType | undefined) => boolean = () => true,
  ): IteratorObject<LiveField> {
    if (this.index?.statsOf(key)?.isOrdered)
      return this.inSpans(
        key,
        this.#splitAt(key, cutoffMs).after.filter(({ last }) => isWanted(last.type)),
      );
    return this.fieldsOf(key)
      .values()
      .filter(field => !this.hasExpired(field, cutoffMs) && isWanted(typeOfName(field.name)));
  }

  /** The fields that clients see. */
  visibleFieldsOf({ key, visible }: KeyState): IteratorObject<LiveField> {
    return this.unexpiredOf(key, visible.cutoffMs, type => type === visible.type).filter(
      field => !isDue(field, visible.nowMs),
    );
  }

  #splitAt(key: Buffer, cutoffMs: number): Split {
    const deleted = this.deletionsOf(key)?.deleted;
    return this.index!.split(key, write => wallMsOf(write.stamp) < cutoffMs || deleted?.covers(write) === true);
  }

  /** The record keys of the key's deleted fields. Tombstones are not indexed, so this scans the slot. */
  deletedOf(key: Uint8Array): readonly Buffer[] {
    const store = this.store;
    const stats = this.index?.statsOf(key);
    if (stats?.isMap) return this.#mapOf(key)!.flatMap(field => (isLive(field) ? [] : fieldKeyOf(key, field.name)));
    const fieldKeys: Buffer[] = [];
    if (stats === undefined || stats.records === stats.fields + stats.expiries + stats.hasDeletions) return fieldKeys;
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
    const due = this.#countDue(key, cutoffMs, nowMs);
    const size = stats.fields - stats.expired - due;
    if (size === 0) return { ...NOTHING_VISIBLE, cutoffMs };
    if (stats.isOfOneType)
      return { type: CRDT_TYPES.find(type => stats[type] > 0), size, cutoffMs, nowMs, hidesOtherType: false };
    const spans = stats.isOrdered
      ? this.#splitAt(key, cutoffMs).after
      : Array.from(this.unexpiredOf(key, cutoffMs), ({ name, dot }) => ({
          from: 0,
          to: 1,
          last: { type: typeOfName(name), stamp: dot.stamp },
        }));
    const types = CRDT_TYPES.map(type => {
      const ofType = spans.filter(({ last }) => last.type === type);
      const stamp = ofType.reduce((newest, { last }) => Math.max(newest, last.stamp), 0);
      return { type, stamp, size: sizeOfSpans(ofType) - (type === 'hash' ? due : 0) };
    }).filter(each => each.size > 0);
    assert(types.length > 0, 'Cannot choose a type: the stats count fields that the index lacks');
    const last = types.reduce((a, b) => (a.stamp > b.stamp ? a : b));
    return { type: last.type, size: last.size, cutoffMs, nowMs, hidesOtherType: last.size < size };
  }

  /** Counts the fields that only their own expiry hides. */
  #countDue(key: Buffer, cutoffMs: number, nowMs: number): number {
    if (!this.deadlines?.count) return 0;
    const due = this.deadlines.dueOf(key, nowMs);
    return cutoffMs === 0 && this.deletionsOf(key) === undefined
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
    stats.expiredBeforeMs = cutoffMs;
    this.recountExpired(key, stats);
    return true;
  }

  /** Call this when the key's deletion registers have changed. */
  recountExpired(key: Buffer, stats: CollectionStats): void {
    const cutoffMs = stats.expiredBeforeMs;
    if (stats.fields === 0 || stats.lastWriteMs < cutoffMs) stats.expired = stats.fields;
    else if (stats.isOrdered) stats.expired = sizeOfSpans(this.#splitAt(key, cutoffMs).before);
    else stats.expired = this.expiredOf(key, cutoffMs).toArray().length;
    this.#cutoffChanged(key);
  }

  /** The key's live fields, including hidden ones. There may be millions. */
  fieldsOf(key: Buffer): readonly LiveField[] {
    return this.liveOf(key).filter(({ name }) => typeOfName(name) !== undefined);
  }

  isVisible(field: LiveField, { type, cutoffMs, nowMs }: VisibleRecords): boolean {
    return (
      type !== undefined && typeOfName(field.name) === type && !this.hasExpired(field, cutoffMs) && !isDue(field, nowMs)
    );
  }

  /** Whether the field has expired with its key, or a deletion register covers it. */
  hasExpired({ name, dot, isDeleted }: LiveField, cutoffMs: number): boolean {
    return typeOfName(name) !== undefined && (isDeleted === true || wallMsOf(dot.stamp) < cutoffMs);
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
