import { Actors } from '../../clock/actors.ts';
import { INTERNAL_INDEX } from '../../data/databases.ts';
import { ValueTypes } from '../../data/value-types.ts';
import { RecordReader } from '../../keyspaces/record-table.ts';
import { compareGenerations } from '../../keyspaces/strong/group/generation.ts';
import type { StoredState } from '../../keyspaces/strong/storage/replica-disk.ts';
import { MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { readLibrary } from '../../scripting/functions/libraries.ts';
import { NEVER, type StoredRecord } from '../../store/records/record.ts';
import type { Backup } from './backup.ts';
import { type BackupKey, keyOfRecord } from './backup-key.ts';
import { StoredCollection } from './stored-collection.ts';

/** One backup's replica of a strong keyspace. */
interface Source {
  readonly backup: Backup;
  readonly state: StoredState;
}

/**
 * The keys and function libraries of strong keyspaces in several backups. Each keyspace is read entirely from the
 * backup with the highest applied index: merging snapshots of different ages key by key would resurrect deleted keys.
 */
export class StrongRecords {
  readonly #backups: readonly Backup[];
  readonly #reader: RecordReader;
  readonly #types: ValueTypes;
  /** Damaged entries encountered so far. */
  damaged = 0;

  constructor(backups: readonly Backup[]) {
    const actors = new Actors();
    this.#backups = backups;
    this.#reader = new RecordReader(actors);
    this.#types = new ValueTypes(actors);
  }

  async #latest(): Promise<ReadonlyMap<number, Source>> {
    const latest = new Map<number, Source>();
    for (const backup of this.#backups) {
      for (const [db, state] of await backup.strongStates()) {
        const other = latest.get(db)?.state;
        if (other === undefined || isLater(state, other)) latest.set(db, { backup, state });
      }
    }
    return latest;
  }

  /** The source code of each function library, with its database number. @throws BackupError */
  async *libraries(): AsyncGenerator<{ readonly db: number; readonly code: Buffer }> {
    for (const [db, { backup, state }] of await this.#latest())
      for await (const entries of backup.strongLibraries(db, state))
        for (const [, value] of entries) {
          const code = value && codeIn(value);
          if (code === undefined) this.damaged++;
          else yield { db, code };
        }
  }

  /** @throws BackupError */
  async *read(): AsyncGenerator<BackupKey> {
    for (const [db, source] of await this.#latest())
      for (const [position, { dbIndex }] of source.state.placements.entries())
        if (dbIndex !== INTERNAL_INDEX)
          for await (const entries of source.backup.strongEntries(db, position, source.state))
            for (const [key, value] of entries) {
              const found = this.#decode(source, db, position, key, value);
              if (found === undefined) this.damaged++;
              else yield found;
            }
  }

  #decode(
    { backup, state }: Source,
    firstDb: number,
    position: number,
    key: Uint8Array,
    value: Uint8Array | undefined,
  ): BackupKey | undefined {
    if (value === undefined) return undefined;
    try {
      const db = firstDb + state.placements[position]!.dbIndex;
      const { slot, key: name } = this.#reader.key(Buffer.from(key));
      const record = this.#reader.record(Buffer.from(value));
      const found = keyOfRecord({ db, slot, key: name }, inUnixTime(record, state), Date.now());
      const type = this.#types.typeOf(record.dot.actor);
      if (type === 'string' || found.state !== 'live') return found;
      const pageAt = (page: number) => backup.strongPage(firstDb, position, state, page);
      return { ...found, value: new StoredCollection(type, Buffer.from(record.value!), pageAt, state.time.offsetMs) };
    } catch (error) {
      if (error instanceof MalformedMessageError) return undefined;
      throw error;
    }
  }
}

/** The indexes of different generations cannot be compared: a new one discards what only the lost voters had. */
function isLater(a: StoredState, b: StoredState): boolean {
  return (compareGenerations(a.generation, b.generation) || a.applied - b.applied) > 0;
}

function codeIn(value: Uint8Array): Buffer | undefined {
  try {
    return readLibrary(readerOf(Buffer.from(value))).code;
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined;
    throw error;
  }
}

/** Converts an expiry from the log's clock to Unix time. */
function inUnixTime(record: StoredRecord, { time }: StoredState): StoredRecord {
  if (record.expiry === undefined || record.expiry.atMs === NEVER) return record;
  return { ...record, expiry: { ...record.expiry, atMs: record.expiry.atMs + time.offsetMs } };
}
