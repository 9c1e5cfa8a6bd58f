import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import { type ByteRange, rangeOf, viewOf } from '../../lib/byte-range.ts';
import { PER_TASK } from '../../lib/time-slices.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { SlotTotal } from '../../storage/hash-table/slot-array.ts';
import { NO_RECORD, type RecordStore } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import { type CollectionRecords, Collections } from '../../types/collections/collections.ts';
import type { OpenCollection } from '../../types/collections/open-collection.ts';
import { PageTable } from '../../types/collections/pages/page-table.ts';

/**
 * A local index of the hash fields that expire: for each key, a sorted set of their names by time. It finds those that
 * are due and that active expiry has not dropped yet, without visiting the others.
 */
export class FieldDeadlines implements CollectionRecords {
  readonly #entries: RecordStore;
  readonly #sets: Collections;
  readonly #actor: ActorIndex;
  #version = 0;
  readonly #count = new SlotTotal();

  /** @param store the keyspace's store. */
  constructor(store: RecordStore) {
    this.#entries = store.createEmpty(false);
    this.#sets = new Collections(this, new PageTable({ hashKey: store.hashKey }));
    this.#actor = store.actors.intern('index');
  }

  /** The number of fields in all keys. */
  get count(): number {
    return this.#count.total;
  }

  get usedBytes(): number {
    return this.#entries.memory.usedBytes + this.#sets.pages.usedBytes;
  }

  get reservedBytes(): number {
    return this.#entries.memory.reservedBytes + this.#sets.pages.reservedBytes;
  }

  /** @param atMs `NEVER` removes the field. */
  set(key: Buffer, name: Buffer, atMs: number): void {
    const names = this.#sets.open(key, 'zset');
    const { size } = names;
    if (atMs === NEVER) names.delete(name);
    else names.set(name, atMs);
    this.#count.add(slotOf(key), names.size - size);
    this.#sets.commit();
  }

  /** The earliest time of the key's fields; `NEVER` if none expires. */
  earliestOf(key: Buffer): number {
    let earliestMs = NEVER;
    this.#sets.open(key, 'zset').visit(0, 1, (_, atMs) => (earliestMs = atMs));
    return earliestMs;
  }

  /** The names of the key's fields whose time has come. */
  dueOf(key: Buffer, nowMs: number): readonly Buffer[] {
    const names = this.#sets.open(key, 'zset');
    const due: Buffer[] = [];
    names.visit(0, names.countBelow(nowMs, true), name => due.push(Buffer.from(name)));
    return due;
  }

  dropSlot(slot: number): void {
    this.#count.drop(slot);
    this.#entries.dropSlot(slot);
  }

  /** Frees memory incrementally. */
  compact(): void {
    const { records } = this.#entries;
    this.#entries.freeDropped(PER_TASK.records, ref => this.#sets.replaced(rangeOf(records.valueView(ref)), undefined));
    this.#entries.memory.compact(PER_TASK.records);
    this.#sets.pages.freeReleased(PER_TASK.records);
    this.#sets.pages.compact(PER_TASK.records);
  }

  // `CollectionRecords`

  valueInPlace(key: Buffer): ByteRange | undefined {
    const ref = this.#entries.find(slotOf(key), this.#entries.hashOf(key), key);
    return ref === NO_RECORD ? undefined : rangeOf(this.#entries.records.valueView(ref));
  }

  putCollection({ key, value }: OpenCollection): void {
    const bytes = Buffer.from(viewOf(value));
    this.#entries.putValue(slotOf(key), this.#entries.hashOf(key), key, bytes, ++this.#version, this.#actor, NEVER);
  }

  remove(key: Buffer): void {
    this.#entries.remove(slotOf(key), this.#entries.hashOf(key), key);
  }
}
