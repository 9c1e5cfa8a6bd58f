import { assert } from '../../lib/assert.ts';
import { workMeter } from '../../lib/time-slices.ts';

/** The greatest hash of a key. */
export const LAST_HASH = 0xffff_ffff;

export const NO_CELL = -1;
export const FAR_CELL = -2;

/** With uniform hashes, nearly all entries are within this many cells of their home cell. */
const NEAR_CELLS = 16;

/** Moving 32 words is one unit of work. */
const WORDS_PER_UNIT_SHIFT = 5;

/** So is passing 512 empty ones. */
const EMPTY_WORDS_PER_UNIT_SHIFT = 9;

const TWO_TO_32 = 0x1_0000_0000;

/**
 * The records of one slot by the 32-bit hash of their keys: open addressing with linear probing, kept *sorted* (O.
 * Amble and D. E. Knuth, "Ordered hash tables", The Computer Journal 17(2), 1974).
 *
 * A cell is two words: the hash and the record's ref, 0 if the cell is empty. A hash's home is the cell at the same
 * fraction of the homes as the hash is of all hashes, so homes ascend with hashes. Each entry is stored at or behind its
 * home, in the order of hashes, so the whole table is sorted from left to right. With 8 homes (hashes written as
 * home.rest) and a spill area of 3 cells:
 *
 *     home      0     1     2     3     4     5     6     7   spill
 *     cell   │ 0.3 │ 0.7 │ 1.2 │     │ 4.1 │     │     │ 7.5 │ 7.6 │     │     │
 *
 * This has three advantages:
 *
 * - A search ends at the first greater hash.
 * - A range of hashes is a contiguous run of cells. A scan can resume by hash alone, whatever was inserted, deleted or
 *   resized meanwhile.
 * - Resizing is one pass in order.
 *
 * Cells do not wrap around: entries pushed beyond the last home go to the spill area. Its last cell is always empty, so
 * that every run of entries ends.
 *
 * Deletion moves the rest of the run one cell back (Knuth, TAOCP vol. 3, §6.4, algorithm R), so there are no tombstone
 * cells.
 *
 * Keys that arrive in the order of their hashes, as in a snapshot or a handoff, crowd into the first homes of a table that
 * is still small, and form one long run. A search gallops through a long run, so such a load takes O(n log n).
 *
 * Limit: equal hashes are searched one by one. The hash is keyed, so a client that does not know the key cannot produce
 * collisions.
 *
 * An object of this class is a view: `KeyIndex` has the table, and resizes it. The view is valid until a key is added to
 * the slot or removed from it. A cell is the index of its first word in the memory around the table.
 */
export class SlotTable {
  #words: Uint32Array = NOTHING;
  #from = 0;
  #end = 0;
  #homes = 0;

  /** Points this view at the table of `length` words that starts at `from`. */
  show(words: Uint32Array, from: number, length: number, homes: number): this {
    this.#words = words;
    this.#from = from;
    this.#end = from + length;
    this.#homes = homes;
    return this;
  }

  /** The first cell whose hash is at least `hash`, or `NO_CELL`. @param toHash as for `following`. */
  seek(hash: number, toHash = LAST_HASH): number {
    const words = this.#words;
    const cell = this.#skipLess(hash);
    return words[cell + 1] !== 0 ? cell : this.following(cell, toHash);
  }

  /** The first cell with exactly this hash, or `NO_CELL`. */
  find(hash: number): number {
    const cell = this.#skipLess(hash);
    return this.#words[cell + 1] !== 0 && this.#words[cell] === hash ? cell : NO_CELL;
  }

  /**
   * The first cell at or after the home cell that is empty or has no smaller hash. A smaller hash has an earlier home
   * and no gap before its cell, so these cells are contiguous, and an exponential search finds their end.
   */
  #skipLess(hash: number): number {
    const words = this.#words;
    let cell = homeOf(this.#from, this.#homes, hash);
    for (let step = 2; words[cell + 1] !== 0 && words[cell]! < hash;) {
      const next = cell + step;
      const isLess = next < this.#end && words[next + 1] !== 0 && words[next]! < hash;
      if (isLess || step === 2) cell = next;
      step = isLess ? 2 * step : Math.max(2, step / 2);
    }
    return cell;
  }

