import type { Actors } from '../cluster/clocks/actors.ts';
import type { Stamp } from '../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot } from '../cluster/clocks/vector-clock.ts';
import { assert } from '../lib/assert.ts';
import { clientKeyOf, fieldKeyOf, fieldMapKeyOf, isFieldMapKey } from '../lib/field-key.ts';
import { NO_BLOCK as NO_RECORD } from './allocator/slab-page.ts';
import type { RecordReader, RecordRef } from './hash-table/packed-records.ts';
import type { FieldObserver } from './observers.ts';
import { decodeFieldMap, encodeFieldMap, type FieldMap, joinFields, type MappedField } from './records/field-map.ts';
import { isSameDot, type StoredRecord } from './records/record.ts';
import type { MergeOutcome } from './records/record-merger.ts';

interface MapStore {
  readonly actors: Actors;
  readonly records: RecordReader;
  readonly flushedUpTo: Stamp;
  readonly fieldObserver: FieldObserver | undefined;
  hashOf(key: Uint8Array): number;
  find(slot: number, hash: number, key: Uint8Array): RecordRef;
}

/** What a store does only for its field maps. */
interface MapWriter {
  /** Stores a value under this dot, whatever the key's record is. */
  replace(slot: number, hash: number, key: Uint8Array, value: Buffer, dot: Dot): void;
  /** `RecordStore.merge`, without a promotion. */
  mergeField(slot: number, fieldKey: Buffer, field: MappedField): void;
  addConflict(fieldKey: Buffer, loser: MappedField): void;
  /** A dot of this process, above all that it has observed. */
  readonly nextDot: (() => Dot) | undefined;
}

/** A map's record and its decoded value. */
interface HeldMap extends FieldMap {
  readonly dot: Dot;
  readonly value: Buffer;
}

/**
 * The field maps of a store (`records/field-map.ts`), and their promotion to a record per field.
 *
 * A key has either a map that is in use, or field records. Where both would meet, the store copies the map's fields to
 * records with the same versions. Each replica does that on its own, and no field's state changes, so it commutes with
 * every write. The copies take several times the space, so a merge never promotes a map for its size: only a write does,
 * which has been admitted as growth (`map-writes.ts`).
 *
 * A promoted map stays, and keeps merging, until it is collected like a tombstone. Otherwise a scan that runs meanwhile,
 * such as a rebuild's, could miss both the map and the copies.
 */
export class FieldMaps {
  readonly #store: MapStore;
  readonly #writer: MapWriter;
  /** The last two, since a write looks at its map several times before and after it. */
  #decoded: readonly HeldMap[] = [];

  constructor(store: MapStore, writer: MapWriter) {
    this.#store = store;
    this.#writer = writer;
  }

  /** The record of the map of a client's key, promoted or not; `NO_RECORD` if there is none. */
  #find(slot: number, key: Uint8Array): RecordRef {
    if (!this.#store.records.hasFieldMaps) return NO_RECORD;
    const mapKey = fieldMapKeyOf(key);
    return this.#store.find(slot, this.#store.hashOf(mapKey), mapKey);
  }

  /** A copy of a map's record. */
  at(ref: RecordRef): HeldMap {
    const { records } = this.#store;
    return this.#decode(records.valueView(ref), records.dotOf(ref));
  }

  #decode(bytes: Uint8Array, dot: Dot): HeldMap {
    const known = this.#decoded.find(map => isSameDot(map.dot, dot) && map.value.equals(bytes));
    if (known !== undefined) return known;
    const value = Buffer.from(bytes);
    const { fields, isPromoted } = decodeFieldMap(this.#store.actors, value);
    const map = { fields, isPromoted, dot, value };
    this.#decoded = [map, ...this.#decoded.slice(0, 1)];
    return map;
  }

  /** The fields of a client's key, including deleted ones. Undefined unless a map that is in use has them. */
  fieldsOf(slot: number, key: Uint8Array): readonly MappedField[] | undefined {
    const ref = this.#find(slot, key);
    const map = ref === NO_RECORD ? undefined : this.at(ref);
    return map?.isPromoted === false ? map.fields : undefined;
  }

  hasPromoted(slot: number, key: Uint8Array): boolean {
    const ref = this.#find(slot, key);
    return ref !== NO_RECORD && this.#store.records.isPromotedMap(ref);
  }

  /** Whether a promoted map may still have an older version of this record, so that its tombstone must stay. */
  mayOutlive(slot: number, recordKey: Uint8Array): boolean {
    const key = clientKeyOf(recordKey);
    return key !== recordKey && !isFieldMapKey(recordKey) && this.#find(slot, key) !== NO_RECORD;
  }

  /** Call before a field record of a client's key is written. */
  promote(slot: number, key: Uint8Array): void {
    const ref = this.#find(slot, key);
    if (ref === NO_RECORD || this.#store.records.isPromotedMap(ref)) return;
    const { fields, dot } = this.at(ref);
    this.#storePromoted(slot, fieldMapKeyOf(key), fields, dot);
  }

  /**
   * Merges a map field by field. If the result has neither side's content, or that of the side with the lower dot, it
   * becomes a new version of this process. So a dot always identifies one content, and digests need nothing else.
   */
  merge(slot: number, hash: number, mapKey: Uint8Array, { dot, value }: StoredRecord): MergeOutcome {
    if (value === undefined) return 'same';
    const store = this.#store;
    const incoming = this.#decode(value, dot);
    const unflushed = incoming.fields.filter(field => field.dot.stamp > store.flushedUpTo);
    if (unflushed.length === 0) return 'behind';
    const key = clientKeyOf(mapKey);
    const ref = store.find(slot, hash, mapKey);
    const held = ref === NO_RECORD ? undefined : this.at(ref);
    const { fields, equalsHeld, equalsIncoming } = joinFields(store.actors, held?.fields ?? [], unflushed, loser =>
      this.#writer.addConflict(fieldKeyOf(key, loser.name), loser),
    );
    const order = held === undefined ? -1 : compareDots(store.actors, held.dot, dot);
    if (order >= 0 && equalsHeld) {
      if (incoming.isPromoted) this.promote(slot, key);
      return 'same';
    }
    const version = order < 0 && equalsIncoming ? dot : this.#nextDot();
    const hasFieldRecords = held?.isPromoted ?? store.fieldObserver?.hasRecordsOf(slot, key) === true;
    const isIncoming = equalsIncoming && !incoming.isPromoted && fields.length === incoming.fields.length;
    const encoded = isIncoming ? incoming.value : encodeFieldMap(store.actors, { fields, isPromoted: false });
    if (!hasFieldRecords) this.#writer.replace(slot, hash, mapKey, encoded, version);
    if (hasFieldRecords || incoming.isPromoted) this.#storePromoted(slot, mapKey, fields, version);
    return 'stored';
  }

  #nextDot(): Dot {
    assert(this.#writer.nextDot !== undefined, 'Cannot merge concurrent field maps: this store has no clock');
    return this.#writer.nextDot();
  }

  #storePromoted(slot: number, mapKey: Uint8Array, fields: readonly MappedField[], dot: Dot): void {
    const key = clientKeyOf(mapKey);
    for (const field of fields) this.#writer.mergeField(slot, fieldKeyOf(key, field.name), field);
    const value = encodeFieldMap(this.#store.actors, { fields, isPromoted: true });
    this.#writer.replace(slot, this.#store.hashOf(mapKey), mapKey, value, dot);
  }
}
