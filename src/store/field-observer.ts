import type { RecordRef } from './packed-records.ts';

/** Follows the records of a store that have field keys (`lib/field-key.ts`), within the calls that change them. */
export interface FieldObserver {
  /** The record is about to be replaced or removed. `changed` follows. */
  willChange(hash: number, ref: RecordRef): void;
  /** @param ref the record of the field key now; `NO_RECORD` if it was removed. */
  changed(hash: number, fieldKey: Uint8Array, ref: RecordRef): void;
  slotDropped(slot: number): void;
  cleared(): void;
}
