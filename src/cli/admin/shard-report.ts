import { findUnplaced, type PlanCluster, type PlanShard, planVoters } from '../../strong/keyspace/shards/voter-plan.ts';
import type { Endpoint } from '../../tools/redis-client/endpoint.ts';
import { listAllShards, progressOf, type ShardList } from '../../tools/redis-client/shard-list.ts';
import { formatTable } from '../table.ts';

/** A member of the region that is to shrink. */
export interface ShardHost {
  readonly name: string;
  readonly zone: string;
  /** Its memory limit for the keyspace; 0 means unlimited. */
  readonly maxMemoryBytes: number;
}

/**
 * Plays the departures through with the planner that the cluster itself uses: one node at a time, the last name first, as
 * a StatefulSet shrinks.
 *
 * @returns the first shard for which no remaining node has the memory; undefined if all fit.
 */
export function findHomelessShard(
  { shards }: ShardList,
  hosts: readonly ShardHost[],
  remaining: readonly string[],
): ShardList['shards'][number] | undefined {
  const names = hosts.map(({ name }) => name).sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
  let plan: readonly (readonly string[])[] = shards.map(({ voters }) => voters.filter(name => names.includes(name)));
  let staying = hosts;
  const replicas = Math.max(...plan.map(({ length }) => length));
  for (const leaving of names.filter(name => !remaining.includes(name))) {
    staying = staying.filter(({ name }) => name !== leaving);
    const cluster: PlanCluster = {
      nodes: staying.map(host => ({ ...host, region: '', state: 'stable' })),
      quotas: new Map([['', Math.min(replicas, staying.length)]]),
      leaderRegion: undefined,
      mayOverfill: false,
    };
    const before = plan.map(
      (voters, i): PlanShard => ({
        planned: voters,
        actual: voters,
        bytes: shards[i]!.bytes,
        keepsLeader: false,
        isEmptying: false,
        canAdd: true,
      }),
    );
    plan = planVoters(before, cluster, 0);
    const unplaced = findUnplaced(before, cluster, plan);
    if (unplaced >= 0) return shards[unplaced];
  }
  return undefined;
}

export function formatShards(db: number, list: ShardList): string {
  const rows = list.shards.map(({ id, slots, voters }) => [`${db}/${id}`, String(slots), voters.join() || '-']);
  const progress = progressOf(list);
  const table = formatTable(['shard', 'slots', 'voters'], rows);
  const status = progress === undefined ? list.problem : `resharding to ${list.wanted}: ${progress}`;
  return status === '' ? `${table}\n` : `${table}\n${status}\n`;
}

/** A table for each keyspace that has several shards, after an empty line. */
export async function describeAllShards(address: Endpoint): Promise<string> {
  return Array.from(await listAllShards(address), ([db, list]) => `\n${formatShards(db, list)}`).join('');
}
