import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { countSlots, SLOT_COUNT, type SlotRange, slotOf } from '../../protocol/redis/slots.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import { tuningOf } from '../core/redis-tunables.ts';
import { truncatedText } from '../syntax/arguments.ts';
import { LOADING, notBootstrapped, quote } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { CLUSTER_DEFAULTS, type ClusterCommand, type ClusterContext } from './cluster-command.ts';
import { FAILOVER } from './cluster-failover.ts';
import { SETUP_SUBCOMMANDS } from './cluster-setup.ts';
import { isLive, type ServedRange, servedRanges, writeShards, writeSlots } from './cluster-slots.ts';
import { COUNTKEYSINSLOT, GETKEYSINSLOT } from './keys-in-slot.ts';
import { type ListedNode, myselfOf, replicationOffsets, type SlotMap, slotMapOf } from './slot-map.ts';

const INFO: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'info',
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
  const assigned = countSlots(ranges);
  const failed = countSlots(failedRanges(context));
  const suspects = ranges.filter(range => range.nodes[0]!.status === 'suspect');
  const suspected = Math.min(assigned - failed, countSlots(suspects));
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

const MYID: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'myid',
  summary: "Return this node's id in the CLUSTER commands",
  run: context => context.reply.bulkString(myselfOf(context).clusterNodeId),
};

const MYSHARDID: ClusterCommand = {
  ...MYID,
  name: 'myshardid',
  logVersion: SINCE.redis72,
  summary: "Return the id of this node's shard, which equals its master's id",
  run(context) {
    const myself = myselfOf(context);
    context.reply.bulkString((myself.master ?? myself).clusterNodeId);
  },
};

type Handler = ClusterCommand['run'];

/** A client would keep an empty map. After an error it asks another node. */
function withSlotMap(write: (context: Parameters<Handler>[0], map: SlotMap) => void): Handler {
  return context => {
    const { connection, reply, server } = context;
    if (server.membership.cluster === undefined)
      return reply.error(server.isLoading() ? LOADING : notBootstrapped(server.membership));
    server.clusterView.sawClusterClient(connection);
    write(context, slotMapOf(context));
  };
}

const SLOTS: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'slots',
  flags: ['loading', 'stale'],
  summary: 'List the slot ranges and the nodes that serve them',
  run: withSlotMap(({ reply, server }, { ranges }) => writeSlots(reply, ranges, server.clusterView)),
};

const SHARDS: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'shards',
  flags: ['loading', 'stale'],
  summary: 'List the slots and their nodes, grouped into shards',
  run: withSlotMap((context, { ranges }) =>
    writeShards(context.reply, ranges, context.server.clusterView, replicationOffsets(context)),
  ),
};

const NODES: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'nodes',
  summary: 'Describe the members and their slots, one on each line',
  run: withSlotMap((context, map) => {
    // This list always names the node itself, so a client would keep asking it for a map that no longer changes.
    if (context.server.membership.hasLeft) return context.reply.error('UNAVAILABLE this node has left the cluster');
    context.reply.verbatim('txt', `${nodeLines(context, map).join('\n')}\n`);
  }),
};

const REPLICAS: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'replicas',
  flags: ['admin', 'stale'],
  logVersion: SINCE.clusterView,
  usage: 'node-id',
  summary: "Describe a master's replicas, in the format of NODES",
  run: withSlotMap((context, { nodes, ranges }) => {
    const { args, reply } = context;
    const id = truncatedText(args[2]!);
    const master = nodes.find(({ clusterNodeId }) => clusterNodeId === id);
    if (master === undefined) return reply.errorBytes(`ERR Unknown node ${quote(args[2]!)}`);
    if (master.master !== undefined) return reply.error('ERR The specified node is not a master');
    writeData(reply, nodeLines(context, { nodes: master.replicas ?? [], ranges }));
  }),
};

const SLAVES: ClusterCommand = { ...REPLICAS, name: 'slaves', summary: 'The former name of REPLICAS' };

const KEYSLOT: ConnectionCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'keyslot',
  usage: 'key',
  summary: 'Compute which slot a key belongs to',
  run: ({ args, reply }) => reply.integer(slotOf(args[2]!)),
};

/** Makes a command fail as on a standalone Redis, unless `cluster-enabled` is set. */
function ifClusterEnabled(command: ClusterCommand): Command {
  const guarded: typeof command = {
    ...command,
    run(context) {
      if (context.server.clusterEnabled) command.run(context);
      else context.reply.error('ERR This instance has cluster support disabled');
    },
  };
  return guarded;
}

const CLUSTER: Command = container(
  { name: 'cluster', summary: 'Describe the ring to clients of Redis Cluster', group: 'cluster' },
  [
    MYID,
    MYSHARDID,
    INFO,
    SLOTS,
    SHARDS,
    NODES,
    REPLICAS,
    SLAVES,
    KEYSLOT,
    COUNTKEYSINSLOT,
    GETKEYSINSLOT,
    FAILOVER,
    ...SETUP_SUBCOMMANDS,
  ].map(ifClusterEnabled),
);

const ASKING = ifClusterEnabled({
  name: 'asking',
  scope: 'connection',
  flags: ['fast'],
  categories: ['connection'],
  summary: 'Reply OK: no node redirects with ASK',
  group: 'cluster',
  run: ({ reply }) => reply.ok(),
});

/** Unlike in Redis, these need no `cluster-enabled`: every node may have a replica. */
function readMode(name: 'readonly' | 'readwrite', summary: string): Command {
  return {
    name,
    scope: 'connection',
    flags: ['loading', 'stale', 'fast'],
    categories: ['connection'],
    summary,
    group: 'cluster',
    run({ connection, reply }) {
      connection.isReadOnly = name === 'readonly';
      reply.ok();
    },
  };
}

export const CLUSTER_COMMANDS: readonly Command[] = [
  CLUSTER,
  readMode('readonly', 'Allow stale reads of strong keyspaces from the local voter'),
  readMode('readwrite', 'Make reads of strong keyspaces linearizable again'),
  ASKING,
];

/**
 * The lines of `CLUSTER NODES` (cluster.c, `clusterGenNodeDescription`). In the default view each member is the master of
 * the slots of which it is the first live replica: the format cannot show the other replicas of a single slot.
 */
function nodeLines(context: ClusterContext, { nodes, ranges }: SlotMap): readonly string[] {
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
