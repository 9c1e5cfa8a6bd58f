import { Command } from 'commander';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { defaultDatabaseMap, parseDatabaseMap } from '../../tools/database-map.ts';
import { finishImport, follow } from '../../tools/follow/follow.ts';
import { finishClusterImport, followCluster } from '../../tools/follow/follow-cluster.ts';
import { importPath, importRunning } from '../../tools/import/import-source.ts';
import { Importer } from '../../tools/import/importer.ts';
import { importCluster, isRedisCluster } from '../../tools/import/redis-cluster.ts';
import { RestoreTarget } from '../../tools/restore/restore-target.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';
import { addTlsOptions } from '../tls-options.ts';
import { isRedisUrl, parseRedisUrl, type RedisTlsOptions } from './redis-url.ts';

interface Options extends NodeOptions, RedisTlsOptions {
  readonly map?: string;
  readonly follow?: true;
  readonly replace?: true;
  readonly cluster?: true;
  readonly finish?: true;
  readonly force?: true;
}

/** `coterie import`: copies the keys of a Redis server or RDB file into a running cluster. */
export function importCommand(shell: Shell): Command {
  const command = new Command('import')
    .summary('import keys from Redis into a running cluster')
    .description(
      'Reads an RDB file, an append-only file, a running Redis server or a whole Redis Cluster, and writes its keys to a running cluster through one node. Existing keys are overwritten. Exits with 1 if not everything was imported.',
    )
    .argument(
      '[source]',
      'an RDB or .aof file, an appendonlydir, or redis://[[user:]password@]host[:port][/database]; rediss:// for TLS',
    )
    .option(
      '--map <from=to,…>',
      'map source databases to cluster databases (default: the database in the URL, or 0, to the first strong keyspace; with preset redis, all to the same numbers)',
    )
    .option('--cluster', 'import all masters of the Redis Cluster that the URL is a node of')
    .option('--follow', 'keep applying the writes of a running Redis, as its replica; Ctrl-C cuts over')
    .option('--replace', 'with --follow: first delete the keys and functions in the target databases')
    .option('--finish', 'end a paused --follow, and let its keys expire; takes a source only with --cluster')
    .option('--force', 'with --finish --cluster, if the source is gone: do not check that no slot has moved');
  addTlsOptions(addNodeOptions(command), '--source-', "the source's");
  return command.action((source: string | undefined, options: Options) => runImport(source, options, shell));
}

async function runImport(source: string | undefined, options: Options, shell: Shell): Promise<void> {
  checkMode(source, options);
  const address = nodeOf(options, shell.env);
  const redis = source !== undefined && isRedisUrl(source) ? parseRedisUrl(source, options, shell.env) : undefined;
  if (options.cluster && source !== undefined && redis === undefined)
    throw new Failure(2, '--cluster needs the redis:// URL of a node');
  const pairs = parseDatabaseMap(options.map);
  const target = await RestoreTarget.open(address);
  try {
    const importer = new Importer(
      target,
      new Map(pairs.length > 0 ? pairs : defaultDatabaseMap(redis?.db, target.keyspaces)),
    );
    refuseOtherKeyspaces(importer, target);
    if (options.follow || options.finish) {
      target.close();
      const databases = options.cluster ? onlyFirst(importer.databases) : importer.databases;
      const cluster = { address, keyspaces: target.keyspaces, databases };
      if (options.finish && options.cluster)
        return await finishClusterImport(options.force ? 'force' : redis, cluster, shell);
      if (options.finish) return await finishImport(cluster, shell);
      return await (options.cluster ? followCluster : follow)(redis!, cluster, options.replace === true, shell);
    }
    const importOnce = async (): Promise<void> => {
      if (redis === undefined) await importPath(source!, importer, shell);
      else if (options.cluster) await importCluster(redis, importer, shell);
      else {
        if (await isRedisCluster(redis))
          shell.err('coterie: this reads one node of a Redis Cluster; --cluster reads all\n');
        await importRunning(redis, importer, shell);
      }
      await importer.finish();
    };
    await target.deadlines.outlast(importOnce).catch((error: unknown) => {
      throw error instanceof Failure ? importer.failure(error.message) : error;
    });
    for (const line of target.report) shell.out(`${line}\n`);
    shell.out(`left out: ${importer.expired} expired, ${importer.empty} empty\n`);
    if (importer.omissions.length > 0) throw new Failure(1, ...importer.omissions);
  } finally {
    target.close();
  }
}

/** A Redis Cluster has only database 0. @throws Failure */
function onlyFirst(databases: ReadonlyMap<number, number>): ReadonlyMap<number, number> {
  const db = databases.get(0);
  if (db === undefined) throw new Failure(2, '--map: a Redis Cluster is followed in database 0; expected 0=<database>');
  return new Map([[0, db]]);
}

/** @throws Failure with status 2 */
function checkMode(source: string | undefined, options: Options): void {
  if (options.finish && ((source !== undefined && !options.cluster) || options.follow))
    throw new Failure(2, '--finish: expected neither a source nor --follow');
  if (options.force && !(options.finish && options.cluster && source === undefined))
    throw new Failure(2, '--force: expected --finish --cluster, and no source');
  if (!options.finish && source === undefined) throw new Failure(2, "missing required argument 'source'");
  if (options.follow && !isRedisUrl(source!))
    throw new Failure(2, '--follow: a file has no later writes; expected redis://host[:port] as the source');
  if (options.replace && !options.follow) throw new Failure(2, '--replace: has no effect alone; expected --follow too');
}

function refuseOtherKeyspaces({ databases }: Importer, { keyspaces }: RestoreTarget): void {
  const missing = [...databases.values()].filter(db => !keyspaces.has(db));
  if (missing.length === 0) return;
  throw new Failure(1, `the cluster has no keyspace ${missing.join(', ')}; it has ${[...keyspaces.keys()].join(', ')}`);
}
