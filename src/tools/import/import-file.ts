import {
  CHECKSUM_BYTES,
  FIRST_WITH_CHECKSUM,
  isKnownVersion,
  knownVersions,
  readHeader,
  readItem,
} from '../../protocol/rdb/file-items.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import type { SavedIndex } from '../../protocol/rdb/search-indexes.ts';
import { KEY_METADATA_SETS } from '../../protocol/rdb/unsupported-values.ts';
import type { RdbReader } from '../rdb/rdb-reader.ts';
import { readValue } from './imported-value.ts';
import type { Importer } from './importer.ts';
import type { KeyLoader } from './key-loader.ts';
import { readModuleRecord } from './module-records.ts';

/** Receives the content of a file. */
export type FileConsumer = Pick<
  Importer,
  'add' | 'addLibrary' | 'addIndex' | 'addFeed' | 'defineFeeds' | 'omit' | 'omitIndex' | 'mapFieldExpiry'
>;

/** What a file says about the commands that follow it. */
export interface FileOrigin {
  /** The database in which the source's replication stream continues. */
  readonly streamDb: number;
  /** The source's major version of Redis; 0 if the file has none. */
  readonly redisMajor: number;
}

/**
 * Imports an RDB file.
 *
 * @param onAofBase called before the first key if the file is marked as the base of an append-only file.
 * @param loader takes the keys that it can, instead of the importer.
 * @throws RdbFormatError if it is corrupt.
 * @throws Failure
 */
export async function importFile(
  reader: RdbReader,
  importer: FileConsumer,
  onAofBase?: () => Promise<void>,
  loader?: KeyLoader,
): Promise<FileOrigin> {
  const version = await reader.read(readHeader);
  const indexes: SavedIndex[] = [];
  const addDefinitions = async (): Promise<void> => {
    for (const index of indexes) await importer.addIndex(index);
    await importer.defineFeeds();
  };
  try {
    const origin = await importItems(reader, version, importer, indexes, onAofBase, loader);
    await addDefinitions();
    return origin;
  } catch (error) {
    if (!(error instanceof RdbFormatError)) throw error;
    // The keys before the damage stay, except with a loader.
    if (loader === undefined) await addDefinitions();
    // Most of a later version is readable, so it is rejected only now.
    if (isKnownVersion(version)) throw error;
    throw new RdbFormatError(`its RDB version ${version} is unknown (${error.message}); ${knownVersions()}`);
  }
}

/** @param indexes receives the definitions, which are for after the keys. */
async function importItems(
  reader: RdbReader,
  version: number,
  importer: FileConsumer,
  indexes: SavedIndex[],
  onAofBase: (() => Promise<void>) | undefined,
  loader: KeyLoader | undefined,
): Promise<FileOrigin> {
  let db = 0;
  let streamDb = 0;
  let redisMajor = 0;
  const templates = new Map<number, readonly Buffer[]>();
  for (;;) {
    if (loader !== undefined) await loader.copyKeys(reader, db, version);
    const item = await reader.read(input => readItem(input, version));
    if (item.kind === 'end') break;
    if (item.kind === 'database') db = item.db;
    else if (item.kind === 'stream-database') streamDb = item.db;
    else if (item.kind === 'redis-version') redisMajor = item.major;
    else if (item.kind === 'aof-base') await onAofBase?.();
    else if (item.kind === 'library') await importer.addLibrary(item.source);
    else if (item.kind === 'index') indexes.push(item.index);
    else if (item.kind === 'feed') await importer.addFeed(item.feed);
    else if (item.kind === 'hash-template') templates.set(item.id, item.names);
    else if (item.kind === 'key') {
      if (item.hasMetadata) importer.omit(KEY_METADATA_SETS, item.key, false);
      const value = await readValue(reader, item.encoding, version, importer.mapFieldExpiry, templates);
      if (item.key.length === 0) await refuseZeros(reader, value);
      await importer.add({ ...item, db }, value);
    } else for (const index of await readModuleRecord(reader, item.id, importer)) indexes.push(index);
  }
  if (version >= FIRST_WITH_CHECKSUM) await compareChecksum(reader);
  await loader?.flush();
  return { streamDb, redisMajor };
}

/** Three zeros are the empty key with the empty value. A file has that only once, so more of them are a hole. */
async function refuseZeros(reader: RdbReader, value: unknown): Promise<void> {
  if (!(value instanceof Uint8Array) || value.length > 0) return;
  if ((await reader.peek(3)).equals(Buffer.alloc(3))) throw new RdbFormatError('it has zeros in place of keys');
}

async function compareChecksum(reader: RdbReader): Promise<void> {
  const { checksum } = reader;
  const stored = await reader.read(input => input.raw(CHECKSUM_BYTES));
  // All zeros means that checksums were disabled (`rdbchecksum no`).
  if (stored.some(byte => byte !== 0) && !stored.equals(checksum)) throw new RdbFormatError('the checksum is wrong');
}
