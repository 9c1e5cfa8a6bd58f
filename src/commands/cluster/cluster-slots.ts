import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { ClusterView, ServerNode, ServerSlotRange } from '../ports/cluster.ts';
import { type ReplyFields, writeData } from '../syntax/reply-map.ts';

/**
 * The slot map for `CLUSTER SLOTS` and `CLUSTER SHARDS`. It is exact: for each slot it has the live replicas of the
 * preference list, the first of them as the "master". An even ring has thousands of ranges, so each node is encoded
 * only once.
 */

/** Consecutive slots and the nodes that serve them. */
export interface ServedRange {
  readonly first: number;
  readonly last: number;
  /** At least one. Clients should use the first. */
  readonly nodes: readonly ServerNode[];
}

/**
 * Keeps the live replicas of each range, or the first replica if none is alive. Merges adjacent ranges that become
 * equal.
 */
export function servedRanges(ranges: readonly ServerSlotRange[]): ServedRange[] {
  const served: { first: number; last: number; nodes: readonly ServerNode[] }[] = [];
  for (const { first, last, nodes } of ranges) {
    if (nodes.length === 0) continue;
    const live = nodes.filter(isLive);
    const requested = live.length > 0 ? live : nodes.slice(0, 1);
    const before = served.at(-1);
    if (before?.last === first - 1 && isSameList(before.nodes, requested)) before.last = last;
    else served.push({ first, last, nodes: requested });
  }
  return served;
}

/**
 * Leaves out other regions. A client refreshes its map from any node that it has heard of, and would move to that node's
 * region. A slot without a live replica in this region is assigned to this node, which forwards its commands.
 */
export function rangesInRegionOf(self: ServerNode, ranges: readonly ServerSlotRange[]): readonly ServerSlotRange[] {
  const isLocal = ({ region }: ServerNode): boolean => region === self.region;
  return ranges.map(range => {
    if (range.nodes.every(isLocal)) return range;
    const local = range.nodes.filter(isLocal);
    return { ...range, nodes: local.some(isLive) ? local : [self] };
  });
}

export function isLive({ status }: ServerNode): boolean {
  return status === 'alive' || status === 'suspect';
}

type Hosts = Pick<ClusterView, 'hostnameOf' | 'preferredHostOf'>;

/** Each range has its first and last slot, and each node's host, port, id and other names (cluster.c, 7.0). */
export function writeSlots(reply: ReplyWriter, ranges: readonly ServedRange[], hosts: Hosts): void {
  const writer = new ReplyWriter();
  writer.protocol = reply.protocol;
  const encoded = new Map<string, Buffer>();
  const bytesOf = (node: ServerNode): Buffer => {
    const { client, clusterNodeId } = node;
    if (!encoded.has(clusterNodeId)) {
      const host = hosts.preferredHostOf(node);
      const names = Object.entries({ ip: client.host, hostname: hosts.hostnameOf(node) });
      writeData(writer, [
        host,
        client.port,
        clusterNodeId,
        Object.fromEntries(names.filter(([, name]) => name !== host)),
      ]);
      encoded.set(clusterNodeId, Buffer.concat(writer.takeSegments()));
    }
    return encoded.get(clusterNodeId)!;
  };
  reply.array(ranges.length);
  for (const { first, last, nodes } of ranges) {
    reply.array(2 + nodes.length);
    reply.integer(first);
    reply.integer(last);
    for (const node of nodes) reply.raw(bytesOf(node));
  }
}

/** All slots with the same list of nodes form a shard, with the first node as the master. */
export function writeShards(
  reply: ReplyWriter,
  ranges: readonly ServedRange[],
  hosts: Hosts,
  offsetOf: (node: ServerNode) => number,
): void {
  const byNodes = Map.groupBy(ranges, ({ nodes }) => nodes.map(({ clusterNodeId }) => clusterNodeId).join());
  const shards = Array.from(byNodes.values(), shard => ({
    slots: shard.flatMap(({ first, last }) => [first, last]),
    nodes: shard[0]!.nodes.map((node, rank) => shardNode(node, rank, hosts, offsetOf(node))),
  }));
  writeData(reply, shards);
}

function shardNode(node: ServerNode, rank: number, hosts: Hosts, offset: number): ReplyFields {
  const { host, port } = node.client;
  const role = rank === 0 ? 'master' : 'replica';
  return {
    id: node.clusterNodeId,
    port,
    ip: host,
    endpoint: hosts.preferredHostOf(node) ?? '',
    hostname: hosts.hostnameOf(node),
    role,
    'replication-offset': offset,
    health: healthOf(node),
  };
}

function healthOf(node: ServerNode): string {
  if (!isLive(node)) return 'fail';
  return node.refilling ? 'loading' : 'online';
}

function isSameList(a: readonly ServerNode[], b: readonly ServerNode[]): boolean {
  return a.length === b.length && a.every((node, i) => node.clusterNodeId === b[i]!.clusterNodeId);
}
