import type { KeyIndex } from './memory/key-index.ts';
import type { PackedRecords } from './memory/packed-records.ts';
import type { RecordCursor } from './memory/record-cursor.ts';
import type { Slab } from './memory/slab.ts';
import type { AccountsReader } from './memory/slot-accounts.ts';
import { SlotWalk } from './memory/slot-walk.ts';

/** Measures and defragments the memory of a store. */
export class StoreMemory {
  readonly #compactionWalk = new SlotWalk();
  readonly #slab: Slab;
  readonly #records: PackedRecords;
  readonly #index: KeyIndex;
  readonly #accounts: AccountsReader;
  readonly #cursor: RecordCursor;

  constructor(slab: Slab, records: PackedRecords, index: KeyIndex, accounts: AccountsReader, cursor: RecordCursor) {
    this.#slab = slab;
    this.#records = records;
    this.#index = index;
    this.#accounts = accounts;
    this.#cursor = cursor;
  }

  /** Bytes of records, large values and tables. */
  get usedBytes(): number {
    return this.#slab.usedBytes + this.#records.largeBytes + this.#index.largeBytes;
  }

  /** Bytes reserved for records, large values and tables. */
  get reservedBytes(): number {
    return this.#slab.reservedBytes + this.#records.largeBytes + this.#index.largeBytes;
  }

  /** Bytes of the records without a value, and of their share of the tables. */
  get tombstoneBytes(): number {
    const { recordCount, tombstoneCount, tombstoneBytes } = this.#accounts;
    return tombstoneBytes + (this.#index.usedBytes * tombstoneCount) / Math.max(1, recordCount);
  }

  /**
   * Whether more values fit. Tables and records of up to 16 KiB are limited to 32 GiB; larger records are unlimited.
   */
  get hasSpace(): boolean {
    return this.#slab.hasSpace;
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
}
