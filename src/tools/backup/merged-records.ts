import { Actors } from '../../cluster/clocks/actors.ts';
import { type RecordKey, RecordReader } from '../../engine-host/record-table.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { clientKeyOf, fieldKeyOf, isFieldKey, isFieldMapKey, nameIn } from '../../lib/field-key.ts';
import { asBuffer } from '../../lib/own-bytes.ts';
import { idOfName } from '../../records/crdt/field-names.ts';
import { decodeFieldMap } from '../../storage/records/field-map.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import { type Backup, RECORD_TABLES, type RecordTableNumber } from './backup.ts';
import { BackupFlushes, type Version, type Versions } from './backup-flushes.ts';
import type { BackupEntry } from './backup-store.ts';

/** A key or field, with its versions from all backups merged. */
export interface MergedRecord extends RecordKey {
  readonly record: StoredRecord;
}

/**
 * Merges the records of several backups as a replica would, including versions held by fallback replicas.
 *
 * Keys arrive in disk order (keyspace, slot, key), so this k-way merge keeps one entry per table and one collection
 * in memory, however large the backups are.
 */
export class MergedRecords {
  readonly actors = new Actors();
  readonly #reader = new RecordReader(this.actors);
  readonly #backups: readonly Backup[];
  readonly #cursors: readonly Cursor[];
  #flushes: BackupFlushes | undefined;
  #malformed = 0;

  constructor(backups: readonly Backup[]) {
    this.#backups = backups;
    this.#cursors = backups.flatMap(backup => RECORD_TABLES.map(table => new Cursor(backup, table)));
  }

  /** Damaged entries encountered so far in all backups. */
  get damaged(): number {
    return this.#cursors.reduce((sum, { damaged }) => sum + damaged, this.#malformed);
  }

  /** @throws BackupError */
  async *read(): AsyncGenerator<MergedRecord> {
    this.#flushes = await BackupFlushes.read(this.#backups, this.actors);
    for (const cursor of this.#cursors) await cursor.advance();
    /** The records of one client's key. */
    let group: Versions[] = [];
    for (let key = this.#minKey(); key !== undefined; key = this.#minKey()) {
      const versions: Version[] = [];
      for (const cursor of this.#cursors) {
        const { entry, backup } = cursor;
        if (entry === undefined || compareRecordKeys(entry[0], key) !== 0) continue;
        const record = this.#decode(entry[1]);
        if (record === undefined) this.#malformed++;
        else versions.push({ backup, record });
        // The next chunk is read asynchronously.
        if (!cursor.step()) await cursor.advance();
      }
      if (versions.length === 0) continue;
      const recordKey = this.#reader.key(key);
      if (group.length > 0 && !areOfOneCollection(group[0]!, recordKey)) {
        for (const merged of this.#merge(group)) yield merged;
        group = [];
      }
      group.push({ ...recordKey, versions });
    }
    for (const merged of this.#merge(group)) yield merged;
  }

  /** Looks up the merged record that `read` yields for a string. Call this during `read`. @throws BackupError */
  find(recordKey: RecordKey): StoredRecord | undefined {
    const versions = this.#backups.flatMap(backup =>
      backup
        .versionsAt(recordKey)
        .flatMap(value => this.#decode(value) ?? [])
        .map(record => ({ backup, record })),
    );
    return versions.length === 0 ? undefined : this.#merge([{ ...recordKey, versions }])[0]!.record;
  }

  #merge(records: readonly Versions[]): readonly MergedRecord[] {
    const flushes = this.#flushes!;
    const group = this.#withoutMap(records);
    const isPartlyFlushed = group.some(each => flushes.flushesPartly(each));
    return group.map(({ versions, ...recordKey }) => ({
      ...recordKey,
      record: flushes.merge(recordKey.db, versions, isPartlyFlushed),
    }));
  }

  /** Adds the fields of a collection's maps, whose key comes first, to the versions of its field records. */
  #withoutMap(group: readonly Versions[]): readonly Versions[] {
    const [map, ...records] = group;
    if (map === undefined || !isFieldMapKey(map.key)) return group;
    const fields = new Map(records.map(each => [idOfName(nameIn(each.key)), each]));
    for (const { backup, record } of map.versions)
      for (const field of decodeFieldMap(this.actors, asBuffer(record.value!)).fields) {
        const id = idOfName(field.name);
        const versions = [...(fields.get(id)?.versions ?? []), { backup, record: field }];
        fields.set(id, { ...map, key: fieldKeyOf(clientKeyOf(map.key), field.name), versions });
      }
    return [...fields.values()];
  }

  #minKey(): Buffer | undefined {
    let min: Uint8Array | undefined;
    for (const { entry } of this.#cursors)
      if (entry !== undefined && (min === undefined || compareRecordKeys(entry[0], min) < 0)) min = entry[0];
    return min && Buffer.from(min.buffer, min.byteOffset, min.length);
  }

  /** Undefined if the value is malformed. */
  #decode(value: Uint8Array): StoredRecord | undefined {
    try {
      return this.#reader.record(Buffer.from(value.buffer, value.byteOffset, value.length));
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      return undefined;
    }
  }
}

function areOfOneCollection(a: RecordKey, b: RecordKey): boolean {
  return a.db === b.db && isFieldKey(a.key) && isFieldKey(b.key) && clientKeyOf(a.key).equals(clientKeyOf(b.key));
}

type IntactEntry = readonly [key: Uint8Array, value: Uint8Array];

/** Position in one table of one backup. Skips damaged entries: their keys may be wrong, and therefore out of order. */
class Cursor {
  readonly backup: Backup;
  readonly #chunks: AsyncGenerator<readonly BackupEntry[]>;
  #chunk: readonly BackupEntry[] = [];
  #at = 0;
  damaged = 0;

  constructor(backup: Backup, table: RecordTableNumber) {
    this.backup = backup;
    this.#chunks = backup.entries(table);
  }

  /** The current entry; undefined at the end. */
  get entry(): IntactEntry | undefined {
    return this.#chunk[this.#at] as IntactEntry | undefined;
  }

  /** Moves to the next entry of the chunk. @returns false when there is none. */
  step(): boolean {
    this.#at++;
    return this.#skipDamaged();
  }

  /** Moves to the first intact entry of the following chunks. */
  async advance(): Promise<void> {
    for (;;) {
      const next = await this.#chunks.next();
      this.#chunk = next.done ? [] : next.value;
      this.#at = 0;
      if (next.done || this.#skipDamaged()) return;
    }
  }

  #skipDamaged(): boolean {
    for (; this.#at < this.#chunk.length; this.#at++) {
      if (this.#chunk[this.#at]![1] !== undefined) return true;
      this.damaged++;
    }
    return false;
  }
}

/** Compares keys of different tables, ignoring the leading table number. */
function compareRecordKeys(a: Uint8Array, b: Uint8Array): number {
  return Buffer.compare(a.subarray(1), b.subarray(1));
}
