import type { RecordRef } from './hash-table/packed-records.ts';
import type { StoredRecord } from './records/record.ts';

/** Persists a store's records. Called synchronously for every change. */
export interface RecordJournal {
  /**
   * The store now has this record for the key. The arguments are valid only until the call returns, except a value above
   * `MAX_INLINE_VALUE` whose memory is not reused (`isReused`).
   */
  recordStored(slot: number, key: Uint8Array, record: StoredRecord): void;
  recordRemoved(slot: number, key: Uint8Array): void;
  /** All records of the slot were removed. */
  slotDropped(slot: number): void;
  /** All records were removed. */
  cleared(): void;
}

/** Is notified synchronously when keys of a store change. */
export interface KeyWatcher {
  /**
   * The key's value or expiry has changed, or the key was removed. `key` is valid only during the call.
   *
   * @param writerId the client that changed it, if known; 0 for a client that needs no attribution.
   * @param dbIndex which of the keyspace's databases has the key; by default the first.
   */
  changed(slot: number, key: Uint8Array, writerId?: number, dbIndex?: number): void;
  /** Any key may have changed. */
  changedAll(): void;
}

/** Observes changes to a store's field records (`lib/field-key.ts`), synchronously. */
export interface FieldObserver {
  /** The record is about to be replaced or removed. `changed` follows. */
  willChange(hash: number, ref: RecordRef): void;
  /** @param ref the field's new record; `NO_RECORD` if it was removed. */
  changed(hash: number, fieldKey: Uint8Array, ref: RecordRef): void;
  /** The value or expiry of a client's key has changed, unless a value without an expiry has replaced another. */
  stringChanged(slot: number, key: Uint8Array): void;
  slotDropped(slot: number): void;
  cleared(): void;
  /** Whether the store has a field record or a field map of a client's key. */
  hasRecordsOf(slot: number, key: Uint8Array): boolean;
}
