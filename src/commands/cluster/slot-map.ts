import { sum } from '../../lib/sum.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import type { ClusterEndpoint, ServerNode } from '../ports/cluster.ts';
import type { ClusterContext } from './cluster-command.ts';
import { rangesInRegionOf, type ServedRange, servedRanges } from './cluster-slots.ts';

/** A node of the default view, where each is a master, or an endpoint. */
export type ListedNode = ServerNode & Partial<ClusterEndpoint>;

/** The cluster as the `CLUSTER` commands show it to one connection. */
export interface SlotMap {
  readonly nodes: readonly ListedNode[];
  readonly ranges: readonly ServedRange[];
}

export function myselfOf({ connection, server }: ClusterContext): ListedNode {
  return server.clusterView.endpointOf(connection) ?? server.membership.self;
}

export function slotMapOf({ connection, server: { clusterView, membership } }: ClusterContext): SlotMap {
  if (clusterView.endpointOf(connection) === undefined) {
    const { self } = membership;
    return {
      nodes: membership.nodes(connection.db).filter(({ region }) => region === self.region),
      ranges: servedRanges(rangesInRegionOf(self, membership.slotRanges(connection.db))),
    };
  }
  const nodes = clusterView.endpoints();
  const ranges = nodes
    .filter(({ master }) => master === undefined)
    .flatMap(master => master.slots.map(range => ({ ...range, nodes: [master, ...master.replicas] })));
  return { nodes, ranges: ranges.sort((a, b) => a.first - b.first) };
}

/**
 * An endpoint's replication offset is the number of log entries that its shards have applied. Lettuce reads from no
 * replica whose offset is 0.
 */
export function replicationOffsets({ connection, server }: ClusterContext): (node: ListedNode) => number {
  const first = keyspaceWith(server.keyspaces(), connection.db)?.db;
  const groups = server.groups().filter(({ db }) => db === first);
  const applied = new Map(groups.map(({ shard = 0, members }) => [shard, members.map(member => member.applied)]));
  return ({ shards = [] }) => sum(shards.map(id => Math.max(0, ...(applied.get(id) ?? []))));
}
