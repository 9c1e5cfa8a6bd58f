import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { ChunkedWords } from '../../lib/chunked-array.ts';
import { SlotSet } from '../../protocol/redis/slot-set.ts';
import { EarliestDeadlines } from '../records/deadline.ts';
import { NEVER } from '../records/record.ts';
import type { PackedRecords, RecordRef } from './packed-records.ts';
import { slotDoubles, slotWords } from './slot-array.ts';

/** The indexes of a slot's three numbers in `#valuesAndStamps`. */
const valuesAt = (slot: number): number => 3 * slot;
const newestAt = (slot: number): number => 3 * slot + 1;
const oldestAt = (slot: number): number => 3 * slot + 2;

/** `SlotAccounts` without the changes that must go through the store. */
export type AccountsReader = Readonly<
  Omit<SlotAccounts, 'add' | 'addStamp' | 'remove' | 'drop' | 'clear' | 'setOldestStamp'>
>;

/**
 * Counts a keyspace's records, values and expiring values, and bounds each slot's timestamps. Call `add` after a record
 * is stored, and `remove` before it is replaced or removed.
 */
export class SlotAccounts {
  /** The slots that have values with an expiry. */
  readonly expiringSlots = new SlotSet();
  readonly tombstoneSlots = new SlotSet();
  /** Tombstones removed one by one since the store was created. */
  collectedCount = 0;
  readonly #slots: SlotSet;
  readonly #records: PackedRecords;
  /** For each slot, its value count, `newestStampIn` and `oldestStampIn`. Every write uses them, so they are adjacent. */
  readonly #valuesAndStamps = slotDoubles(3);
  readonly #expiringIn = slotWords();
  readonly #tombstonesIn = slotWords();
  readonly #tombstoneBytesIn = slotDoubles();
  #recordCount = 0;
  #keyCount = 0;
  #expiringCount = 0;
  #tombstoneBytes = 0;
  /** No value expires before these. `add` lowers them; a sweep that has seen all values may replace them. */
  earliest = new EarliestDeadlines();
  #droppedUpToMs = NEVER;

  /** @param slots the slots that have records. */
  constructor(records: PackedRecords, slots: SlotSet) {
    this.#slots = slots;
    this.#records = records;
  }

