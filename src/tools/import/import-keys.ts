import { Failure } from '../../io/process/failure.ts';
import { isKnownVersion, knownVersions } from '../../protocol/rdb/file-items.ts';
import { Payload } from '../../protocol/rdb/payload.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import type { SavedIndex } from '../../protocol/rdb/search-indexes.ts';
import { KEY_METADATA, KEY_METADATA_SETS, skipKeyMetadata } from '../../protocol/rdb/unsupported-values.ts';
import { DEFAULT_DATABASES } from '../../protocol/redis/databases.ts';
import { RdbReader } from '../rdb/rdb-reader.ts';
import { type Connection, type Reply, type Request, throwOnError } from '../redis-client/resp-client.ts';
import { errorCodeOf, transientKindOf } from '../redis-client/transient-errors.ts';
import { readValue } from './imported-value.ts';
import type { Importer } from './importer.ts';
import { quoted } from './omissions.ts';

const TTL_OF_MISSING_KEY = -2;

/** The number of keys requested at once. It shrinks while values are large. */
const MAX_KEYS = 1_000;
const FIRST_KEYS = 10;
const WANTED_BYTES = 8 << 20;

/**
 * Imports the keys of a running Redis with `SCAN` and `DUMP`, for servers that refuse to send an RDB snapshot. Other
 * clients may write meanwhile: every key that exists throughout the scan is imported.
 *
 * @param login the commands that authenticate the connection.
 * @throws Failure
 */
export async function importKeys(
  source: Connection<Buffer>,
  login: readonly Request[],
  importer: Importer,
): Promise<void> {
  for (const args of login) await request(source, [args]);
  const indexes: SavedIndex[] = [];
  let selected = 0;
  for (const db of importer.databases.keys()) {
    const select = ['SELECT', String(db)];
    // Redis Cluster and some managed services have only database 0.
    const isOptional =
      db > 0 && importer.databases.size >= DEFAULT_DATABASES && !(await usedDatabases(source)).includes(db);
    if (isOptional && (await requestIfSupported(source, select)) === undefined) continue;
    if (db !== selected) await request(source, [select]);
    selected = db;
    let count = FIRST_KEYS;
    let cursor: Buffer | string = '0';
    do {
      const [[next, keys]] = (await request(source, [['SCAN', cursor, 'COUNT', String(MAX_KEYS)]])) as [
        [Buffer, Buffer[]],
      ];
      cursor = next;
      for (let at = 0; at < keys.length;) {
        const some = keys.slice(at, at + count);
        at += some.length;
        const bytes = await importBatch(source, db, some, importer);
        count = Math.max(1, Math.min(MAX_KEYS, Math.floor((some.length * WANTED_BYTES) / (bytes + 1)), 2 * count));
      }
    } while (cursor.toString() !== '0');
    indexes.push(...(await readIndexes(source, db, importer)));
  }
  await importLibraries(source, importer);
  for (const index of indexes) await importer.addIndex(index);
}

/** The source databases that have keys but are not imported. Empty if the source rejects `INFO`. */
export async function unmappedDatabases(source: Connection<Buffer>, importer: Importer): Promise<number[]> {
  return (await usedDatabases(source)).filter(db => !importer.databases.has(db));
}

async function usedDatabases(source: Connection<Buffer>): Promise<number[]> {
  const info = String((await requestIfSupported(source, ['INFO', 'keyspace'])) ?? '');
  return Array.from(info.matchAll(/^db(\d+):keys=[1-9]/gm), ([, db]) => Number(db));
}

/** Servers before Redis 7.0 have no functions. */
async function importLibraries(source: Connection<Buffer>, importer: Importer): Promise<void> {
  const libraries = await requestIfSupported(source, ['FUNCTION', 'LIST', 'WITHCODE']);
  if (!Array.isArray(libraries)) return;
  for (const fields of libraries as readonly Buffer[][]) {
    const at = fields.findIndex((field, i) => i % 2 === 0 && String(field) === 'library_code');
    await importer.addLibrary(fields[at + 1]!);
  }
}

