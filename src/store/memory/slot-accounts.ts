import type { Actors } from '../../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../../clock/hybrid-clock.ts';
import type { Digest } from '../../digest/contribution.ts';
import { LeafDigests } from '../../digest/merkle-leaves.ts';
import { SlotDigests } from '../../digest/slot-digests.ts';
import { assert } from '../../lib/assert.ts';
import { SLOT_COUNT } from '../../redis/slots.ts';
import { oldestStampOf } from '../records/counter-crdt.ts';
import { NEVER } from '../records/record.ts';
import type { PackedRecords, RecordRef } from './packed-records.ts';
import { SlotSet } from './slot-set.ts';
import { LAST_HASH, NO_CELL, type SlotTable } from './slot-table.ts';

/** Distinguishes the contribution of an expiry's dot to the digest from that of a value's dot. */
const EXPIRY_TAG = 0x5bd1e995;
/** Distinguishes the contribution of a counter's mark. */
const COUNTER_TAG = 0x68e31da4;

/** The indexes of a slot's three numbers in `#valuesAndStamps`. */
const valuesAt = (slot: number): number => 3 * slot;
const newestAt = (slot: number): number => 3 * slot + 1;
const oldestAt = (slot: number): number => 3 * slot + 2;

/**
 * Counts a keyspace's records, values and expiring values, and keeps each slot's digest. Call `add` after a record is
 * stored, and `remove` before it is replaced or removed.
 */
export class SlotAccounts {
  readonly hasDigests: boolean;
  readonly #digests: SlotDigests | undefined;
  /** The slots that have values with an expiry. */
  readonly expiringSlots = new SlotSet();
  readonly tombstoneSlots = new SlotSet();
  readonly #actors: Actors;
  readonly #records: PackedRecords;
  /** For each slot, its value count, `newestStampIn` and `oldestStampIn`. Every write uses them, so they are adjacent. */
  readonly #valuesAndStamps = new Float64Array(3 * SLOT_COUNT);
  readonly #expiringIn = new Uint32Array(SLOT_COUNT);
  readonly #tombstonesIn = new Uint32Array(SLOT_COUNT);
  readonly #tombstoneBytesIn = new Uint32Array(SLOT_COUNT);
  #recordCount = 0;
  #valueCount = 0;
  #expiringCount = 0;
  #tombstoneBytes = 0;
  /**
   * No value expires before this time, in Unix milliseconds. `add` lowers it; a sweep that has seen all values may
   * raise it.
   */
  earliestExpiryMs = Number.POSITIVE_INFINITY;
  #droppedUpToMs = NEVER;

  constructor(actors: Actors, records: PackedRecords, hasDigests: boolean) {
    this.hasDigests = hasDigests;
    this.#digests = hasDigests ? new SlotDigests() : undefined;
    this.#actors = actors;
    this.#records = records;
  }

