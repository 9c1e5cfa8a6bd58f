import type { ShardSet } from '../../../strong/keyspace/shards/shard-set.ts';
import type { StrongKeyspace } from '../../../strong/keyspace/strong-keyspace.ts';
import { FIRST_MAP, type ShardId, type ShardMap } from '../../../strong/machine/shards/shard-map.ts';
import type { Group } from '../../../strong/member/group.ts';
import type { SimProcess } from '../../world/sim-process.ts';
import type { VirtualWorld } from '../../world/virtual-world.ts';

/** A running node's member of a shard's Raft group. */
export interface ShardReplica {
  readonly process: SimProcess;
  readonly group: Group;
}

/** The shards of the world's only keyspace; undefined until the node has joined. */
export function shardsAt({ keyspaces: [db] }: VirtualWorld, { node }: SimProcess): ShardSet | undefined {
  return (node.cluster?.databases.get(db!) as StrongKeyspace | undefined)?.shards;
}

/** The newest map that a running node has. */
export function newestMap(world: VirtualWorld): ShardMap {
  const maps = world.machines.running().flatMap(process => shardsAt(world, process)?.map ?? []);
  return maps.reduce((a, b) => (a.version >= b.version ? a : b), FIRST_MAP);
}

export function replicasOf(world: VirtualWorld, id: ShardId): readonly ShardReplica[] {
  return world.machines.running().flatMap(process => {
    const group = shardsAt(world, process)?.get(id)?.group;
    return group?.raft === undefined ? [] : { process, group };
  });
}

/** The leader with the highest term. */
export function leaderOf(world: VirtualWorld, id: ShardId): ShardReplica | undefined {
  const leaders = replicasOf(world, id).filter(({ group }) => group.leads);
  return leaders.sort((a, b) => b.group.raft!.term - a.group.raft!.term)[0];
}
