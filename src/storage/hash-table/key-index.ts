import { workMeter } from '../../lib/time-slices.ts';
import { SlotSet } from '../../protocol/redis/slot-set.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { CellMemory, type CellsRef } from '../allocator/cell-memory.ts';
import type { Slab } from '../allocator/slab.ts';
import type { PackedRecords, RecordRef } from './packed-records.ts';
import { slotWords } from './slot-array.ts';
import { FAR_CELL, firstCell, homeOf, NO_CELL, nextCell, SlotTable } from './slot-table.ts';

/** A table is resized at a load factor above 3/4 or below 1/4, to 5/3 home cells per record. */
const [FULLEST, EMPTIEST, HOMES_PER_RECORD] = [3 / 4, 1 / 4, 5 / 3];
/** A slab has fewer records than this. */
const MAX_HOMES = 2 ** 31;

/** Uniform hashes never displace an entry this far from its home cell, nor move this many entries. */
const MAX_SHIFT = 256;
/** Limits the early growth of a table with skewed hashes. */
const MAX_HOMES_PER_RECORD = 64;

/** The limit of keys per `load`. */
export const MAX_EXPECTED = 16;

/**
 * Maps keys to records, with one hash table per non-empty slot. A position is a slot and a cell of its table, valid
 * until a key is added to the slot or removed from it.
 */
export class KeyIndex {
  readonly slots = new SlotSet();
  readonly #records: PackedRecords;
  readonly #memory: CellMemory;
  /** For each slot: the ref of its cells, and the number of home cells. */
  readonly #tables = slotWords(2);
  readonly #counts = slotWords();
  /** For the few slots with skewed hashes: the record count at which to retry shrinking the table. */
  readonly #shrinkAt = new Map<number, number>();
  /** The last slot that `relocateTables` has visited. */
  #relocated = 0;
  #changeCount = 0;
  /** A reusable view of the table being accessed. */
  readonly #table = new SlotTable();

  /** The keys that `load` will prefetch: their tables, hashes and home cells. */
  readonly #expectedTables = new Uint32Array(MAX_EXPECTED);
  readonly #expectedHashes = new Uint32Array(MAX_EXPECTED);
  readonly #expectedHomes = new Uint32Array(MAX_EXPECTED);
  #expected = 0;
  /** Unused. It keeps the compiler from optimizing away the reads in `load`. */
  loaded = 0;

  constructor(records: PackedRecords, slab: Slab) {
    this.#records = records;
    this.#memory = new CellMemory(slab);
  }

  /** Bytes of all tables. */
  get usedBytes(): number {
    return this.#memory.usedBytes;
  }

  /** Bytes of the tables outside the slab. */
  get largeBytes(): number {
    return this.#memory.arrayBytes;
  }

  /** Bytes of the arrays by slot. */
  get slotBytes(): number {
    return this.#tables.byteLength + this.#counts.byteLength;
  }

  /** Changes whenever cells may have moved. */
  get changeCount(): number {
    return this.#changeCount;
  }

  /** Records in the slot. */
  countOf(slot: number): number {
    return this.#counts.get(slot);
  }

  /** A view of the slot's table, valid until a key is added to the slot or removed from it. */
  tableOf(slot: number): SlotTable | undefined {
    return this.#counts.get(slot) === 0 ? undefined : this.#show(slot, new SlotTable());
  }

