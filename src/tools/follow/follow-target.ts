import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import type { Endpoint } from '../redis-client/endpoint.ts';
import type { ListedKeyspace } from '../redis-client/keyspace-list.ts';
import type { Checkpoint } from './checkpoint.ts';
import { ClusterConnection, obstacleIn } from './cluster-connection.ts';

const MAY_EVICT =
  'the keyspace evicts at its memory limit: if evicted_keys in INFO rises, keys are missing or have lost elements';

export interface FollowTarget {
  readonly address: Endpoint;
  readonly keyspaces: ReadonlyMap<number, ListedKeyspace>;
  /** Maps source databases to the cluster's. */
  readonly databases: ReadonlyMap<number, number>;
}

export function logTo(shell: Shell): (text: string) => void {
  return text => shell.err(`coterie: ${text}\n`);
}

export function mayEvict({ keyspaces, databases }: FollowTarget): boolean {
  return [...databases.values()].some(db => keyspaces.get(db)!.evicts);
}

/** A connection to the database of the checkpoint. @throws Failure if the target cannot follow a source. */
export function connect({ address, keyspaces, databases }: FollowTarget, shell: Shell): ClusterConnection {
  const targets = [...databases.values()];
  const names = new Set(targets.map(db => keyspaces.get(db)!.isStrong && keyspaces.get(db)!.name));
  if (names.size > 1 || names.has(false) || new Set(targets).size < targets.length)
    throw new Failure(2, '--map: to follow a source, each database needs its own target, all in one strong keyspace');
  const home = Math.min(...targets);
  const obstacle = obstacleIn(keyspaces.get(home)!);
  if (obstacle !== undefined) throw new Failure(1, `${formatAddress(address)}: ${obstacle}`);
  return new ClusterConnection(address, home, logTo(shell));
}

/** @throws Failure if what the cluster holds rules the import out. */
export async function checkStart(
  cluster: ClusterConnection,
  target: FollowTarget,
  resumed: Checkpoint | undefined,
  replaces: boolean,
  shell: Shell,
): Promise<void> {
  if (resumed?.phase === 'finish')
    throw new Failure(1, 'the cut-over has begun: complete it with --finish, or start again with --replace');
  if (resumed !== undefined && String(resumed.databases) !== String([...target.databases]))
    throw new Failure(1, 'the cluster holds an import of other databases: repeat its --map, or use --replace');
  if (!replaces && resumed === undefined) await refuseData(cluster, target);
  if (mayEvict(target)) logTo(shell)(MAY_EVICT);
}

/** Keys that the source lacks would make its writes fail or have another effect. */
async function refuseData(cluster: ClusterConnection, target: FollowTarget): Promise<void> {
  for (const [db, keys] of await sizesOf(cluster, target))
    if (keys !== 0)
      throw new Failure(1, `database ${db} of the cluster has ${keys} keys: use --replace to delete them, or --map`);
}

/** The number of keys in each target database. */
export async function sizesOf(
  cluster: ClusterConnection,
  { databases }: FollowTarget,
): Promise<ReadonlyMap<number, number>> {
  const sizes = new Map<number, number>();
  for (const db of databases.values()) sizes.set(db, Number((await cluster.repeatIn(db, [['DBSIZE']]))[0]));
  return sizes;
}
