import type { ServerNode, ServerSlotRange } from '../../commands/server-ports/cluster.ts';
import type { ServerShards } from '../../commands/server-ports/replication.ts';
import { countSlots } from '../../keyspaces/strong/shards/shard-map.ts';

type Shards = ServerShards['shards'];

/**
 * The voters of each slot of a sharded keyspace, the leader first. Cluster clients reject a map with gaps, so this node
 * stands in for voters that it does not know yet.
 */
export function shardRanges(
  shards: Shards,
  members: readonly ServerNode[],
  self: ServerNode,
): readonly ServerSlotRange[] {
  const ranges = shards.flatMap(({ slots, voters }) => {
    const nodes = voters.flatMap(voter => members.find(({ name }) => name === voter) ?? []);
    return slots.map(({ first, last }) => ({ first, last, nodes: nodes.length > 0 ? nodes : [self] }));
  });
  return ranges.sort((a, b) => a.first - b.first);
}

/** The node with the slots that it leads and votes on, instead of those that the ring gives it. */
export function withShardSlots(node: ServerNode, shards: Shards): ServerNode {
  return {
    ...node,
    primarySlots: countSlots(shards.flatMap(({ slots, voters }) => (voters[0] === node.name ? slots : []))),
    replicaSlots: countSlots(shards.flatMap(({ slots, voters }) => (voters.includes(node.name) ? slots : []))),
  };
}