  locate(slot: number, hash: number, key: Uint8Array): number {
    workMeter.units++;
    const ref = this.#tables.get(2 * slot);
    if (ref === 0) return NO_CELL;
    const words = this.#memory.wordsOf(ref);
    let cell = firstCell(words, homeOf(this.#memory.fromOf(ref), this.#tables.get(2 * slot + 1), hash), hash);
    if (cell === FAR_CELL) cell = this.#show(slot, this.#table).find(hash);
    while (cell !== NO_CELL && !this.#records.keyEquals(words[cell + 1]!, key)) cell = nextCell(words, cell);
    return cell;
  }

  firstWithHash(slot: number, hash: number): number {
    workMeter.units++;
    return this.#tables.get(2 * slot) === 0 ? NO_CELL : this.#show(slot, this.#table).find(hash);
  }

  /** Loads the slot's entry into the CPU cache. @returns a meaningless number. */
  touch(slot: number): number {
    return this.#tables.get(2 * slot);
  }

  /** Queues a key for prefetching. `load` must follow before the index changes. */
  expect(slot: number, hash: number): void {
    const ref = this.#tables.get(2 * slot);
    if (ref === 0 || this.#expected === MAX_EXPECTED) return;
    const i = this.#expected++;
    this.#expectedTables[i] = ref;
    this.#expectedHashes[i] = hash;
    this.#expectedHomes[i] = homeOf(this.#memory.fromOf(ref), this.#tables.get(2 * slot + 1), hash);
  }

  /**
   * Prefetches the cells and records of all queued keys into the CPU cache. `locate` would miss the cache twice per
   * key. These tight loops let the CPU overlap the misses of many keys (Valkey 8 does the same).
   */
  load(): void {
    const count = this.#expected;
    const memory = this.#memory;
    const tables = this.#expectedTables;
    const homes = this.#expectedHomes;
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= memory.wordsOf(tables[i]!)[homes[i]!]!;
    for (let i = 0; i < count; i++) {
      const words = memory.wordsOf(tables[i]!);
      const cell = firstCell(words, homes[i]!, this.#expectedHashes[i]!);
      // From here on the array holds record refs.
      tables[i] = cell === NO_CELL || cell === FAR_CELL ? 0 : words[cell + 1]!;
    }
    for (let i = 0; i < count; i++) if (tables[i] !== 0) sum ^= this.#records.load(tables[i]!);
    if (this.#records.hasCounters)
      for (let i = 0; i < count; i++) if (tables[i] !== 0) sum ^= this.#records.loadCounter(tables[i]!);
    this.#expected = 0;
    this.loaded = sum;
  }

  /** The record in a cell, or 0 for `NO_CELL`. */
  refAt(slot: number, cell: number): RecordRef {
    return cell === NO_CELL ? 0 : this.#memory.wordsOf(this.#tables.get(2 * slot))[cell + 1]!;
  }

  hashAt(slot: number, cell: number): number {
    return this.#show(slot, this.#table).hashAt(cell);
  }

  /** Replaces the record in a cell by another of the same key. */
  setRef(slot: number, cell: number, ref: RecordRef): void {
    this.#show(slot, this.#table).setRef(cell, ref);
  }

  /** The index must not have the key yet. */
  insert(slot: number, hash: number, ref: RecordRef): void {
    const count = this.#counts.get(slot) + 1;
    const homes = this.#tables.get(2 * slot + 1);
    if (count > FULLEST * homes && homes < MAX_HOMES) this.#resize(slot, count);
    let moved = this.#show(slot, this.#table).insert(hash, ref);
    for (; moved === NO_CELL; moved = this.#show(slot, this.#table).insert(hash, ref))
      this.#resize(slot, count, 2 * this.#spillOf(slot));
    if (moved > MAX_SHIFT) this.#spread(slot, count);
    this.#counts.set(slot, count);
    this.#changeCount++;
    this.slots.add(slot);
  }

  /**
   * Keys that arrive in hash order form a long run. If other keys arrive in between, as from clients during a handoff,
   * each insertion shifts the rest of the run. Such a table grows early, since it will need the space.
   */
  #spread(slot: number, count: number): void {
    const homes = this.#tables.get(2 * slot + 1);
    if (homes > MAX_HOMES_PER_RECORD * count || homes >= MAX_HOMES) return;
    this.#resize(slot, (2 * homes) / HOMES_PER_RECORD);
    this.#shrinkAt.set(slot, count >>> 1);
  }

  /** Removes a cell, and the slot's table if it was the last one. */
  remove(slot: number, cell: number): void {
    this.#show(slot, this.#table).remove(cell);
    this.#changeCount++;
    const count = this.#counts.add(slot, -1);
    if (count === 0) this.#memory.free(this.drop(slot));
    else if (count < EMPTIEST * this.#tables.get(2 * slot + 1)) this.#shrink(slot, count);
  }

  /**
   * Removing keys in hash order, as `SCAN` with `DEL` does, leaves the rest in a narrow range. In a smaller table they
   * would form one long run, which each further removal shifts. Such a table shrinks later.
   */
  #shrink(slot: number, count: number): void {
    if (count > (this.#shrinkAt.get(slot) ?? count)) return;
    if (!this.#resize(slot, count, 0, MAX_SHIFT)) this.#shrinkAt.set(slot, count >>> 1);
  }

  /** Detaches the slot's table. @returns its ref; 0 if there is none. */
  drop(slot: number): CellsRef {
    const ref = this.#tables.get(2 * slot);
    this.#tables.set(2 * slot, 0);
    this.#tables.set(2 * slot + 1, 0);
    this.#counts.set(slot, 0);
    this.#shrinkAt.delete(slot);
    this.#changeCount++;
    this.slots.delete(slot);
    return ref;
  }

  /** A view of a dropped table, to visit all its cells. */
  droppedTable(ref: CellsRef): SlotTable {
    return this.#view(new SlotTable(), ref, 0);
  }

  /** Frees the cells of a dropped table. */
  free(ref: CellsRef): void {
    this.#memory.free(ref);
  }

  /**
   * Moves tables out of the pages that are being evacuated. Continues where the last call stopped.
   *
   * @param budget how many slots to look at.
   */
  relocateTables(budget: number): void {
    for (let i = 0; i < budget; i++) {
      this.#relocated = (this.#relocated + 1) % SLOT_COUNT;
      const ref = this.#tables.get(2 * this.#relocated);
      if (ref !== 0) this.#tables.set(2 * this.#relocated, this.#memory.relocate(ref));
    }
  }

  clear(): void {
    this.#memory.clear();
    this.#tables.clear();
    this.#counts.clear();
    this.#shrinkAt.clear();
    this.#changeCount++;
    this.slots.clear();
  }

  #show(slot: number, view: SlotTable): SlotTable {
    return this.#view(view, this.#tables.get(2 * slot), this.#tables.get(2 * slot + 1));
  }

  #view(view: SlotTable, ref: CellsRef, homes: number): SlotTable {
    const memory = this.#memory;
    return view.show(memory.wordsOf(ref), memory.fromOf(ref), memory.lengthOf(ref), homes);
  }

  /**
   * Moves the slot's cells into a table for `count` records, with at least `leastSpill` cells after the last home cell.
   *
   * @returns false, and keeps the table, if an entry would be more than `maxShift` cells from its home.
   */
  #resize(slot: number, count: number, leastSpill = 0, maxShift = Number.POSITIVE_INFINITY): boolean {
    const memory = this.#memory;
    const from = this.#tables.get(2 * slot);
    this.#shrinkAt.delete(slot);
    const leastHomes = Math.min(MAX_HOMES, Math.ceil(count * HOMES_PER_RECORD));
    for (let spill = Math.max(leastSpill, usualSpill(leastHomes)); ; spill *= 2) {
      const to = memory.allocate(lengthFor(leastHomes + spill));
      const homes = memory.lengthOf(to) / 2 - spill;
      const target = this.#view(new SlotTable(), to, homes);
      const outcome = from === 0 ? 'copied' : this.#show(slot, this.#table).copyTo(target, maxShift);
      if (outcome === 'copied') {
        this.#tables.set(2 * slot, to);
        this.#tables.set(2 * slot + 1, homes);
        if (from !== 0) memory.free(from);
        return true;
      }
      memory.free(to);
      if (outcome === 'crowded') return false;
    }
  }

  #spillOf(slot: number): number {
    return this.#memory.lengthOf(this.#tables.get(2 * slot)) / 2 - this.#tables.get(2 * slot + 1);
  }
}

/** Rounds up to a power of two or the midpoint between two, so that tables use few size classes of the slab. */
function lengthFor(cells: number): number {
  const power = 2 ** (32 - Math.clz32(cells - 1));
  return cells <= 0.75 * power ? 0.75 * power : power;
}

/**
 * An entry's distance from its home cell grows with the logarithm of the table's size, and rarely exceeds twice that.
 * One more cell is always empty.
 */
function usualSpill(homes: number): number {
  return 2 * (31 - Math.clz32(homes)) + 1;
}
