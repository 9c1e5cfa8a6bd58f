import { open, rm } from 'node:fs/promises';
import { NO_REPLICA } from '../commands/ports/saves.ts';
import { renameDurably } from '../io/disk/durable-files.ts';
import { Failure } from '../io/process/failure.ts';
import type { Shell } from '../io/process/shell.ts';
import { formatAddress } from '../lib/ports/outbox.ts';
import { EXPIRING_HASH_VERSION } from '../protocol/rdb/expiring-hashes.ts';
import { readHeader } from '../protocol/rdb/file-items.ts';
import { WARNINGS_TAIL_BYTES, warningsIn } from '../protocol/rdb/file-warnings.ts';
import { RdbFormatError } from '../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../protocol/rdb/rdb-input.ts';
import { CHECKPOINT_KEY } from '../protocol/redis/key-limits.ts';
import { defaultDatabaseMap } from './database-map.ts';
import { parseCheckpoint } from './follow/checkpoint.ts';
import { importFile } from './import/import-file.ts';
import { Importer } from './import/importer.ts';
import { megabytes, reporting } from './progress.ts';
import { RdbReader } from './rdb/rdb-reader.ts';
import { RefusedError, type ReplicaStream, requestRdb } from './rdb/replica-stream.ts';
import { authRequests, connectTo, type Endpoint, STANDALONE } from './redis-client/endpoint.ts';
import type { ListedKeyspace } from './redis-client/keyspace-list.ts';
import { noResponse, otherNodes } from './redis-client/node-list.ts';
import { type RedisUrl, type Request, RespConnection, sendRequests, throwOnError } from './redis-client/resp-client.ts';
import { transientKindOf } from './redis-client/transient-errors.ts';
import { RestoreTarget } from './restore/restore-target.ts';

const HEADER_BYTES = 9;

/** The chunks of an RDB file. @throws Failure */
type Download = () => AsyncGenerator<Buffer>;

export interface ExportOptions {
  /** The path of an RDB file, or a running Redis. */
  readonly target: string | RedisUrl;
  /** The number of each database in the cluster and in the target. Empty for the default. */
  readonly pairs: readonly (readonly [number, number])[];
  readonly fieldExpiry: boolean;
}

/** Copies the keys and functions of a running cluster. @throws Failure */
export async function exportCluster(address: Endpoint, options: ExportOptions, shell: Shell): Promise<void> {
  let { target, pairs } = options;
  const node = await RestoreTarget.open(address);
  node.close();
  if (pairs.length === 0 && typeof target !== 'string' && target.db !== undefined)
    pairs = defaultDatabaseMap(target.db, node.keyspaces).map(([inRedis, inCluster]) => [inCluster, inRedis]);
  if (pairs.length === 0) pairs = Array.from(node.keyspaces.keys(), db => [db, db]);
  const [sources, destinations] = [pairs.map(([from]) => from), pairs.map(([, to]) => to)];
  await refuseUnfinishedImport(address, node.keyspaces, sources);
  // Only a node accepts this option. That matters behind NAT, where an announced address may be another server's.
  const replconf = [['REPLCONF', 'rdb-databases', pairs.map(pair => pair.join('=')).join(',')]];
  if (!options.fieldExpiry) replconf.push(['REPLCONF', 'rdb-field-expiry', '0']);
  const download: Download = () => downloadRdb(address, replconf);
  if (typeof target === 'string') await exportFile(target, download, shell);
  else await exportRunning(target, download, destinations, shell);
}

/** Fetches the file from the node, or from another one if that has no replica. @throws Failure */
async function* downloadRdb(given: Endpoint, replconf: readonly Request[]): AsyncGenerator<Buffer> {
  const nodes = [given];
  /** Why each node so far has sent no file. */
  const reasons: string[] = [];
  for (const [i, node] of nodes.entries()) {
    const socket = connectTo(node);
    let file: ReplicaStream | undefined;
    try {
      const reply = await requestRdb(socket, [...authRequests(node), ...replconf]);
      if (!('refusal' in reply)) {
        file = reply;
        return yield* file.chunks;
      }
      if (i === 0 && reply.refusal.startsWith(NO_REPLICA)) nodes.push(...(await otherNodes(given)));
      throw new RefusedError(reply.refusal);
    } catch (error) {
      if (!(error instanceof RefusedError || (error instanceof Error && 'code' in error))) throw error;
      const reason = `${formatAddress(node)}: ${error.message}`;
      if (file !== undefined) throw new Failure(1, `${reason}; the node's log has the reason`);
      reasons.push(reason);
    } finally {
      socket.destroy();
    }
  }
  throw new Failure(1, ...reasons);
}

function hasFieldExpiry(header: Buffer): boolean {
  return readHeader(new RdbInput(header)) >= EXPIRING_HASH_VERSION;
}

