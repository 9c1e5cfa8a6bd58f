import { workMeter } from '../../lib/time-slices.ts';
import type { SlotSet } from '../../protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { KeyIndex } from './key-index.ts';
import { NO_CELL, type SlotTable } from './slot-table.ts';

/**
 * A cursor for incremental background work. It cycles through all records of a keyspace, slot by slot in hash order.
 * The tables may change between steps: a record that exists throughout is visited once per round.
 */
export class SlotWalk {
  #slot = 0;
  #hash = 0;

  /**
   * Visits about `budget` cells in the slots of `wanted`, but at most one round. Cells with equal hashes are visited
   * together. `visit` may replace the record in a cell; it must not add or remove cells.
   *
   * @returns whether this call alone made a full round.
   */
  step(index: KeyIndex, budget: number, wanted: SlotSet, visit: (slot: number, cell: number) => void): boolean {
    let left = budget;
    let passed = 0;
    while (left > 0) {
      passed += this.#goToFirst(wanted);
      if (passed > SLOT_COUNT) return true;
      const table = index.tableOf(this.#slot);
      if (table !== undefined) {
        const stop = visitFrom(table, this.#hash, left, cell => visit(this.#slot, cell));
        left -= stop.visited;
        if (stop.hash >= 0) {
          this.#hash = stop.hash;
          return false;
        }
      }
      this.#slot = (this.#slot + 1) % SLOT_COUNT;
      this.#hash = 0;
      passed++;
    }
    return false;
  }

  /**
   * Advances to the next slot in the set, unless the cursor is in one.
   *
   * @returns how many slots were skipped; more than `SLOT_COUNT` if the set is empty.
   */
  #goToFirst(wanted: SlotSet): number {
    const before = this.#slot;
    let slot = wanted.firstFrom(before);
    if (slot === before) return 0;
    if (slot < 0) slot = wanted.firstFrom(0);
    if (slot < 0) return SLOT_COUNT + 1;
    this.#slot = slot;
    this.#hash = 0;
    return (slot - before + SLOT_COUNT) % SLOT_COUNT;
  }
}

/**
 * Visits cells in hash order, starting at `fromHash`: `limit` of them, plus any with the same hash as the last.
 * Resuming from the returned hash therefore skips and repeats none.
 *
 * @param toHash the highest hash to visit.
 * @returns the hash to resume from (-1 at the end), and how many cells were visited.
 */
export function visitFrom(
  table: SlotTable,
  fromHash: number,
  limit: number,
  visit: (cell: number) => void,
  toHash = Number.POSITIVE_INFINITY,
): { hash: number; visited: number } {
  let visited = 0;
  let last = -1;
  for (let cell = table.seek(fromHash, toHash); cell !== NO_CELL; cell = table.following(cell, toHash)) {
    const hash = table.hashAt(cell);
    if (hash > toHash) break;
    if (visited >= limit && hash !== last) return { hash, visited };
    workMeter.units++;
    visit(cell);
    visited++;
    last = hash;
  }
  return { hash: -1, visited };
}
