import type { RecordKey } from '../../engine-host/record-table.ts';
import { NEVER, type StoredRecord } from '../../storage/records/record.ts';
import type { BackupCollection } from './stored-collection.ts';

/** A key restored from backups, as a client would see it now. */
export type BackupKey = Pick<RecordKey, 'db' | 'key'> & (LiveKey | { readonly state: 'deleted' | 'expired' });

interface LiveKey {
  readonly state: 'live';
  readonly value: Uint8Array | BackupCollection;
  /** Unix milliseconds, or `NEVER`. */
  readonly expiryAtMs: number;
}

/** Converts a string record to the key that a client would see at `nowMs`. */
export function keyOfRecord({ db, key }: RecordKey, { value, expiry }: StoredRecord, nowMs: number): BackupKey {
  const expiryAtMs = expiry?.atMs ?? NEVER;
  if (value === undefined) return { db, key, state: 'deleted' };
  if (expiryAtMs !== NEVER && expiryAtMs <= nowMs) return { db, key, state: 'expired' };
  return { db, key, state: 'live', value, expiryAtMs };
}
