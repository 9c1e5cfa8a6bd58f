import type { ClusterContext } from './cluster-command.ts';
import type { ServedRange } from './cluster-slots.ts';
import { type ListedNode, myselfOf, type SlotMap } from './slot-map.ts';

/**
 * The lines of `CLUSTER NODES` (cluster.c, `clusterGenNodeDescription`). In the default view each member is the master of
 * the slots of which it is the first live replica: the format cannot show the other replicas of a single slot.
 */
export function nodeLines(context: ClusterContext, { nodes, ranges }: SlotMap): readonly string[] {
  const { clusterView, membership } = context.server;
  const slots = slotsByNode(ranges);
  const myId = myselfOf(context).clusterNodeId;
  const epoch = membership.cluster?.epoch ?? 0;
  return nodes.map(node => {
    const { clusterNodeId: id, client, bus, master } = node;
    const hostname = clusterView.hostnameOf(node);
    const address = `${client.host}:${client.port}@${bus.port}${hostname === undefined ? '' : `,${hostname}`}`;
    const link = node.linked || node.isSelf ? 'connected' : 'disconnected';
    const role = [flagsOf(node, id === myId), master?.clusterNodeId ?? '-'];
    return [id, address, ...role, 0, 0, epoch, link, ...(slots.get(id) ?? [])].join(' ');
  });
}

/** The slots that each node serves, by node id: `0-100`, or `7` for a single slot. */
function slotsByNode(ranges: readonly ServedRange[]): Map<string, string[]> {
  const slots = new Map<string, string[]>();
  for (let i = 0; i < ranges.length; i++) {
    const { first, nodes } = ranges[i]!;
    const id = nodes[0]!.clusterNodeId;
    while (ranges[i + 1]?.first === ranges[i]!.last + 1 && ranges[i + 1]!.nodes[0]!.clusterNodeId === id) i++;
    const { last } = ranges[i]!;
    slots.getOrInsertComputed(id, () => []).push(first === last ? `${first}` : `${first}-${last}`);
  }
  return slots;
}

/** `fail?` is Redis's flag for a suspected node. */
function flagsOf(node: ListedNode, isMyself: boolean): string {
  const flags = [...(isMyself ? ['myself'] : []), node.master === undefined ? 'master' : 'slave'];
  if (node.status === 'suspect' || node.status === 'unknown') flags.push('fail?');
  if (node.status === 'dead' || node.status === 'left') flags.push('fail');
  if (node.client.host === '') flags.push('noaddr');
  return flags.join(',');
}
