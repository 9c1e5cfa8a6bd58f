import type { ClockGuard } from '../../cluster/clocks/clock-guard.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { clientKeyOf } from '../../lib/field-key.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { isSameDot, type StoredRecord } from '../../storage/records/record.ts';
import { stampOf, storedVersionOf } from '../../storage/records/versions.ts';
import type { Keyspace } from './keyspace.ts';
import { sizeOf } from './slot-pages.ts';

/** A quarantined record. */
export interface QuarantineEntry {
  readonly from: Peer;
  readonly keyspace: Keyspace;
  readonly slot: number;
  readonly key: Buffer;
  readonly record: StoredRecord;
  /** Whether only the expiry's timestamp is too far ahead, not the value's. */
  readonly isForExpiry: boolean;
}

const MAX_RECORDS = 4_096;
const MAX_BYTES = 16 << 20;
/** How often the quarantine is checked for records that are due, in ms. */
const CHECK_INTERVAL_MS = 100;

/**
 * Holds records whose timestamps are further ahead than `max-clock-drift`. They are neither served nor acknowledged
 * until they are due or an operator drops them. Only the newest per key is kept. When the quarantine is full, a record
 * is rejected and counted; its sender still has it.
 */
export class Quarantine {
  readonly #guard: ClockGuard;
  /** By database number and `keyName`. */
  readonly #held = new Map<string, QuarantineEntry>();
  #byteLength = 0;
  /** The number of records rejected because the quarantine was full. */
  overflowed = 0;
  #nextCheckMs = 0;

  constructor(guard: ClockGuard) {
    this.#guard = guard;
  }

  get size(): number {
    return this.#held.size;
  }

  /** Quarantines the record if its timestamp is too far ahead. @returns whether it is. */
  holdBack(from: Peer, keyspace: Keyspace, slot: number, key: Uint8Array, record: StoredRecord): boolean {
    if (!this.#guard.isTooFarAhead(stampOf(record))) return false;
    const id = idOf(keyspace.db, key);
    const held = this.#held.get(id);
    if (held !== undefined && stampOf(held.record) >= stampOf(record)) return true;
    const bytes = sizeOf({ key, record });
    const freeBytes = MAX_BYTES - this.#byteLength + (held === undefined ? 0 : sizeOf(held));
    if (bytes > freeBytes || (held === undefined && this.#held.size >= MAX_RECORDS)) {
      this.overflowed++;
      return true;
    }
    this.#remove(id);
    const value = record.value === undefined ? undefined : Buffer.from(record.value);
    const copy = { key: Buffer.from(key), record: { ...record, value } };
    const isForExpiry = !this.#guard.isTooFarAhead(record.dot.stamp);
    this.#held.set(id, { from, keyspace, slot, ...copy, isForExpiry });
    this.#byteLength += bytes;
    return true;
  }

  /** The quarantined records in the order of their arrival. */
  list(): Iterable<QuarantineEntry> {
    return this.#held.values();
  }

  /** Deletes the records of a client's key and of its fields. @returns the number deleted. */
  drop(db: number, key: Uint8Array): number {
    const { size } = this.#held;
    for (const [id, held] of this.#held)
      if (held.keyspace.db === db && clientKeyOf(held.key).equals(key)) this.#remove(id);
    return size - this.#held.size;
  }

  clear(): void {
    this.#held.clear();
    this.#byteLength = 0;
  }

  /**
   * Releases the records that are due. An expiry is released only if its value still exists. Delivery barriers do not
   * cover the quarantine, so the value may have been deleted and its tombstone collected meanwhile, and releasing the
   * record would resurrect it (invariant 5).
   */
  tick(nowMs: number, release: (held: QuarantineEntry) => void): void {
    if (this.#held.size === 0 || nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    for (const [id, held] of this.#held) {
      if (this.#guard.isTooFarAhead(stampOf(held.record))) continue;
      this.#remove(id);
      if (!held.isForExpiry || holdsItsValue(held)) release(held);
    }
  }

  #remove(id: string): void {
    const held = this.#held.get(id);
    if (held === undefined) return;
    this.#held.delete(id);
    this.#byteLength -= sizeOf(held);
  }
}

function holdsItsValue({ keyspace: { store }, slot, key, record }: QuarantineEntry): boolean {
  const ref = store.find(slot, store.hashOf(key), key);
  return isSameDot(record.dot, storedVersionOf(store, ref)?.dot) && !store.records.isTombstone(ref);
}

function idOf(db: number, key: Uint8Array): string {
  return `${db} ${keyName(key)}`;
}