  get digests(): SlotDigests {
    assert(this.#digests !== undefined, 'Cannot read digests: this store has none');
    return this.#digests;
  }

  get recordCount(): number {
    return this.#recordCount;
  }

  /** Records that have a value. */
  get valueCount(): number {
    return this.#valueCount;
  }

  /** Values with an expiry. */
  get expiringCount(): number {
    return this.#expiringCount;
  }

  expiringIn(slot: number): number {
    return this.#expiringIn[slot]!;
  }

  /** Bytes of the records without a value. */
  get tombstoneBytes(): number {
    return this.#tombstoneBytes;
  }

  valuesIn(slot: number): number {
    return this.#valuesAndStamps[valuesAt(slot)]!;
  }

  /** An upper bound for the timestamps of the slot's values and tombstones. */
  newestStampIn(slot: number): Stamp {
    return this.#valuesAndStamps[newestAt(slot)]!;
  }

  /** A flush up to a lower timestamp changes nothing in the slot, which must have records. */
  oldestStampIn(slot: number): Stamp {
    return this.#valuesAndStamps[oldestAt(slot)]!;
  }

  /** Tightens `oldestStampIn` after a scan of the slot. Removals do not raise it. */
  setOldestStamp(slot: number, stamp: Stamp): void {
    this.#valuesAndStamps[oldestAt(slot)] = stamp;
  }

  /** A flush up to a lower timestamp leaves the record unchanged. */
  oldestStampOf(ref: RecordRef): Stamp {
    return oldestStampOf(this.#records.stampOf(ref), this.#records.counterOf(ref));
  }

  add(slot: number, hash: number, ref: RecordRef): void {
    const stamp = this.#records.stampOf(ref);
    const oldest = this.oldestStampOf(ref);
    if (oldest < this.oldestStampIn(slot) || this.newestStampIn(slot) === NO_STAMP) this.setOldestStamp(slot, oldest);
    if (stamp > this.newestStampIn(slot)) this.#valuesAndStamps[newestAt(slot)] = stamp;
    if (this.hasDigests) this.#toggleDigest(slot, hash, ref);
    this.#count(slot, ref, 1);
  }

  remove(slot: number, hash: number, ref: RecordRef): void {
    if (this.hasDigests) this.#toggleDigest(slot, hash, ref);
    this.#count(slot, ref, -1);
  }

  /** Removes all records of the slot at once. */
  drop(slot: number): void {
    const values = this.valuesIn(slot);
    this.#digests?.drop(slot);
    this.#recordCount -= values + this.#tombstonesIn[slot]!;
    this.#valueCount -= values;
    this.#expiringCount -= this.#expiringIn[slot]!;
    this.#tombstoneBytes -= this.#tombstoneBytesIn[slot]!;
    this.#valuesAndStamps.fill(0, valuesAt(slot), valuesAt(slot + 1));
    for (const counts of [this.#expiringIn, this.#tombstonesIn, this.#tombstoneBytesIn]) counts[slot] = 0;
    for (const slots of [this.expiringSlots, this.tombstoneSlots]) slots.delete(slot);
  }

  /** Rebuilds the slot's leaf digests. `bits` bits of the hash select a record's leaf; 0 removes the leaves. */
  setLeaves(slot: number, table: SlotTable | undefined, bits: number): void {
    const isFine = table !== undefined && bits > 0;
    this.digests.setLeaves(slot, isFine ? this.#leavesOf(table, 0, LAST_HASH, bits) : undefined);
  }

  /** Computes the digest of a hash range from its records, or from those that `counts` accepts. */
  digestOfRange(
    table: SlotTable,
    fromHash: number,
    rangeBits: number,
    counts: (ref: RecordRef) => boolean = () => true,
  ): Digest {
    return this.#leavesOf(table, fromHash, fromHash + 2 ** rangeBits - 1, 0, counts).of(0, 32)!;
  }

  digestOf(hash: number, ref: RecordRef): Digest {
    const leaf = new LeafDigests(0);
    this.#toggleLeaf(leaf, hash, ref);
    return leaf.of(0, 32)!;
  }

  #leavesOf(
    table: SlotTable,
    fromHash: number,
    toHash: number,
    bits: number,
    counts: (ref: RecordRef) => boolean = () => true,
  ): LeafDigests {
    const leaves = new LeafDigests(bits);
    for (let cell = table.seek(fromHash); cell !== NO_CELL; cell = table.following(cell)) {
      const hash = table.hashAt(cell);
      if (hash > toHash) break;
      const ref = table.refAt(cell);
      if (counts(ref)) this.#toggleLeaf(leaves, hash, ref);
    }
    return leaves;
  }

  /** See `RecordStore`. */
  takeLatestDroppedExpiryMs(): number {
    const droppedUpToMs = this.#droppedUpToMs;
    this.#droppedUpToMs = NEVER;
    return droppedUpToMs;
  }

  clear(): void {
    this.#digests?.clear();
    this.#valuesAndStamps.fill(0);
    this.#expiringIn.fill(0);
    this.#tombstonesIn.fill(0);
    this.#tombstoneBytesIn.fill(0);
    this.expiringSlots.clear();
    this.tombstoneSlots.clear();
    this.#recordCount = 0;
    this.#valueCount = 0;
    this.#expiringCount = 0;
    this.#tombstoneBytes = 0;
    this.#droppedUpToMs = NEVER;
  }

  #toggleDigest(slot: number, hash: number, ref: RecordRef): void {
    const records = this.#records;
    this.digests.toggle(slot, hash, records.stampOf(ref), this.#actors.wordOf(records.actorOf(ref)));
    if (records.hasExpiryDot(ref)) this.digests.toggle(slot, hash, records.expiryStamp(ref), this.#expiryWord(ref));
    const mark = records.counterOf(ref)?.mark ?? 0;
    if (mark !== 0) this.digests.toggle(slot, hash, mark, COUNTER_TAG);
  }

  #toggleLeaf(leaves: LeafDigests, hash: number, ref: RecordRef): void {
    const records = this.#records;
    leaves.toggle(hash, records.stampOf(ref), this.#actors.wordOf(records.actorOf(ref)));
    if (records.hasExpiryDot(ref)) leaves.toggle(hash, records.expiryStamp(ref), this.#expiryWord(ref));
    const mark = records.counterOf(ref)?.mark ?? 0;
    if (mark !== 0) leaves.toggle(hash, mark, COUNTER_TAG);
  }

  /**
   * The hash of the expiry's actor for the digest. An expiry written with its value shares the value's dot and adds
   * nothing to the digest on any replica: one dot is one write (invariant 1).
   */
  #expiryWord(ref: RecordRef): number {
    return this.#actors.wordOf(this.#records.expiryActor(ref)) ^ EXPIRY_TAG;
  }

  #count(slot: number, ref: RecordRef, change: 1 | -1): void {
    this.#recordCount += change;
    const expiryAtMs = this.#records.expiryAtMs(ref);
    if (!this.#records.hasValue(ref)) {
      const bytes = change * this.#records.lengthWithoutValue(ref);
      this.#tombstoneBytes += bytes;
      this.#tombstoneBytesIn[slot]! += bytes;
      if (change > 0) this.#droppedUpToMs = Math.max(this.#droppedUpToMs, expiryAtMs);
      return countIn(this.#tombstonesIn, this.tombstoneSlots, slot, change);
    }
    this.#valueCount += change;
    this.#valuesAndStamps[valuesAt(slot)]! += change;
    if (expiryAtMs === NEVER) return;
    if (expiryAtMs < this.earliestExpiryMs) this.earliestExpiryMs = expiryAtMs;
    this.#expiringCount += change;
    countIn(this.#expiringIn, this.expiringSlots, slot, change);
  }
}

/** Updates the slot's count, and the set of slots whose count is not 0. */
function countIn(counts: Uint32Array, slots: SlotSet, slot: number, change: 1 | -1): void {
  const count = counts[slot]! + change;
  counts[slot] = count;
  if (count === 0) slots.delete(slot);
  else slots.add(slot);
}
