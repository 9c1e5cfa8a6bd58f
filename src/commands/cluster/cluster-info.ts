import { sum } from '../../lib/sum.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { SLOT_COUNT, type SlotRange } from '../../protocol/redis/slots.ts';
import { tuningOf } from '../server/redis-tunables.ts';
import { CLUSTER_DEFAULTS, type ClusterCommand, type ClusterContext } from './cluster-command.ts';
import { isLive, servedRanges } from './cluster-slots.ts';
import { slotMapOf } from './slot-map.ts';

export const INFO: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'info',
  arity: 2,
  summary: "Summarize the cluster's health, size and epoch",
  run(context) {
    const lines = Object.entries(clusterInfo(context)).map(([field, value]) => `${field}:${value}\r\n`);
    context.reply.verbatim('txt', lines.join(''));
  },
};

function clusterInfo(context: ClusterContext): Readonly<Record<string, string | number>> {
  const { server, connection } = context;
  const { membership } = server;
  // In the default view, the counts include the regions that the map leaves out.
  const { nodes, ranges } = server.clusterView.endpointOf(connection)
    ? slotMapOf(context)
    : { nodes: membership.nodes(connection.db), ranges: servedRanges(membership.slotRanges(connection.db)) };
  const assigned = count(ranges);
  const failed = count(failedRanges(context));
  const suspected = Math.min(assigned - failed, count(ranges.filter(range => range.nodes[0]!.status === 'suspect')));
  const tolerated = tuningOf(server, 'cluster-require-full-coverage') === 'yes' ? 0 : SLOT_COUNT - 1;
  const epoch = membership.cluster?.epoch ?? 0;
  return {
    cluster_state: membership.cluster === undefined || membership.hasLeft || failed > tolerated ? 'fail' : 'ok',
    cluster_slots_assigned: assigned,
    cluster_slots_ok: assigned - failed - suspected,
    cluster_slots_pfail: suspected,
    cluster_slots_fail: failed,
    cluster_known_nodes: nodes.length,
    cluster_size: new Set(ranges.map(range => range.nodes[0]!.clusterNodeId)).size,
    cluster_current_epoch: epoch,
    cluster_my_epoch: epoch,
    cluster_stats_messages_sent: 0,
    cluster_stats_messages_received: 0,
    total_cluster_links_buffer_limit_exceeded: 0,
  };
}

/** The slots whose commands fail for lack of a quorum. */
function failedRanges({ server, connection: { db } }: ClusterContext): readonly SlotRange[] {
  const strong = server.shards(db);
  if (typeof strong !== 'string') return strong.shards.flatMap(({ isDown, slots }) => (isDown ? slots : []));
  const keyspace = keyspaceWith(server.keyspaces(), db);
  // Fallback replicas and local consistency levels may do with fewer replicas than R and W suggest.
  const isStrict = keyspace?.sloppy === false && server.remoteMembers().length === 0;
  const need = isStrict ? Math.max(keyspace.readNeed, keyspace.writeNeed) : 1;
  return server.membership.slotRanges(db).filter(({ nodes }) => nodes.length > 0 && nodes.filter(isLive).length < need);
}

function count(ranges: readonly SlotRange[]): number {
  return sum(ranges.map(({ first, last }) => last - first + 1));
}
