import { clientKeyOf, fieldKeyOf, nameIn } from '../../lib/field-key.ts';
import { asBuffer, NO_BYTES } from '../../lib/own-bytes.ts';
import { sum } from '../../lib/sum.ts';
import { COST, workMeter } from '../../lib/time-slices.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { FieldObserver } from '../../storage/observers.ts';
import { NO_RECORD, type RecordRef, type RecordStore } from '../../storage/record-store.ts';
import { type FieldMap, indexOfField, isSameField, type MappedField } from '../../storage/records/field-map.ts';
import { dotsOf, NEVER } from '../../storage/records/record.ts';
import type { CachedField } from './collection-cache.ts';
import type { CollectionDeleter } from './collection-deleter.ts';
import { CollectionStats, type LiveRecord } from './collection-stats.ts';
import { Deletions } from './deletion-crdt.ts';
import { FieldIndex } from './field-index.ts';
import { isDeletionName, isExpiryName, typeOfName } from './field-names.ts';
import { type FieldRecords, isLive, type LiveField } from './field-records.ts';
import { MAX_FIELDS } from './limits.ts';
import { NamesByTime } from './names-by-time.ts';
import { orderKeyOf, withWrite } from './write-order.ts';

/**
 * The work of a change in the trees of a collection's index and cache, once they are too large for the CPU's cache. Mirrors
 * size their merges by it.
 */
const ORDERED_CHANGE_UNITS = (4 * COST.command) / COST.lookup;

/** Is notified synchronously when fields change. */
export interface FieldListener {
  readonly deleter: CollectionDeleter;
  /** The record is about to be replaced or removed. */
  fieldWillChange(hash: number, ref: RecordRef): void;
  /** A field that has expired with its key counts as deleted. */
  fieldsChanged(key: Buffer, fields: readonly CachedField[]): void;
  /** A slot or the whole store was dropped. */
  fieldsDropped(slot?: number): void;
}

/** What a field's version contributes to the stats. A tombstone contributes nothing. */
interface CountedField {
  readonly live?: LiveRecord;
  /** When a live field expires, if it does. */
  readonly atMs?: number | undefined;
}

/** Keeps the indexes of `FieldRecords` in step with the store. */
export class FieldIndexer implements FieldObserver {
  readonly #store: RecordStore;
  readonly #records: FieldRecords;
  readonly #listener: FieldListener;
  /** The previous state of the record or map being changed; undefined if it is new. */
  #before: CountedField | undefined;
  #mapBefore: FieldMap | undefined;

  /** @param store must have no fields yet. */
  constructor(store: RecordStore, records: FieldRecords, listener: FieldListener) {
    this.#store = store;
    this.#records = records;
    this.#listener = listener;
  }

  hasRecordsOf(slot: number, key: Uint8Array): boolean {
    return this.#records.hasRecordsOf(slot, key);
  }

