import type { RecordKey } from '../../engine-host/record-table.ts';
import { clientKeyOf, fieldKeyOf, isFieldKey } from '../../lib/field-key.ts';
import { CrdtCollections } from '../../records/crdt/crdt-collections.ts';
import { pendingExpiryOf } from '../../records/crdt/expiry-crdt.ts';
import { fieldIn, scoreIn } from '../../records/crdt/field-names.ts';
import { deadlineOf } from '../../records/crdt/field-records.ts';
import { RecordStore } from '../../storage/record-store.ts';
import { ConflictJournal } from '../../storage/records/conflict-journal.ts';
import { withoutExpired } from '../../storage/records/counter-writes.ts';
import { endOf } from '../../storage/records/generations.ts';
import { NEVER, type StoredRecord } from '../../storage/records/record.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import { type BackupKey, keyOfRecord } from './backup-key.ts';
import type { MergedRecord, MergedRecords } from './merged-records.ts';
import { type ElementArgs, scoreText } from './stored-collection.ts';

/**
 * The keys that clients would see on a replica holding the merged records of several backups.
 *
 * The fields of a collection are adjacent on disk. They are loaded into a store, where the CRDT rules decide which are
 * visible, and removed before the next key, so only one collection is in memory at a time.
 */
export class MergedKeys {
  readonly #records: MergedRecords;
  readonly #store: RecordStore;
  readonly #collections: CrdtCollections;

  constructor(records: MergedRecords) {
    this.#records = records;
    this.#store = new RecordStore({ actors: records.actors, hashKey: [0, 0] });
    this.#collections = new CrdtCollections(this.#store, new ConflictJournal(0));
  }

  /** @throws BackupError */
  async *read(): AsyncGenerator<BackupKey> {
    /** The key whose fields are in the store. */
    let open: RecordKey | undefined;
    for await (const merged of this.#records.read()) {
      if (open !== undefined && !isFieldOf(open, merged)) {
        yield* this.#take(open);
        open = undefined;
      }
      const { db, slot, key } = merged;
      const record = this.#withoutExpiredParts(merged.record, Date.now());
      if (isFieldKey(key)) {
        open ??= { db, slot, key: clientKeyOf(key) };
        if (record.value !== undefined) this.#store.merge(slot, this.#store.hashOf(key), key, record);
      } else yield keyOfRecord(merged, record, Date.now());
    }
    if (open !== undefined) yield* this.#take(open);
  }

  /** A backup has the parts of a counter that had not expired then, and the record's expiry is only that of the last. */
  #withoutExpiredParts(record: StoredRecord, nowMs: number): StoredRecord {
    const earlyEndMs = record.counter?.lifetimes?.earlyEndMs ?? NEVER;
    const hasExpiredParts = earlyEndMs !== NEVER && earlyEndMs <= nowMs && endOf(record.expiry) > nowMs;
    return hasExpiredParts ? withoutExpired(this.#records.actors, record, nowMs) : record;
  }

  /** Drains the store. @returns the collection, unless the key's own record represents the key. */
  #take(recordKey: RecordKey): readonly BackupKey[] {
    const nowMs = Date.now();
    const { slot, key } = recordKey;
    const own = this.#records.find(recordKey);
    if (own !== undefined) this.#store.merge(slot, this.#store.hashOf(key), key, own);
    const collection = this.#collectionAt(recordKey, nowMs);
    for (const { name } of this.#collections.records.liveOf(recordKey.key)) {
      const fieldKey = fieldKeyOf(recordKey.key, name);
      this.#store.remove(recordKey.slot, this.#store.hashOf(fieldKey), fieldKey);
    }
    this.#store.remove(slot, this.#store.hashOf(key), key);
    this.#collections.compact();

    if (own === undefined) return [collection];
    // A live string hides the fields, and a deleted key must be counted only once.
    const hasString = keyOfRecord(recordKey, own, nowMs).state === 'live';
    return hasString || collection.state !== 'live' ? [] : [collection];
  }

  #collectionAt({ db, key }: RecordKey, nowMs: number): BackupKey {
    const { records } = this.#collections;
    const { stats, visible } = this.#collections.stateOf(key, nowMs);
    const { type } = visible;
    if (type === undefined) return { db, key, state: stats?.expired ? 'expired' : 'deleted' };
    const elements = records
      .liveOf(key)
      .filter(field => records.isVisible(field, visible))
      .map(field => elementArgsOf(type, fieldIn(field.name), Buffer.from(field.value), deadlineOf(field)));
    const value = { type, read: () => elements };
    return { db, key, state: 'live', value, expiryAtMs: pendingExpiryOf(stats!, nowMs) };
  }
}

function isFieldOf(collection: RecordKey, { db, key }: MergedRecord): boolean {
  return db === collection.db && isFieldKey(key) && clientKeyOf(key).equals(collection.key);
}

function elementArgsOf(type: CrdtType, field: Buffer, value: Uint8Array, atMs: number): ElementArgs {
  if (type === 'hash') return atMs === NEVER ? [field, value] : [field, value, String(atMs)];
  return type === 'zset' ? [scoreText(scoreIn(value)), field] : [field];
}
