import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandRenames } from '../../commands/syntax/command-renames.ts';
import { Failure } from '../../io/process/failure.ts';
import type { RunningNode } from '../../io/startup/run-node.ts';
import { REPLICATED_BYTE_COPIES } from '../../lib/copy-factors.ts';
import { readAofCommand } from '../../protocol/rdb/aof.ts';
import { MissingBytesError, RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { tooFewDatabases } from '../../protocol/redis/databases.ts';
import { CommandReplay } from '../aof/command-replay.ts';
import { postponed, restoreExpiries, type Send, setsExpiry } from '../aof/postponed-expiry.ts';
import { restoreFieldExpiries, setsFieldExpiry } from '../aof/postponed-fields.ts';
import { LIST_FEEDS, streamsIn } from '../feed-transfer.ts';
import { FencedWriter } from '../fenced-writer.ts';
import { LocalConnection } from '../local-connection.ts';
import { RdbReader } from '../rdb/rdb-reader.ts';
import { ConnectionPool } from '../redis-client/connection-pool.ts';
import { type Connection, type Reply, type Request, throwOnError } from '../redis-client/resp-client.ts';
import { isInterruption } from '../redis-client/transient-errors.ts';
import { REPLAY, transaction } from '../restore/restore-step.ts';
import { RestoreTarget } from '../restore/restore-target.ts';
import { DamagedFile, readPrefix } from './damaged-file.ts';
import { type FileOrigin, importFile } from './import-file.ts';
import { Importer } from './importer.ts';
import { KeyLoader } from './key-loader.ts';

const CHUNK_BYTES = 512 << 10;
const POLL_MS = 20;
const REPORT_MS = 5_000;

export interface DataFiles {
  /** One RDB file, or the parts of an append-only file in order. */
  readonly paths: readonly string[];
  readonly isAppendOnly: boolean;
  /** Whether the last part may end in an incomplete command or transaction, as after a crash. */
  readonly allowsTruncation: boolean;
  /** Where the last part is damaged. It is loaded up to there. */
  readonly intactBytes?: number | undefined;
}

export interface LoadObserver {
  /** Called every few seconds, with text such as `12 of 80 MB`. */
  progress(text: string): void;
  warn(text: string): void;
  /** Describes a search index, or a change of one, that was left out. */
  omitIndex(what: string): void;
  readonly signal?: AbortSignal;
}

/**
 * Replaces all data of a node's cluster with the contents of Redis's files. All databases must be one strong
 * keyspace, which no client uses meanwhile. The commands of an append-only file need it to have one shard.
 *
 * @returns what could not be loaded, one line per reason.
 * @throws DamagedFile, another Failure, or the system error for an unreadable file.
 */
export async function loadFiles(
  files: DataFiles,
  node: RunningNode,
  observer: LoadObserver,
): Promise<readonly string[]> {
  // Even a single node bootstraps its cluster only after it has started.
  while (node.clusterId() === undefined) await sleep(POLL_MS, undefined, { signal: observer.signal });
  const sizes = await Promise.all(files.paths.map(async path => (await stat(path)).size));
  const megabytes = (bytes: readonly number[]) => Math.round(bytes.reduce((sum, each) => sum + each, 0) / 1e6);
  const readers: RdbReader[] = [];
  const report = () => observer.progress(`${megabytes(readers.map(({ offset }) => offset))} of ${megabytes(sizes)} MB`);
  const connect = () => LocalConnection.ofText(node, observer.signal);
  const target = await RestoreTarget.over(connect(), 'this node', new ConnectionPool('this node', connect));
  const keyspace = node.strongKeyspace(0)!;
  target.takesLongStrings = true;
  target.maxDocumentBytes = () =>
    Math.min(...keyspace.shards.all.map(({ group }) => group.memberLimits.least.totalBytes)) / REPLICATED_BYTE_COPIES;
  const connection = LocalConnection.ofBytes(node, observer.signal);
  const writer = new FencedWriter(requests => connection.send(requests));
  const timer = setInterval(report, REPORT_MS);
  try {
    // The replicas refuse a whole chunk of the loader for one damaged key.
    const isIntact = files.intactBytes === undefined;
    const loader = isIntact ? await KeyLoader.begin(keyspace, files.isAppendOnly, observer.signal) : undefined;
    // An interrupted load may have left data behind.
    await deleteAll(connection, target, (node.keyspaces()[0]!.shards ?? 1) > 1);
    const sameNumbers = new Map([...target.keyspaces.keys()].map(db => [db, db]));
    const importer = new Importer(target, sameNumbers, files.isAppendOnly ? postponed : undefined);
    const renamed = node.config().redisConf?.renames;
    const renames = renamed === undefined ? undefined : CommandRenames.parse(renamed);
    const replays = files.paths.map(path => new CommandReplay(path, writer, what => importer.omitIndex(what)));
    for (const [index, path] of files.paths.entries()) {
      const isLast = index === files.paths.length - 1;
      const isCut = isLast && !isIntact;
      const stream = readPrefix(path, CHUNK_BYTES, isCut ? files.intactBytes : undefined);
      const reader = new RdbReader(stream);
      reader.path = path;
      readers.push(reader);
      try {
        if (!files.isAppendOnly || (await hasPreamble(reader))) {
          const { redisMajor } = await importPart(path, reader, importer, loader);
          for (const each of replays) each.redisMajor = redisMajor;
        }
        await importer.finish();
        if (!files.isAppendOnly || (await replay(reader, replays[index]!, renames, sameNumbers.size))) continue;
        if (isCut || !isLast || !files.allowsTruncation) throw new RdbFormatError('it ends too early');
        observer.warn(`${path} ends in an incomplete command or transaction, which is ignored, as in Redis`);
      } catch (error) {
        if (!(error instanceof RdbFormatError)) throw error;
        if (!isCut) throw DamagedFile.unreadable(path, reader.offset, error.message);
        await importer.finish();
      } finally {
        stream.destroy();
      }
    }
    await loader?.end();
    if (importer.interruption !== undefined) throw importer.interruption;
    const hasFields = [importer, ...replays].some(({ hasFieldExpiries }) => hasFieldExpiries);
    if (files.isAppendOnly) await restoreAllExpiries(connection, target, hasFields);
    const { omittedDatabases, omittedIndexes } = importer;
    for (const what of omittedIndexes) observer.omitIndex(what);
    if (importer.hasIndexes && target.keyspace.evicts)
      observer.warn('the search indexes are built next, and evict keys if they do not fit into maxmemory');
    const omissions = importer.omittedData('imported');
    if (omissions.length === 0 || omittedDatabases.size === 0) return omissions;
    return [tooFewDatabases(Math.max(...omittedDatabases), sameNumbers.size)];
  } finally {
    clearInterval(timer);
    target.close();
    connection.close();
  }
}

/**
 * Every deletion of a key is fenced, so that one from an interrupted load cannot run late. With shards, no transaction
 * can do that for `FLUSHALL`.
 *
 * @param connection only reads.
 * @throws Failure
 */
async function deleteAll(connection: Connection<Buffer>, target: RestoreTarget, isSharded: boolean): Promise<void> {
  const read = async (...request: Request): Promise<Reply<Buffer>> => {
    const [reply] = await connection.send([request]);
    if (reply instanceof Error) throw new Failure(1, `this node replied ${reply.message}`).causedBy(reply);
    return reply!;
  };
  await deleteFeeds(connection, target);
  await target.select(0);
  if (!isSharded) {
    const requests = transaction(['FLUSHALL'], ['FUNCTION', 'FLUSH']);
    await target.add({ requests, completesKey: false, freesMemory: true });
    return target.finish();
  }
  if (((await read('FUNCTION', 'LIST')) as readonly unknown[]).length > 0) await target.request(['FUNCTION', 'FLUSH']);
  for (const db of target.keyspaces.keys()) {
    await read('SELECT', String(db));
    await target.select(db);
    for (const name of (await read('FT._LIST')) as readonly Buffer[])
      await target.request([REPLAY, 'FT.DROPINDEX', name]);
    let cursor = '0';
    do {
      const [next, keys] = (await read('SCAN', cursor, 'COUNT', '1000')) as [Buffer, readonly Buffer[]];
      for (const key of keys) await target.add({ requests: [['DEL', key]], completesKey: false });
      cursor = String(next);
    } while (cursor !== '0');
  }
  await read('SELECT', '0');
  await target.finish();
}

/** A flush keeps change feeds and their streams. @param connection only reads. @throws Failure */
async function deleteFeeds(connection: Connection<Buffer>, target: RestoreTarget): Promise<void> {
  for (const db of target.keyspaces.keys()) {
    const [, feeds] = await connection.send([['SELECT', String(db)], LIST_FEEDS, ['SELECT', '0']]);
    for (const stream of streamsIn(feeds!)) {
      await target.select(db);
      await target.request(['COTERIE', 'DELFEED', stream]);
    }
  }
}

/** @param connection only reads. @throws Failure */
async function restoreAllExpiries(
  connection: Connection<Buffer>,
  target: RestoreTarget,
  hasFields: boolean,
): Promise<void> {
  const send: Send = async requests => {
    if (!setsExpiry(requests[0]!) && !setsFieldExpiry(requests[0]!))
      return throwOnError(await connection.send(requests));
    for (const request of requests) await target.add({ requests: [request], completesKey: false });
    await target.finish();
    return [];
  };
  try {
    for (const db of target.keyspaces.keys()) {
      await send([['SELECT', String(db)]]);
      await target.select(db);
      await restoreExpiries(send);
      if (hasFields) await restoreFieldExpiries(send);
    }
  } catch (error) {
    throw new Failure(1, `cannot set the expiry times: ${(error as Error).message}`).causedBy(error);
  }
}

/** The loader leaves it to the replicas to find damage inside a value. @throws RdbFormatError, Failure */
async function importPart(
  path: string,
  reader: RdbReader,
  importer: Importer,
  loader: KeyLoader | undefined,
): Promise<FileOrigin> {
  try {
    return await importFile(reader, importer, undefined, loader);
  } catch (error) {
    if (loader === undefined || !(error instanceof Failure) || isInterruption(error)) throw error;
    throw new DamagedFile(path, reader.offset, (error as Failure).message).causedBy(error);
  }
}

async function hasPreamble(reader: RdbReader): Promise<boolean> {
  return /^(REDIS|VALKE)/.test((await reader.peek(5)).toString('latin1'));
}

/** Runs the commands in the rest of the file. @returns false if the file is truncated. */
async function replay(
  reader: RdbReader,
  commands: CommandReplay,
  renames: CommandRenames | undefined,
  databaseCount: number,
): Promise<boolean> {
  let isComplete = true;
  try {
    while ((await reader.peek(1)).length > 0) {
      const { offset } = reader;
      const args = await reader.read(readAofCommand);
      if (args === undefined) continue;
      // Redis logs a command under its new name, unless it has rewritten the command.
      const command = renames?.translate(args) ?? args;
      const db = command.length === 2 && /^select$/i.test(String(command[0])) ? Number(String(command[1])) : 0;
      if (db >= databaseCount) throw new Failure(1, tooFewDatabases(db, databaseCount));
      await commands.add(command, offset);
    }
  } catch (error) {
    if (!(error instanceof MissingBytesError)) throw error;
    isComplete = false;
  }
  await commands.flush();
  return isComplete && !commands.isInTransaction;
}
