import { tmpdir } from 'node:os';
import { formatAddress } from '../../../config/address.ts';
import { sum } from '../../../lib/sum.ts';
import type { Endpoint } from '../../endpoint.ts';
import { Failure } from '../../failure.ts';
import type { ListedKeyspace } from '../../keyspace-list.ts';
import type { Shell } from '../../shell.ts';
import { onStopSignals } from '../../signals.ts';
import { restoreExpiries, type Send, setsExpiry } from '../aof/postponed-expiry.ts';
import { restoreFieldExpiries, setsFieldExpiry } from '../aof/postponed-fields.ts';
import { fenceDatabase } from '../fenced-writer.ts';
import type { RedisUrl } from '../redis-url.ts';
import { EXCEPT_EVICTED } from '../restore-target.ts';
import { batchesOf } from '../value-parts.ts';
import { Applier } from './applier.ts';
import type { Checkpoint } from './checkpoint.ts';
import { bytesOfRequest, CheckpointStore } from './checkpoint-store.ts';
import { ClusterConnection, obstacleIn } from './cluster-connection.ts';
import { reportStatus } from './follow-status.ts';
import { Follower } from './follower.ts';

const PAUSED = 'paused: run the same command to resume, or import --finish to end the import here';
const NO_EXPIRY = 'the imported keys do not expire until the import has ended';
const MAY_EVICT =
  'the keyspace evicts at its memory limit: if evicted_keys in INFO rises, keys are missing or have lost elements';
const REPORT_MS = 5_000;

export interface FollowTarget {
  readonly address: Endpoint;
  readonly password: string;
  readonly keyspaces: ReadonlyMap<number, ListedKeyspace>;
  /** Maps source databases to the cluster's. */
  readonly databases: ReadonlyMap<number, number>;
}

/** An import's connection to the cluster, and the checkpoint that it found there. */
interface OpenImport {
  readonly cluster: ClusterConnection;
  readonly checkpoints: CheckpointStore;
  readonly stored: Checkpoint | undefined;
}

/**
 * `coterie import --follow`: replicates a source until Ctrl-C, and then cuts over once the source is idle. Another
 * signal pauses the import, which is safe at any time.
 *
 * @param replaces whether to delete the data in the target databases, and any earlier import.
 * @throws Failure
 */
export async function follow(source: RedisUrl, target: FollowTarget, replaces: boolean, shell: Shell): Promise<void> {
  const log = (text: string): void => shell.err(`coterie: ${text}\n`);
  await withImport(target, log, async ({ cluster, checkpoints, stored }) => {
    const name = formatAddress(source.address);
    const databases = [...target.databases];
    const resumed = replaces ? undefined : stored;
    if (resumed?.phase === 'finish')
      throw new Failure(1, 'the cut-over has begun: complete it with --finish, or start again with --replace');
    if (resumed !== undefined && String(resumed.databases) !== String(databases))
      throw new Failure(1, 'the cluster holds an import of other databases: repeat its --map, or use --replace');
    if (!replaces && stored === undefined) await refuseData(cluster, target);
    if (mayEvict(target)) log(MAY_EVICT);
    const fresh = { format: 1, databases, phase: 'snapshot', hasExpiries: false } as const;
    const applier = new Applier(checkpoints, target.keyspaces, { ...(resumed ?? fresh), source: name });
    const follower = new Follower(applier, {
      source,
      hasData: replaces || stored !== undefined,
      isResumed: resumed !== undefined,
      otherSource: resumed?.source === name ? undefined : resumed?.source,
      spoolDirectory: shell.env['TMPDIR'] || tmpdir(),
      // The checkpoint is a key too.
      keysInCluster: async () => sum((await sizesOf(cluster, target)).values()) - 1,
      log,
    });
    let isCuttingOver = false;
    const paused = Promise.withResolvers<never>();
    const pause = (): void => paused.reject(new Failure(1, PAUSED));
    onStopSignals(signal => {
      if (signal !== 'SIGINT') return pause();
      isCuttingOver = true;
      log(`cutting over as soon as ${name} is idle; press Ctrl-C again to pause instead`);
      void follower.untilIdle().then(() => follower.stop());
    }, pause);
    const stopReports = reportStatus(
      follower,
      applier,
      () => isCuttingOver,
      line => shell.out(`${line}\n`),
    );
    try {
      await Promise.race([follower.run(), paused.promise]);
    } catch (error) {
      const { hasExpiries, hasFieldExpiries } = applier.checkpoint;
      const isPostponed = error instanceof Failure && (hasExpiries || hasFieldExpiries);
      throw isPostponed ? new Failure(error.status, ...error.lines, NO_EXPIRY) : error;
    } finally {
      stopReports();
      follower.stop();
    }
    await Promise.race([finish(applier, cluster, checkpoints, log), paused.promise]);
    shell.out(`safe to switch: the cluster has all writes of ${name}, ${extentOf(applier, target)}\n`);
  });
}