  /** Bytes of the arrays by slot. */
  get slotBytes(): number {
    const arrays = [this.#valuesAndStamps, this.#expiringIn, this.#tombstonesIn, this.#tombstoneBytesIn];
    return arrays.reduce((bytes, { byteLength }) => bytes + byteLength, 0);
  }

  get recordCount(): number {
    return this.#recordCount;
  }

  /** Records with a value, including expired ones that have not been swept yet. */
  get keyCount(): number {
    return this.#keyCount;
  }

  get tombstoneCount(): number {
    return this.#recordCount - this.#keyCount;
  }

  /** Values with an expiry. */
  get expiringCount(): number {
    return this.#expiringCount;
  }

  expiringIn(slot: number): number {
    return this.#expiringIn.get(slot);
  }

  /** Bytes of the tombstones. */
  get tombstoneBytes(): number {
    return this.#tombstoneBytes;
  }

  keysIn(slot: number): number {
    return this.#valuesAndStamps.get(valuesAt(slot));
  }

  /** Includes tombstones. */
  recordsIn(slot: number): number {
    return this.keysIn(slot) + this.#tombstonesIn.get(slot);
  }

  /** Whether a flush up to this timestamp may leave any record. */
  hasRecordsAfter(stamp: Stamp): boolean {
    return this.#slots.toArray().some(slot => this.newestStampIn(slot) > stamp);
  }

  /** The slots that a flush up to this timestamp may change. */
  slotsFlushedBy(stamp: Stamp): readonly number[] {
    return this.#slots.toArray().filter(slot => this.oldestStampIn(slot) <= stamp);
  }

  /** An upper bound for the timestamps of the slot's values and tombstones. */
  newestStampIn(slot: number): Stamp {
    return this.#valuesAndStamps.get(newestAt(slot));
  }

  /** A flush up to a lower timestamp changes nothing in the slot, which must have records. */
  oldestStampIn(slot: number): Stamp {
    return this.#valuesAndStamps.get(oldestAt(slot));
  }

  /** Tightens `oldestStampIn` after a scan of the slot. Removals do not raise it. */
  setOldestStamp(slot: number, stamp: Stamp): void {
    this.#valuesAndStamps.set(oldestAt(slot), stamp);
  }

  add(slot: number, ref: RecordRef): void {
    const oldest = this.#records.beginningOf(ref);
    if (oldest < this.oldestStampIn(slot) || this.newestStampIn(slot) === NO_STAMP) this.setOldestStamp(slot, oldest);
    this.addStamp(slot, this.#records.stampOf(ref));
    this.#count(slot, ref, 1);
  }

  /** Takes the place of `remove` and `add` if a value was replaced by a later one, and neither expires. */
  addStamp(slot: number, stamp: Stamp): void {
    if (stamp > this.newestStampIn(slot)) this.#valuesAndStamps.set(newestAt(slot), stamp);
  }

  remove(slot: number, ref: RecordRef): void {
    this.#count(slot, ref, -1);
  }

  /** Removes all records of the slot at once. */
  drop(slot: number): void {
    const values = this.keysIn(slot);
    this.#recordCount -= values + this.#tombstonesIn.get(slot);
    this.#keyCount -= values;
    this.#expiringCount -= this.#expiringIn.get(slot);
    this.#tombstoneBytes -= this.#tombstoneBytesIn.get(slot);
    for (const at of [valuesAt, newestAt, oldestAt]) this.#valuesAndStamps.set(at(slot), 0);
    for (const counts of [this.#expiringIn, this.#tombstonesIn, this.#tombstoneBytesIn]) counts.set(slot, 0);
    for (const slots of [this.expiringSlots, this.tombstoneSlots]) slots.delete(slot);
  }

  /**
   * The latest expiry, in Unix milliseconds, among the values dropped since the last call; `NEVER` if there is none. A
   * future time means that a fast clock has dropped values too early (`isPrematurelyExpired`).
   */
  takeLatestDroppedExpiryMs(): number {
    const droppedUpToMs = this.#droppedUpToMs;
    this.#droppedUpToMs = NEVER;
    return droppedUpToMs;
  }

  clear(): void {
    this.#valuesAndStamps.clear();
    this.#expiringIn.clear();
    this.#tombstonesIn.clear();
    this.#tombstoneBytesIn.clear();
    this.expiringSlots.clear();
    this.tombstoneSlots.clear();
    this.#recordCount = 0;
    this.#keyCount = 0;
    this.#expiringCount = 0;
    this.#tombstoneBytes = 0;
    this.#droppedUpToMs = NEVER;
  }

  #count(slot: number, ref: RecordRef, change: 1 | -1): void {
    this.#recordCount += change;
    const expiryAtMs = this.#records.firstExpiryAtMs(ref);
    if (this.#records.isTombstone(ref)) {
      const bytes = change * this.#records.bytesOf(ref);
      this.#tombstoneBytes += bytes;
      this.#tombstoneBytesIn.add(slot, bytes);
      if (change > 0) this.#droppedUpToMs = Math.max(this.#droppedUpToMs, expiryAtMs);
      return countIn(this.#tombstonesIn, this.tombstoneSlots, slot, change);
    }
    this.#keyCount += change;
    this.#valuesAndStamps.set(valuesAt(slot), this.keysIn(slot) + change);
    if (expiryAtMs === NEVER) return;
    this.earliest.add(expiryAtMs);
    this.#expiringCount += change;
    countIn(this.#expiringIn, this.expiringSlots, slot, change);
  }
}

/** Updates the slot's count, and the set of slots whose count is not 0. */
function countIn(counts: ChunkedWords, slots: SlotSet, slot: number, change: 1 | -1): void {
  if (counts.add(slot, change) === 0) slots.delete(slot);
  else slots.add(slot);
}
