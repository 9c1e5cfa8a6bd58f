import { Actors } from '../../cluster/clocks/actors.ts';
import { RecordReader } from '../../engine-host/record-table.ts';
import { MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import type { SavedFeed } from '../../protocol/rdb/change-feeds.ts';
import type { SavedIndex } from '../../protocol/rdb/search-indexes.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { readLibrary } from '../../scripting/functions/libraries.ts';
import { savedIndexes } from '../../search/schema/catalog.ts';
import { NEVER, type StoredRecord } from '../../storage/records/record.ts';
import { FEEDS_KEY, savedFeeds } from '../../strong/machine/change-feeds/definitions.ts';
import { ROOT_SHARD } from '../../strong/machine/shards/shard-map.ts';
import { CATALOG_KEY } from '../../strong/machine/shards/shard-state.ts';
import type { StoredState } from '../../strong/member/persistence/replica-disk.ts';
import { INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import { unixMsOf } from '../../types/dataset/deadline-times.ts';
import { ValueTypes } from '../../types/dataset/value-types.ts';
import { type BackupKey, keyOfRecord } from './backup-key.ts';
import { StoredCollection } from './stored-collection.ts';
import { internalValue, type StrongSource, type StrongSources } from './strong-sources.ts';

/** The keys, function libraries and search indexes of strong keyspaces in several backups. */
export class StrongRecords {
  readonly #sources: StrongSources;
  readonly #reader: RecordReader;
  readonly #types: ValueTypes;
  /** Damaged entries encountered so far. */
  damaged = 0;

  constructor(sources: StrongSources) {
    const actors = new Actors();
    this.#sources = sources;
    this.#reader = new RecordReader(actors);
    this.#types = new ValueTypes(actors);
  }

  /** The source code of each function library, with its database number. @throws BackupError */
  async *libraries(): AsyncGenerator<{ readonly db: number; readonly code: Buffer }> {
    for (const [db, { sources }] of this.#sources) {
      const source = latestRoot(sources);
      for await (const entries of source?.backup.strongLibraries(source) ?? [])
        for (const [, value] of entries) {
          const code = value && codeIn(value);
          if (code === undefined) this.damaged++;
          else yield { db, code };
        }
    }
  }

  /** @throws BackupError */
  indexes(): Generator<SavedIndex> {
    return this.#definitions(CATALOG_KEY, savedIndexes);
  }

  /** @throws BackupError */
  feeds(): Generator<SavedFeed> {
    return this.#definitions(FEEDS_KEY, savedFeeds);
  }

  *#definitions<T>(key: Buffer, decode: (encoded: Uint8Array, firstDb: number) => readonly T[]): Generator<T> {
    for (const [db, { sources }] of this.#sources) {
      const source = latestRoot(sources);
      const encoded = source && internalValue(source.backup, source, key);
      if (encoded === 'damaged') this.damaged++;
      else if (encoded !== undefined) yield* decode(encoded, db);
    }
  }

  /** @throws BackupError */
  async *read(): AsyncGenerator<BackupKey> {
    for (const coverage of this.#sources.values())
      for (const source of coverage.sources)
        for (const [position, { dbIndex }] of source.state.placements.entries())
          if (dbIndex !== INTERNAL_INDEX) yield* this.#readDataset(source, position);
  }

  async *#readDataset(source: StrongSource, position: number): AsyncGenerator<BackupKey> {
    const coverage = this.#sources.get(source.db)!;
    for await (const entries of source.backup.strongEntries(source, position))
      for (const [key, value] of entries) {
        const found = this.#decode(source, position, key, value);
        if (found === undefined) this.damaged++;
        else if (coverage.sourceOf(slotOf(found.key)) === source) yield found;
      }
  }

  #decode(
    source: StrongSource,
    position: number,
    key: Uint8Array,
    value: Uint8Array | undefined,
  ): BackupKey | undefined {
    const { backup, state } = source;
    if (value === undefined) return undefined;
    try {
      const db = source.db + state.placements[position]!.dbIndex;
      const { slot, key: name } = this.#reader.key(Buffer.from(key));
      const record = this.#reader.record(Buffer.from(value));
      const found = keyOfRecord({ db, slot, key: name }, inUnixTime(record, state), Date.now());
      const type = this.#types.typeOf(record.dot.actor);
      if (type === 'string' || found.state !== 'live') return found;
      const pageAt = (page: number) => backup.strongPage(source, position, page);
      return { ...found, value: new StoredCollection(type, Buffer.from(record.value!), pageAt, state.time) };
    } catch (error) {
      if (error instanceof MalformedMessageError) return undefined;
      throw error;
    }
  }
}

/** Falls back on another shard, because all copy the libraries and the catalog of the root shard. */
function latestRoot(sources: readonly StrongSource[]): StrongSource | undefined {
  const roots = sources.filter(({ shard }) => shard === ROOT_SHARD);
  return roots.sort((a, b) => b.state.applied - a.state.applied)[0] ?? sources[0];
}

function codeIn(value: Uint8Array): Buffer | undefined {
  try {
    return readLibrary(readerOf(Buffer.from(value))).code;
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined;
    throw error;
  }
}

/** Converts a record's deadline to Unix time. */
function inUnixTime(record: StoredRecord, { time }: StoredState): StoredRecord {
  if (record.expiry === undefined || record.expiry.atMs === NEVER) return record;
  return { ...record, expiry: { ...record.expiry, atMs: unixMsOf(record.expiry.atMs, time) } };
}