/** The file appears under its name only once it is complete and durable. */
async function exportFile(path: string, download: Download, shell: Shell): Promise<void> {
  const temporary = `${path}.${process.pid}.tmp`;
  let bytes = 0;
  let header: Buffer = Buffer.alloc(0);
  let warnings: readonly string[];
  try {
    const file = await open(temporary, 'wx+', 0o600);
    try {
      await reporting(
        shell,
        () => `${megabytes(bytes)} MB`,
        async () => {
          for await (const chunk of download()) {
            await file.writeFile(chunk);
            if (bytes < HEADER_BYTES) header = Buffer.concat([header, chunk]);
            bytes += chunk.length;
          }
        },
      );
      await file.sync();
      const tail = Buffer.alloc(Math.min(bytes, WARNINGS_TAIL_BYTES));
      await file.read(tail, 0, tail.length, bytes - tail.length);
      warnings = warningsIn(tail);
    } finally {
      await file.close();
    }
    await renameDurably(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    throw error instanceof Error && 'code' in error ? new Failure(1, `cannot write ${path}: ${error.message}`) : error;
  }
  shell.out(`${path}: ${bytes} bytes\n`);
  for (const warning of warnings) shell.err(`coterie: ${warning}\n`);
  if (hasFieldExpiry(header))
    shell.err('coterie: hash fields expire, so this file needs Redis 7.4 or later; see --no-field-expiry\n');
}

/** @param databases their numbers in the file, and so in Redis. */
async function exportRunning(
  redis: RedisUrl,
  download: Download,
  databases: readonly number[],
  shell: Shell,
): Promise<void> {
  const name = formatAddress(redis.address);
  const connection = new RespConnection(redis.address);
  const chunks = download();
  try {
    const { info, supportsFieldExpiry } = await logIn(connection, redis);
    for (const db of databases.filter(each => info.includes(`\ndb${each}:`)))
      shell.err(`coterie: database ${db} of ${name} has keys already; those that the cluster lacks will stay\n`);
    // Every database of Redis has all types and atomic transactions, as those of a strong keyspace do.
    const keyspaces = new Map(databases.map(db => [db, { name, isStrong: true }]));
    const target = RestoreTarget.on(connection, name, keyspaces);
    const importer = new Importer(target, new Map(databases.map(db => [db, db])));
    const evictedBefore = await evictedKeysOf(connection);
    const reader = new RdbReader(chunks);
    if (hasFieldExpiry(await reader.peek(HEADER_BYTES)) && !supportsFieldExpiry)
      throw new Failure(
        1,
        `hash fields expire, which ${name} does not support: use Redis 7.4, Valkey 9 or --no-field-expiry`,
      );
    await reporting(
      shell,
      () => `${importer.seen} keys`,
      async () => {
        await importFile(reader, importer);
        await importer.finish();
      },
    );
    for (const [db, keys] of target.restored) if (keys > 0) shell.out(`database ${db}: ${keys} keys\n`);
    shell.out(`left out: ${importer.expired} expired\n`);
    const losses = [...importer.omissionsOf('exported')];
    const evicted = (await evictedKeysOf(connection)) - evictedBefore;
    if (evicted > 0) losses.push(`${name} has evicted ${evicted} keys meanwhile: raise its maxmemory`);
    if (losses.length > 0) throw new Failure(1, ...losses);
  } catch (error) {
    throw error instanceof RdbFormatError
      ? new Failure(1, `the node's RDB file cannot be read: ${error.message}`)
      : error;
  } finally {
    await chunks.return(undefined);
    connection.close();
  }
}

/** A Redis that evicts acknowledges every write, whether or not the keys fit. @returns NaN if it does not tell. */
async function evictedKeysOf(connection: RespConnection): Promise<number> {
  const [info] = await connection.send([['INFO', 'stats']]).catch(() => []);
  return Number(/^evicted_keys:(\d+)/m.exec(String(info))?.[1]);
}

/** @returns among others the reply to `INFO keyspace`, which may be an error. @throws Failure */
async function logIn(
  connection: RespConnection,
  { address, login }: RedisUrl,
): Promise<{ readonly info: string; readonly supportsFieldExpiry: boolean }> {
  try {
    throwOnError(await connection.send([...login, ['PING']]));
    // Without arguments, a command that exists is rejected for those.
    const [info, probe] = await connection.send([['INFO', 'keyspace'], ['HPEXPIREAT']]);
    return { info: String(info), supportsFieldExpiry: !String(probe).includes('unknown command') };
  } catch (error) {
    throw new Failure(1, `${formatAddress(address)}: ${(error as Error).message}`);
  }
}

/**
 * Until an import has ended, its databases may be incomplete, and their expiry times are postponed by centuries.
 *
 * @throws Failure if one of `databases` belongs to such an import, as far as the user may read checkpoints, or
 * if its keyspace is unavailable.
 */
export async function refuseUnfinishedImport(
  address: Endpoint,
  keyspaces: ReadonlyMap<number, ListedKeyspace>,
  databases: readonly number[],
): Promise<void> {
  const login = [...authRequests(address), STANDALONE];
  const names = new Set(databases.map(db => keyspaces.get(db)?.name));
  const strong = [...keyspaces].flatMap(([db, { name, isStrong }]) => (isStrong && names.has(name) ? db : []));
  const reads = strong.flatMap(db => [
    ['SELECT', String(db)],
    ['GET', CHECKPOINT_KEY],
  ]);
  if (reads.length === 0) return;
  const replies = await sendRequests(address, [...login, ...reads]).catch(error => noResponse(address, error));
  const unavailable = replies.slice(login.length).find(reply => transientKindOf(reply) === 'unavailable');
  if (unavailable instanceof Error) throw new Failure(1, `${formatAddress(address)}: ${unavailable.message}`);
  for (const text of replies.slice(login.length).filter((_, i) => i % 2 === 1)) {
    const checkpoint = typeof text === 'string' ? parseCheckpoint(text) : undefined;
    const [, db] = checkpoint?.databases.find(([, to]) => databases.includes(to)) ?? [];
    if (db !== undefined)
      throw new Failure(
        1,
        `the import from ${checkpoint!.source} into database ${db} has not ended, so its keys would never expire: cut over first, or use import --finish`,
      );
  }
}
