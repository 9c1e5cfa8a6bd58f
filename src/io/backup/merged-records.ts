import { Actors } from '../../clock/actors.ts';
import { NO_STAMP, type Stamp } from '../../clock/hybrid-clock.ts';
import { type RecordKey, RecordReader } from '../../keyspaces/record-table.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { afterFlush, type StoredRecord } from '../../store/record.ts';
import { mergeRecordsAcrossLives } from '../../store/recreated-keys.ts';
import { type Backup, type BackupEntry, RECORD_TABLES } from './backup.ts';

/** A key or field, with its versions from all backups merged. */
export interface MergedRecord extends RecordKey {
  readonly record: StoredRecord;
}

/**
 * Merges the records of several backups as a replica would, including versions held by fallback replicas.
 *
 * Keys arrive in disk order (keyspace, slot, key), so this k-way merge keeps one entry per table in memory, however
 * large the backups are.
 */
export class MergedRecords {
  readonly actors = new Actors();
  readonly #reader = new RecordReader(this.actors);
  readonly #backups: readonly Backup[];
  readonly #cursors: readonly Cursor[];
  /** By database number. */
  #flushes: ReadonlyMap<number, Stamp> = new Map();
  #malformed = 0;

  constructor(backups: readonly Backup[]) {
    this.#backups = backups;
    this.#cursors = backups.flatMap(backup => RECORD_TABLES.map(table => new Cursor(backup.entries(table))));
  }

  /** Damaged entries encountered so far in all backups. */
  get damaged(): number {
    return this.#cursors.reduce((sum, { damaged }) => sum + damaged, this.#malformed);
  }

  /** @throws BackupError */
  async *read(): AsyncGenerator<MergedRecord> {
    this.#flushes = await this.#lastFlushes();
    for (const cursor of this.#cursors) await cursor.advance();
    for (;;) {
      const key = this.#minKey();
      if (key === undefined) return;
      const versions: StoredRecord[] = [];
      for (const cursor of this.#cursors) {
        const entry = cursor.entry;
        if (entry === undefined || compareRecordKeys(entry[0], key) !== 0) continue;
        const record = this.#decode(entry[1]);
        if (record === undefined) this.#malformed++;
        else versions.push(record);
        // The next chunk is read asynchronously.
        if (!cursor.step()) await cursor.advance();
      }
      if (versions.length === 0) continue;
      const recordKey = this.#reader.key(key);
      yield { ...recordKey, record: this.#merge(recordKey.db, versions) };
    }
  }

  /** Looks up the merged record that `read` yields for one key. Call this during `read`. @throws BackupError */
  find(recordKey: RecordKey): StoredRecord | undefined {
    const values = this.#backups.flatMap(backup => backup.versionsAt(recordKey));
    const versions = values.flatMap(value => this.#decode(value) ?? []);
    return versions.length === 0 ? undefined : this.#merge(recordKey.db, versions);
  }

  /** A record deleted by `FLUSHDB` becomes a tombstone. */
  #merge(db: number, versions: readonly StoredRecord[]): StoredRecord {
    const merged = versions.reduce((a, b) => mergeRecordsAcrossLives(this.actors, a, b));
    const left = afterFlush(this.actors, merged, this.#flushes.get(db) ?? NO_STAMP);
    return left ?? { dot: merged.dot, vector: merged.vector, value: undefined, expiry: undefined };
  }

  /** The latest `FLUSHDB` of each database across all backups, since a node that was down may have missed one. */
  async #lastFlushes(): Promise<ReadonlyMap<number, Stamp>> {
    const last = new Map<number, Stamp>();
    for (const backup of this.#backups)
      for (const [db, stamp] of await backup.flushes()) last.set(db, Math.max(stamp, last.get(db) ?? NO_STAMP));
    return last;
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

type IntactEntry = readonly [key: Uint8Array, value: Uint8Array];

/** Position in one table of one backup. Skips damaged entries: their keys may be wrong, and therefore out of order. */
class Cursor {
  readonly #chunks: AsyncGenerator<readonly BackupEntry[]>;
  #chunk: readonly BackupEntry[] = [];
  #at = 0;
  damaged = 0;

  constructor(chunks: AsyncGenerator<readonly BackupEntry[]>) {
    this.#chunks = chunks;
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
