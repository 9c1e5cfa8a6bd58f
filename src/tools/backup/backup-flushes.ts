import type { Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { RecordKey } from '../../engine-host/record-table.ts';
import { isFieldKey } from '../../lib/field-key.ts';
import { afterFlush } from '../../storage/records/counter-writes.ts';
import { mergeRecords } from '../../storage/records/merge-records.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { Backup } from './backup.ts';

export interface Version {
  readonly backup: Backup;
  readonly record: StoredRecord;
}

/** A string or field, with at least one version. */
export interface Versions extends RecordKey {
  readonly versions: readonly Version[];
}

/**
 * Applies the latest flush of each keyspace to all backups, since one may be older, or its node may have missed it.
 *
 * In a cache the flush may be an eviction by age, whose timestamp can fall between two writes of a counter or a
 * collection. A node evicts the rest of such a key (`RecordEvictor.applyFlush`), but a backup from before the flush
 * still has it. On its own, that rest would be a value that no client has written, without the key's TTL.
 */
export class BackupFlushes {
  readonly #actors: Actors;
  /** By database number. */
  readonly #latest = new Map<number, Stamp>();
  readonly #byBackup = new Map<Backup, ReadonlyMap<number, Stamp>>();
  readonly #caches = new Set<number>();

  private constructor(actors: Actors) {
    this.#actors = actors;
  }

  /** @throws BackupError */
  static async read(backups: readonly Backup[], actors: Actors): Promise<BackupFlushes> {
    const flushes = new BackupFlushes(actors);
    for (const backup of backups) {
      const own = await backup.flushes();
      flushes.#byBackup.set(backup, own);
      for (const [db, stamp] of own) flushes.#latest.set(db, Math.max(stamp, flushes.#latestOf(db)));
      for (const db of await backup.caches()) flushes.#caches.add(db);
    }
    return flushes;
  }

  /** Whether an eviction may leave only a part of the record's key in the backups that precede it. */
  flushesPartly({ db, key, versions }: Versions): boolean {
    if (!this.#caches.has(db)) return false;
    const unflushed = versions.filter(({ backup }) => this.#lacksFlush(backup, db));
    if (unflushed.length === 0) return false;
    const record = this.#merged(unflushed);
    const left = this.#afterFlush(db, record);
    return left !== record && (left?.value !== undefined || (isFieldKey(key) && record.value !== undefined));
  }

  /**
   * Merges the versions of one record. It becomes a tombstone if the flush leaves nothing of them.
   *
   * @param isPartlyFlushed whether `flushesPartly` holds for any record of the key. Only backups with the flush then
   * contribute values.
   */
  merge(db: number, versions: readonly Version[], isPartlyFlushed: boolean): StoredRecord {
    const isEvicted = ({ backup, record }: Version): boolean =>
      this.#lacksFlush(backup, db) && this.#afterFlush(db, record)?.value !== undefined;
    const kept = isPartlyFlushed ? versions.filter(version => !isEvicted(version)) : versions;
    const merged = this.#merged(kept.length === 0 ? versions : kept);
    const left = kept.length === 0 ? undefined : this.#afterFlush(db, merged);
    return left ?? { dot: merged.dot, vector: merged.vector, value: undefined, expiry: undefined };
  }

  #merged(versions: readonly Version[]): StoredRecord {
    return versions.map(({ record }) => record).reduce((a, b) => mergeRecords(this.#actors, a, b));
  }

  #afterFlush(db: number, record: StoredRecord): StoredRecord | undefined {
    return afterFlush(this.#actors, record, this.#latestOf(db));
  }

  #lacksFlush(backup: Backup, db: number): boolean {
    return (this.#byBackup.get(backup)!.get(db) ?? NO_STAMP) < this.#latestOf(db);
  }

  #latestOf(db: number): Stamp {
    return this.#latest.get(db) ?? NO_STAMP;
  }
}