  /**
   * The next occupied cell in the order of hashes, or `NO_CELL`.
   *
   * @param toHash ends the search at an empty cell that only greater hashes follow. While a slot is filled or emptied in
   * hash order, most of its table may be empty.
   */
  following(cell: number, toHash = LAST_HASH): number {
    const words = this.#words;
    if (cell + 2 < this.#end && words[cell + 3] !== 0) return cell + 2;
    const end = toHash >= LAST_HASH ? this.#end : homeOf(this.#from, this.#homes, toHash) + 2;
    let next = cell + 4;
    while (next < end && words[next + 1] === 0) next += 2;
    workMeter.units += (next - cell) >>> EMPTY_WORDS_PER_UNIT_SHIFT;
    return next < end ? next : NO_CELL;
  }

  hashAt(cell: number): number {
    return this.#words[cell]!;
  }

  refAt(cell: number): number {
    return this.#words[cell + 1]!;
  }

  /** Replaces the record in an occupied cell by another of the same key. */
  setRef(cell: number, ref: number): void {
    this.#words[cell + 1] = ref;
  }

  /**
   * Inserts an entry in order, moving greater ones to the right. The table must not have the key yet, and `ref` must not
   * be 0.
   *
   * @returns how many entries have moved; `NO_CELL`, without a change, if the spill area is full.
   */
  insert(hash: number, ref: number): number {
    const words = this.#words;
    let at = this.#skipLess(hash);
    while (words[at + 1] !== 0 && words[at] === hash) at += 2;
    let end = at;
    while (words[end + 1] !== 0) end += 2;
    if (end + 2 === this.#end) return NO_CELL;
    workMeter.units += (end - at) >>> WORDS_PER_UNIT_SHIFT;
    for (let cell = end; cell > at; cell -= 2) {
      words[cell] = words[cell - 2]!;
      words[cell + 1] = words[cell - 1]!;
    }
    words[at] = hash;
    words[at + 1] = ref;
    return (end - at) / 2;
  }

  /** Empties an occupied cell. */
  remove(cell: number): void {
    const words = this.#words;
    assert(words[cell + 1] !== 0, 'Cannot remove a cell: it is empty');
    let hole = cell;
    for (let at = cell + 2; words[at + 1] !== 0 && homeOf(this.#from, this.#homes, words[at]!) !== at; at += 2) {
      words[hole] = words[at]!;
      words[hole + 1] = words[at + 1]!;
      hole = at;
    }
    words[hole + 1] = 0;
    workMeter.units += (hole - cell) >>> WORDS_PER_UNIT_SHIFT;
  }

  /**
   * Copies all entries into an empty table, in one pass.
   *
   * @returns `spilled` if its spill area is too small, and `crowded` if an entry would be more than `maxShift` cells from
   * its home. The other table is then incomplete.
   */
  copyTo(other: SlotTable, maxShift: number): 'copied' | 'spilled' | 'crowded' {
    const words = this.#words;
    const target = other.#words;
    let free = other.#from;
    for (let cell = this.#from; cell < this.#end; cell += 2) {
      if (words[cell + 1] === 0) continue;
      const home = homeOf(other.#from, other.#homes, words[cell]!);
      const to = Math.max(free, home);
      if (to - home > 2 * maxShift) return 'crowded';
      if (to + 2 === other.#end) return 'spilled';
      target[to] = words[cell]!;
      target[to + 1] = words[cell + 1]!;
      free = to + 2;
    }
    return 'copied';
  }
}

/**
 * The home cell of a hash in the table that starts at `from`. The product may be rounded, but stays
 * monotonic and below `homes`.
 */
export function homeOf(from: number, homes: number, hash: number): number {
  return from + 2 * (((hash * homes) / TWO_TO_32) >>> 0);
}

/** The fast path of `SlotTable.find`: the cell, `NO_CELL`, or `FAR_CELL` if the hash is not near its home. */
export function firstCell(words: Uint32Array, home: number, hash: number): number {
  for (let cell = home; words[cell + 1] !== 0; cell += 2) {
    const held = words[cell]!;
    if (held >= hash) return held === hash ? cell : NO_CELL;
    if (cell - home >= 2 * NEAR_CELLS) return FAR_CELL;
  }
  return NO_CELL;
}

/** The cell after `cell` if it has the same hash, or `NO_CELL`. */
export function nextCell(words: Uint32Array, cell: number): number {
  return words[cell + 3] !== 0 && words[cell + 2] === words[cell] ? cell + 2 : NO_CELL;
}

const NOTHING = new Uint32Array(0);
