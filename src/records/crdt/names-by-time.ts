import { rangeOf } from '../../lib/byte-range.ts';
import { PER_TASK } from '../../lib/time-slices.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { SlotTotal } from '../../storage/hash-table/slot-array.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { NEVER } from '../../storage/records/record.ts';
import { Dataset } from '../../types/dataset/dataset.ts';

/** A local index of some records of collections: for each key, a sorted set of their names by a time. */
export class NamesByTime {
  readonly #sets: Dataset;
  readonly #count = new SlotTotal();

  /** @param store the keyspace's store. */
  constructor(store: RecordStore) {
    this.#sets = new Dataset(store.createEmpty(false));
  }

  /** The number of names in all keys. */
  get count(): number {
    return this.#count.total;
  }

  get usedBytes(): number {
    return this.#sets.usedBytes;
  }

  get reservedBytes(): number {
    return this.#sets.reservedBytes;
  }

  /** @param atMs `NEVER` removes the name. */
  set(key: Buffer, name: Buffer, atMs: number): void {
    const names = this.#sets.collections.open(key, 'zset');
    const { size } = names;
    if (atMs === NEVER) names.delete(name);
    else names.set(name, atMs);
    this.#count.add(slotOf(key), names.size - size);
    this.#sets.collections.commit();
  }

  /** The earliest time of the key's names; `NEVER` if it has none. */
  earliestOf(key: Buffer): number {
    let earliestMs = NEVER;
    this.#sets.collections.open(key, 'zset').visit(0, 1, (_, atMs) => (earliestMs = atMs));
    return earliestMs;
  }

  /** The key's names whose time has come. */
  dueOf(key: Buffer, nowMs: number): readonly Buffer[] {
    const names = this.#sets.collections.open(key, 'zset');
    const due: Buffer[] = [];
    names.visit(0, names.countBelow(nowMs, true), name => due.push(Buffer.from(name)));
    return due;
  }

  dropSlot(slot: number): void {
    this.#count.drop(slot);
    this.#sets.store.dropSlot(slot);
  }

  /** Frees memory incrementally. */
  compact(): void {
    const { store, collections } = this.#sets;
    store.freeDropped(PER_TASK.records, ref => collections.replaced(rangeOf(store.records.valueView(ref)), undefined));
    this.#sets.compact();
  }
}