/** `coterie import --finish`: ends an import without its source. @throws Failure */
export async function finishImport(target: FollowTarget, shell: Shell): Promise<void> {
  const log = (text: string): void => shell.err(`coterie: ${text}\n`);
  await withImport(target, log, async ({ cluster, checkpoints, stored }) => {
    if (stored === undefined) throw new Failure(1, 'these databases hold no import: give the --map that it had');
    if (stored.position === undefined || stored.position.applied > 0)
      throw new Failure(1, `the import from ${stored.source} is incomplete: resume it with --follow`);
    const applier = new Applier(checkpoints, target.keyspaces, stored);
    await finish(applier, cluster, checkpoints, log);
    shell.out(`finished: the cluster has the writes of ${stored.source} ${extentOf(applier, target)}\n`);
  });
}

function mayEvict({ keyspaces, databases }: FollowTarget): boolean {
  return [...databases.values()].some(db => keyspaces.get(db)!.evicts);
}

/** Says which of the source's writes the cluster has. */
function extentOf({ checkpoint }: Applier, target: FollowTarget): string {
  const { position, omittedDatabases = [] } = checkpoint;
  return [
    `up to offset ${position!.offset}`,
    ...omittedDatabases.map(db => `except to database ${db} (see --map)`),
    ...(mayEvict(target) ? [EXCEPT_EVICTED] : []),
  ].join(', ');
}

async function withImport(
  { address, password, keyspaces, databases }: FollowTarget,
  log: (text: string) => void,
  action: (open: OpenImport) => Promise<void>,
): Promise<void> {
  const targets = [...databases.values()];
  const names = new Set(targets.map(db => keyspaces.get(db)!.isStrong && keyspaces.get(db)!.name));
  if (names.size > 1 || names.has(false) || new Set(targets).size < targets.length)
    throw new Failure(2, '--map: to follow a source, each database needs its own target, all in one strong keyspace');
  const home = Math.min(...targets);
  const obstacle = obstacleIn(keyspaces.get(home)!);
  if (obstacle !== undefined) throw new Failure(1, `${formatAddress(address)}: ${obstacle}`);
  const cluster = new ClusterConnection(address, password, home, log);
  try {
    const fenceDb = await fenceDatabase(requests => cluster.send(requests), keyspaces, home);
    const checkpoints = new CheckpointStore(cluster, home, fenceDb);
    const stored = await checkpoints.open();
    await cluster.discoverNodes();
    await action({ cluster, checkpoints, stored });
  } finally {
    cluster.close();
  }
}

/** Keys that the source lacks would make its writes fail or have another effect. */
async function refuseData(cluster: ClusterConnection, target: FollowTarget): Promise<void> {
  for (const [db, keys] of await sizesOf(cluster, target))
    if (keys !== 0)
      throw new Failure(1, `database ${db} of the cluster has ${keys} keys: use --replace to delete them, or --map`);
}

/** The number of keys in each target database. */
async function sizesOf(cluster: ClusterConnection, { databases }: FollowTarget): Promise<ReadonlyMap<number, number>> {
  const sizes = new Map<number, number>();
  for (const db of databases.values()) sizes.set(db, Number((await cluster.repeatIn(db, [['DBSIZE']]))[0]));
  return sizes;
}

/** Restores the postponed expiry times, and deletes the checkpoint. */
async function finish(
  applier: Applier,
  cluster: ClusterConnection,
  checkpoints: CheckpointStore,
  log: (text: string) => void,
): Promise<void> {
  // Once keys expire, the stream cannot be resumed.
  await applier.commit([], { phase: 'finish' });
  const { databases, hasExpiries, hasFieldExpiries } = applier.checkpoint;
  let keys = 0;
  const timer = setInterval(() => log(`restoring expiry times: ${keys} keys`), REPORT_MS).unref();
  for (const [, db] of hasExpiries ? databases : [])
    await restoreExpiries(fencedSend(cluster, checkpoints, db), count => (keys += count));
  for (const [, db] of hasFieldExpiries ? databases : [])
    await restoreFieldExpiries(fencedSend(cluster, checkpoints, db));
  clearInterval(timer);
  await checkpoints.commit([], undefined);
}

/** An old expiry time that ran after the cut-over would delete what a client has written since. */
function fencedSend(cluster: ClusterConnection, checkpoints: CheckpointStore, db: number): Send {
  return async requests => {
    if (!setsExpiry(requests[0]!) && !setsFieldExpiry(requests[0]!)) return cluster.repeatIn(db, requests);
    for (const batch of batchesOf(requests, bytesOfRequest))
      await checkpoints.repeat([['SELECT', String(db)], ...batch]);
    return [];
  };
}
