import type { CellsRef } from '../allocator/cell-memory.ts';
import type { KeyIndex } from './key-index.ts';
import type { PackedRecords, RecordRef } from './packed-records.ts';
import { NO_CELL, type SlotTable } from './slot-table.ts';

/** The tables of dropped slots. Their records are unreachable, and are freed incrementally. */
export class DroppedTables {
  readonly #records: PackedRecords;
  readonly #index: KeyIndex;
  readonly #waiting: CellsRef[] = [];
  #current: CellsRef = 0;
  /** The view of `#current`. */
  #table: SlotTable | undefined;
  /** The cursor in `#table`. */
  #cell = NO_CELL;

  constructor(records: PackedRecords, index: KeyIndex) {
    this.#records = records;
    this.#index = index;
  }

  add(table: CellsRef): void {
    this.#waiting.push(table);
  }

  /** @returns how many records were freed, at most `budget`. */
  free(budget: number, beforeFree?: (ref: RecordRef) => void): number {
    for (let freed = 0; freed < budget;) {
      if (this.#table === undefined) {
        const next = this.#waiting.pop();
        if (next === undefined) return freed;
        this.#current = next;
        this.#table = this.#index.droppedTable(next);
        this.#cell = this.#table.seek(0);
      }
      const ref = this.#table.refAt(this.#cell);
      beforeFree?.(ref);
      this.#records.remove(ref);
      this.#cell = this.#table.following(this.#cell);
      freed++;
      if (this.#cell === NO_CELL) {
        this.#index.free(this.#current);
        this.#table = undefined;
      }
    }
    return budget;
  }

  clear(): void {
    this.#waiting.length = 0;
    this.#table = undefined;
  }
}