  willChange(hash: number, ref: RecordRef): void {
    if (this.#store.records.isFieldMap(ref)) this.#mapBefore = this.#store.fieldMaps.at(ref);
    else {
      this.#listener.fieldWillChange(hash, ref);
      const fieldKey = this.#store.records.keyView(ref);
      const [key, name] = [clientKeyOf(fieldKey), nameIn(fieldKey)];
      this.#before = this.#countedAt(key, name, hash, ref);
      // An increment that the deleter has not seen may revive a tombstone under a dot that the register covers.
      const mayRevive = this.#before.live === undefined && this.#store.records.hasCounter(ref);
      if (this.#before.live?.isDeleted || mayRevive) this.#listener.deleter.deadFieldWillChange(key, name, ref);
    }
  }

  changed(hash: number, fieldKey: Uint8Array, ref: RecordRef): void {
    const bytes = asBuffer(fieldKey);
    const [key, name] = [clientKeyOf(bytes), nameIn(bytes)];
    this.#records.index ??= new FieldIndex(this.#store);
    const stats = this.#records.index.statsOf(key) ?? this.#withString(key, new CollectionStats());
    if (ref !== NO_RECORD) stats.newest = Math.max(stats.newest, this.#store.records.newestStampOf(ref));
    if (name.length === 0) this.#mapChanged(key, stats, ref);
    // Otherwise it is a copy, which counts once the map is promoted.
    else if (!stats.isMap) this.#recordChanged(key, stats, name, hash, ref);
    if (stats.isOrdered) this.#trackWrites(key, stats, ref);
    this.#before = undefined;
    this.#mapBefore = undefined;
  }

  #trackWrites(key: Buffer, { records, newest }: CollectionStats, ref: RecordRef): void {
    const [{ latestWrites }, name] = [this.#records, keyName(key)];
    if (records === 0) latestWrites.delete(name);
    if (ref === NO_RECORD) return;
    const record = this.#store.records.read(ref, NO_BYTES);
    const latest = latestWrites.get(name) ?? { actor: record.dot.actor, stamp: newest, othersStamp: newest };
    latestWrites.set(name, dotsOf(record).reduce(withWrite, latest));
  }

  stringChanged(slot: number, bytes: Uint8Array): void {
    if (!this.#records.hasRecordsOf(slot, bytes)) return;
    const [key, index] = [asBuffer(bytes), this.#records.index!];
    index.put(key, this.#withString(key, index.statsOf(key)!));
  }

  #withString(key: Buffer, stats: CollectionStats): CollectionStats {
    stats.hasString = this.#records.stringCutoffOf(key) > 0 ? 1 : 0;
    this.#records.countExpired(key, stats, stats.detectedCutoffMs);
    return stats;
  }

  #recordChanged(key: Buffer, stats: CollectionStats, name: Buffer, hash: number, ref: RecordRef): void {
    const index = this.#records.index!;
    const before = this.#before;
    const after = ref === NO_RECORD ? undefined : this.#countedAt(key, name, hash, ref);
    stats.records += (after === undefined ? 0 : 1) - (before === undefined ? 0 : 1);
    this.#count(key, stats, name, hash, before, after);
    const [hadValue, hasValue] = [before?.live !== undefined, after?.live !== undefined];
    if (typeOfName(name) === undefined && hasValue !== hadValue) index.setRegister(key, name, hasValue);
    if (isExpiryName(name)) this.#expiryChanged(key, stats);
    else if (isDeletionName(name)) this.#deletionChanged(key, stats, name, ref);
    const { isOrdered } = stats;
    if ((hadValue || hasValue) && stats.records > MAX_FIELDS) workMeter.units += ORDERED_CHANGE_UNITS;
    // The names are stored in the entry, which is created with the first record and removed with the last.
    if (hadValue && (isOrdered || !hasValue))
      index.setName(key, name, false, isOrdered ? orderKeyOf(before!.live!, hash) : undefined);
    index.put(key, stats);
    if (hasValue && (isOrdered || !hadValue))
      index.setName(key, name, true, isOrdered ? orderKeyOf(after!.live!, hash) : undefined);
    if (after?.atMs !== before?.atMs) {
      this.#records.deadlines ??= new NamesByTime(this.#store);
      this.#records.deadlines.set(key, name, after?.atMs ?? NEVER);
    }
    this.#listener.fieldsChanged(key, [this.#shown(name, this.#records.liveAt(key, name, ref), stats)]);
    if (!stats.isOrdered && stats.fields >= this.#records.orderedFields) this.#order(key, stats);
  }

  #order(key: Buffer, stats: CollectionStats): void {
    const [records, index] = [this.#records, this.#records.index!];
    const fieldKeys = index.fieldKeysOf(key, 0, Number.POSITIVE_INFINITY);
    index.clearNames(key);
    stats.isOrdered = 1;
    index.put(key, stats);
    const entries = fieldKeys.map(fieldKey => {
      const name = nameIn(fieldKey);
      return {
        name,
        orderKey: orderKeyOf(records.writeAt(name, records.find(fieldKey)), this.#store.hashOf(fieldKey)),
      };
    });
    index.addOrderedNames(key, entries);
  }

  #deletionChanged(key: Buffer, stats: CollectionStats, name: Buffer, ref: RecordRef): void {
    const records = this.#records;
    const deletions = records.deletions.getOrInsertComputed(keyName(key), () => new Deletions());
    deletions.set(this.#store.actors, name, records.liveAt(key, name, ref));
    stats.hasDeletions = deletions.names.length > 0 ? 1 : 0;
    if (!stats.hasDeletions) records.deletions.delete(keyName(key));
    records.recountExpired(key, stats);
    this.#listener.deleter.registerChanged(key);
  }

  #mapChanged(key: Buffer, stats: CollectionStats, ref: RecordRef): void {
    const before = this.#mapBefore;
    const after = ref === NO_RECORD ? undefined : this.#store.fieldMaps.at(ref);
    stats.records += (after === undefined ? 0 : 1) - (before === undefined ? 0 : 1);
    if (after?.isPromoted && stats.isMap) return this.#mapPromoted(key, stats, after.fields);
    if ((after ?? before)!.isPromoted) return this.#records.index!.put(key, stats);
    const [old, fields] = [before?.fields ?? [], after?.fields ?? []];
    const changed: CachedField[] = [];
    const change = (name: Buffer, from: MappedField | undefined, to: MappedField | undefined): void => {
      const hash = this.#store.hashOf(fieldKeyOf(key, name));
      this.#count(key, stats, name, hash, from && this.#countedOf(hash, from), to && this.#countedOf(hash, to));
      changed.push(this.#shown(name, isLive(to) ? to : undefined, stats));
    };
    for (const [i, field] of fields.entries()) {
      const previous = old[indexOfField(old, field.name, i)];
      if (!isSameField(previous, field)) change(field.name, previous, field);
    }
    // A map loses fields only with its record.
    if (after === undefined) for (const field of old) change(field.name, field, undefined);
    stats.isMap = after === undefined ? 0 : 1;
    stats.bytes = stats.isMap && !this.#store.records.isTombstone(ref) ? this.#store.records.bytesOf(ref) : 0;
    if (changed.some(({ name }) => isExpiryName(name))) this.#expiryChanged(key, stats);
    this.#records.index!.put(key, stats);
    this.#listener.fieldsChanged(key, changed);
  }

  /** The field as the listener gets it. */
  #shown(name: Buffer, field: LiveField | undefined, { expiredBeforeMs }: CollectionStats): CachedField {
    return field === undefined || this.#records.hasExpired(field, expiredBeforeMs) ? { name, value: undefined } : field;
  }

  /** The copies have the same versions, so only the index of their names and their size are new. */
  #mapPromoted(key: Buffer, stats: CollectionStats, fields: readonly MappedField[]): void {
    const index = this.#records.index!;
    const live = fields.filter(isLive);
    stats.isMap = 0;
    stats.records += fields.length;
    stats.bytes = sum(live.map(({ name }) => this.#store.records.bytesOf(this.#records.find(fieldKeyOf(key, name)))));
    index.put(key, stats);
    for (const { name } of live) {
      index.setName(key, name, true);
      if (isExpiryName(name)) index.setRegister(key, name, true);
    }
  }

  #count(
    key: Buffer,
    stats: CollectionStats,
    name: Buffer,
    hash: number,
    before: CountedField | undefined,
    after: CountedField | undefined,
  ): void {
    if (before?.live !== undefined) stats.remove(before.live);
    if (after?.live !== undefined) stats.add(after.live);
    this.#records.setInBuckets(key, name, hash, after?.live?.digest);
  }

  #expiryChanged(key: Buffer, stats: CollectionStats): void {
    stats.setLifetimes(this.#records.lifetimesOf(key));
    this.#records.countExpired(key, stats, stats.detectedCutoffMs);
  }

  slotDropped(slot: number): void {
    if (!this.#records.index?.entries.slots.has(slot)) return;
    this.#records.index.dropSlot(slot);
    this.#records.deadlines?.dropSlot(slot);
    for (const byKey of [this.#records.deletions, this.#records.latestWrites])
      for (const name of byKey.keys()) if (slotOf(Buffer.from(name, 'latin1')) === slot) byKey.delete(name);
    this.#records.dropBuckets();
    this.#listener.fieldsDropped(slot);
  }

  cleared(): void {
    this.#records.index = undefined;
    this.#records.deadlines = undefined;
    this.#records.deletions.clear();
    this.#records.latestWrites.clear();
    this.#records.dropBuckets();
    this.#listener.fieldsDropped();
  }

  #countedAt(key: Buffer, name: Buffer, hash: number, ref: RecordRef): CountedField {
    const { records, digests } = this.#store;
    if (records.isTombstone(ref)) return {};
    const digest = digests.ofRecord(hash, ref);
    const write = this.#records.writeAt(name, ref);
    const { actor, stamp, type, isIncremented } = write;
    const isDeleted = type !== undefined && this.#records.deletionsOf(key)?.deleted.covers(write) === true;
    const live = { actor, stamp, type, isIncremented, isDeleted, digest, bytes: records.bytesOf(ref) };
    return { live, atMs: records.expiryAtMs(ref) || undefined };
  }

  #countedOf(hash: number, { name, dot, value, expiry }: MappedField): CountedField {
    if (value === undefined) return {};
    const digest = this.#store.digests.ofVersion(hash, dot, expiry?.dot);
    const { actor, stamp } = dot;
    return { live: { actor, stamp, type: typeOfName(name), isIncremented: false, isDeleted: false, digest, bytes: 0 } };
  }
}
