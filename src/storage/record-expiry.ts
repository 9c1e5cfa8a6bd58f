import { isFieldKey } from '../lib/field-key.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import { NO_BLOCK } from './allocator/slab-page.ts';
import type { KeyIndex } from './hash-table/key-index.ts';
import type { RecordReader, RecordRef } from './hash-table/packed-records.ts';
import type { SlotAccounts } from './hash-table/slot-accounts.ts';
import { NO_CELL } from './hash-table/slot-table.ts';
import { SlotWalk } from './hash-table/slot-walk.ts';
import { type DeadlinePair, EarliestDeadlines, isDue, relativeUntil } from './records/deadline.ts';
import { NEVER } from './records/record.ts';

/** The changes that expiry makes go through the store, which notifies its observers. */
interface ExpiringStore {
  hashOf(key: Uint8Array): number;
  remove(slot: number, hash: number, key: Uint8Array): boolean;
  dropValue(slot: number, cell: number, wallMs: number): void;
}

/** Finds the expired values of a store and drops them, either on access or in an incremental sweep. */
export class RecordExpiry {
  /** Expired keys dropped since the store was created. Hash fields do not count. */
  expiredCount = 0;
  readonly #walk = new SlotWalk();
  readonly #store: ExpiringStore;
  readonly #records: RecordReader;
  readonly #index: KeyIndex;
  readonly #accounts: SlotAccounts;

  constructor(store: ExpiringStore, records: RecordReader, index: KeyIndex, accounts: SlotAccounts) {
    this.#store = store;
    this.#records = records;
    this.#index = index;
    this.#accounts = accounts;
  }

  /** Drops the value of the key's record if it has expired. @returns whether it did. */
  dropExpiredValue(slot: number, hash: number, key: Uint8Array, wallMs: number): boolean {
    const cell = this.#index.locate(slot, hash, key);
    return cell !== NO_CELL && this.#dropIfExpired(slot, cell, wallMs);
  }

  /**
   * Drops the values of expired records. Each call resumes the scan of the slots that have expiring values.
   *
   * @param budget how many records to visit.
   * @param leaves `tombstones`, or `nothing` if no other node can have an older version of any key.
   * @param onDropped receives the key of each dropped value.
   * @returns how many values were dropped.
   */
  sweep(
    wallMs: number,
    budget: number,
    leaves: 'tombstones' | 'nothing' = 'tombstones',
    onDropped?: (key: Buffer) => void,
  ): number {
    const until = relativeUntil(wallMs);
    if (leaves === 'nothing') {
      const expired = this.findExpired(until, budget);
      for (const key of expired) {
        // A field leaves a tombstone, since a promoted field map may have an older version of it.
        if (isFieldKey(key)) this.dropExpiredValue(slotOf(key), this.#store.hashOf(key), key, wallMs);
        else this.removeExpired(slotOf(key), this.#store.hashOf(key), key, until);
        onDropped?.(key);
      }
      return expired.length;
    }
    let dropped = 0;
    this.#walkExpired(until, budget, (slot, cell) => {
      if (this.#dropGenerations(slot, cell, wallMs)) return false;
      dropped++;
      onDropped?.(this.#records.keyOf(this.#index.refAt(slot, cell)));
      return this.#dropIfExpired(slot, cell, wallMs);
    });
    return dropped;
  }

  /** Finds keys whose values have expired. It shares its cursor and the meaning of `budget` with `sweep`. */
  findExpired(until: DeadlinePair, budget: number): readonly Buffer[] {
    const found: Buffer[] = [];
    this.#walkExpired(until, budget, (slot, cell) => {
      if (!this.#dropGenerations(slot, cell, until.relative))
        found.push(this.#records.keyOf(this.#index.refAt(slot, cell)));
      return false;
    });
    return found;
  }

  /** Removes the record completely if its value has expired. @returns whether it did. */
  removeExpired(slot: number, hash: number, key: Uint8Array, until: DeadlinePair): boolean {
    const ref = this.#index.refAt(slot, this.#index.locate(slot, hash, key));
    if (ref === NO_BLOCK || !this.#records.hasValue(ref) || !isDue(this.#records.expiryAtMs(ref), until)) return false;
    this.expiredCount++;
    return this.#store.remove(slot, hash, key);
  }

  /**
   * @param visit receives each expired value, and returns whether it dropped the value. It must not remove the cell.
   */
  #walkExpired(until: DeadlinePair, budget: number, visit: (slot: number, cell: number) => boolean): void {
    if (this.#accounts.expiringCount === 0 || !this.#accounts.earliest.anyIsDue(until)) return;
    const next = new EarliestDeadlines();
    const wasRound = this.#walk.step(this.#index, budget, this.#accounts.expiringSlots, (slot, cell) => {
      const deadline = this.#deadlineOfValue(this.#index.refAt(slot, cell));
      if (!isDue(deadline, until) || !visit(slot, cell)) next.add(deadline);
    });
    if (wasRound) this.#accounts.earliest = next;
  }

  /** `NEVER` for a tombstone. */
  #deadlineOfValue(ref: RecordRef): number {
    return this.#records.hasValue(ref) ? this.#records.firstExpiryAtMs(ref) : NEVER;
  }

  /** For a record that is due. @returns whether that was only a part of a counter, which is now dropped. */
  #dropGenerations(slot: number, cell: number, wallMs: number): boolean {
    const ref = this.#index.refAt(slot, cell);
    if (this.#records.lifetimesOf(ref) === undefined || !this.#records.isLive(ref, wallMs)) return false;
    this.#store.dropValue(slot, cell, wallMs);
    return true;
  }

  #dropIfExpired(slot: number, cell: number, wallMs: number): boolean {
    const ref = this.#index.refAt(slot, cell);
    if (this.#records.isTombstone(ref) || this.#records.isLive(ref, wallMs)) return false;
    if (!this.#records.isField(ref)) this.expiredCount++;
    this.#store.dropValue(slot, cell, wallMs);
    return true;
  }
}