/** The indexes of the selected database. Only Coterie's `FT.INFO` has a whole definition, so others are omitted. */
async function readIndexes(source: Connection<Buffer>, db: number, importer: Importer): Promise<readonly SavedIndex[]> {
  const [names] = await source.send([['FT._LIST']]).catch(failure);
  // Other errors mean that the server or the keyspace has no search.
  if (names instanceof Error && (errorCodeOf(names) === 'NOPERM' || transientKindOf(names) !== undefined))
    importer.omitIndex(`any search indexes (${names.message})`);
  const indexes: SavedIndex[] = [];
  for (const listed of Array.isArray(names) ? (names as readonly Buffer[]) : []) {
    const name = Buffer.from(listed);
    const info = ((await requestIfSupported(source, ['FT.INFO', name])) ?? []) as readonly Reply<Buffer>[];
    const [args, aliases] = ['create_arguments', 'aliases'].map(field => {
      const list = info.find((_, i) => i % 2 === 1 && String(info[i - 1]) === field) as readonly Buffer[] | undefined;
      return list?.map(each => each.toString('latin1'));
    });
    if (args && aliases) indexes.push({ db, name: name.toString('latin1'), args, aliases });
    else importer.omitIndex(`search index ${quoted(name)} (the source does not tell its definition)`);
  }
  return indexes;
}

/** @returns undefined if the server rejects the request. @throws Failure if it does not reply. */
async function requestIfSupported(source: Connection<Buffer>, request: Request): Promise<Reply<Buffer> | undefined> {
  const [reply] = await source.send([request]).catch(failure);
  return reply instanceof Error ? undefined : reply;
}

/** @returns the bytes of their values. */
async function importBatch(
  source: Connection<Buffer>,
  db: number,
  keys: readonly Buffer[],
  importer: Importer,
): Promise<number> {
  const commands = ['PTTL', 'DUMP'].flatMap(command => keys.map(key => [command, key]));
  const replies = await source.send([['TIME'], ...commands]).catch(failure);
  // Expiry times follow the source's clock, as in its RDB files, unless the user may not read it.
  const [seconds, microseconds] = Array.isArray(replies[0]) ? replies[0].map(Number) : [Date.now() / 1_000, 0];
  const nowMs = Math.round(seconds! * 1_000) + Math.floor(microseconds! / 1_000);
  const error = replies.slice(1).find(reply => reply instanceof Error);
  if (error !== undefined) failure(error);
  let bytes = 0;
  for (const [i, key] of keys.entries()) {
    const [ttlMs, dumped] = [replies[1 + i] as number, replies[1 + keys.length + i] as Buffer | null];
    // The key was deleted or has expired since the scan. If it was created again before its `DUMP`, its TTL is unknown.
    if (dumped === null || ttlMs === TTL_OF_MISSING_KEY) continue;
    bytes += dumped.length;
    const { value, version } = new Payload(dumped);
    const reader = new RdbReader([value]);
    const expiryAtMs = ttlMs < 0 ? undefined : nowMs + ttlMs;
    try {
      if (value[0] === KEY_METADATA) {
        await reader.read(input => input.u8());
        await reader.read(skipKeyMetadata);
        importer.omit(KEY_METADATA_SETS, key, false);
      }
      const encoding = await reader.read(input => input.u8());
      await importer.add({ db, key, expiryAtMs }, await readValue(reader, encoding, version));
    } catch (error) {
      if (!(error instanceof RdbFormatError)) throw error;
      const reason = isKnownVersion(version) ? error.message : `RDB version ${version} is unknown; ${knownVersions()}`;
      importer.omit(`values that cannot be read (${reason})`, key);
    }
  }
  return bytes;
}

/** @throws Failure if a request is rejected, or the server does not reply. */
async function request(source: Connection<Buffer>, requests: readonly Request[]): Promise<readonly Reply<Buffer>[]> {
  return source.send(requests).then(throwOnError).catch(failure);
}

function failure(error: Error): never {
  throw new Failure(1, `Redis replied: ${error.message}`);
}
