import { SLOT_COUNT, slotOf } from '../../redis/slots.ts';
import { parseInteger } from '../core/arguments.ts';
import type { Command, ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import { NOT_AN_INTEGER } from '../core/errors.ts';
import type { ClusterPort, ServerNode } from '../server-ports/cluster.ts';
import type { KeyspacesPort } from '../server-ports/keyspaces.ts';
import { isLive, rangesInRegionOf, type ServedRange, servedRanges, writeShards, writeSlots } from './cluster-slots.ts';

/** Shared by most subcommands of CLUSTER. */
const CLUSTER_DEFAULTS = { scope: 'connection', flags: ['stale'], group: 'cluster' } as const;

const MYID: ConnectionCommand<ClusterPort> = {
  ...CLUSTER_DEFAULTS,
  name: 'myid',
  arity: 2,
  summary: "Return this node's id in the CLUSTER commands",
  run: ({ reply, server }) => reply.bulkString(server.membership.self.clusterNodeId),
};

/** `CLUSTER NODES` shows every node as a master, so each is a shard of its own. */
const MYSHARDID: ConnectionCommand<ClusterPort> = {
  ...MYID,
  name: 'myshardid',
  logVersion: 3,
  summary: "Return the id of this node's shard, which equals the node's id",
};

const INFO: ConnectionCommand<ClusterPort> = {
  ...CLUSTER_DEFAULTS,
  name: 'info',
  arity: 2,
  summary: "Summarize the cluster's health, size and epoch",
  run(context) {
    const lines = Object.entries(clusterInfo(context)).map(([field, value]) => `${field}:${value}\r\n`);
    context.reply.verbatim('txt', lines.join(''));
  },
};

/** The state is `ok` once the cluster is bootstrapped: a slot without a live replica does not affect the others. */
function clusterInfo(context: CommandContext<ClusterPort>): Readonly<Record<string, string | number>> {
  const { server, connection } = context;
  const ranges = servedRanges(server.membership.slotRanges(connection.db));
  const nodes = server.membership.nodes(connection.db);
  const slots = (counted: (range: ServedRange) => boolean) =>
    ranges.filter(counted).reduce((total, { first, last }) => total + last - first + 1, 0);
  const epoch = server.membership.cluster?.epoch ?? 0;
  return {
    cluster_state: server.membership.cluster === undefined ? 'fail' : 'ok',
    cluster_slots_assigned: slots(() => true),
    cluster_slots_ok: slots(({ nodes }) => nodes[0]!.status === 'alive'),
    cluster_slots_pfail: slots(({ nodes }) => nodes[0]!.status === 'suspect'),
    cluster_slots_fail: slots(({ nodes }) => !isLive(nodes[0]!)),
    cluster_known_nodes: nodes.length,
    cluster_size: new Set(ranges.map(({ nodes }) => nodes[0]!.clusterNodeId)).size,
    cluster_current_epoch: epoch,
    cluster_my_epoch: epoch,
    cluster_stats_messages_sent: 0,
    cluster_stats_messages_received: 0,
    total_cluster_links_buffer_limit_exceeded: 0,
  };
}

const SLOTS: ConnectionCommand<ClusterPort> = {
  ...CLUSTER_DEFAULTS,
  name: 'slots',
  flags: ['loading', 'stale'],
  arity: 2,
  summary: 'List the slot ranges and the nodes that serve them',
  run: context => writeSlots(context.reply, served(context)),
};

const SHARDS: ConnectionCommand<ClusterPort> = {
  ...CLUSTER_DEFAULTS,
  name: 'shards',
  flags: ['loading', 'stale'],
  arity: 2,
  summary: 'List the slots and their nodes, grouped into shards',
  run: context => writeShards(context.reply, served(context)),
};

const NODES: ConnectionCommand<ClusterPort> = {
  ...CLUSTER_DEFAULTS,
  name: 'nodes',
  arity: 2,
  summary: 'Describe the members and their slots, one on each line',
  run(context) {
    const { connection, reply, server } = context;
    const { region } = server.membership.self;
    const nodes = server.membership.nodes(connection.db).filter(node => node.region === region);
    reply.verbatim('txt', clusterNodesText(nodes, served(context), server.membership.cluster?.epoch ?? 0));
  },
};

function served({ connection, server }: CommandContext<ClusterPort>): ServedRange[] {
  const { membership } = server;
  return servedRanges(rangesInRegionOf(membership.self, membership.slotRanges(connection.db)));
}

const KEYSLOT: ConnectionCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'keyslot',
  usage: 'key',
  arity: 3,
  summary: 'Compute which slot a key belongs to',
  run: ({ args, reply }) => reply.integer(slotOf(args[2]!)),
};

const COUNTKEYSINSLOT: ConnectionCommand<KeyspacesPort> = {
  ...CLUSTER_DEFAULTS,
  name: 'countkeysinslot',
  usage: 'slot',
  arity: 3,
  summary: 'Count the keys that this node stores in a slot',
  run({ args, connection, reply, server }) {
    const slot = parseInteger(args[2]!);
    if (slot === undefined) reply.error(NOT_AN_INTEGER);
    else if (slot < 0 || slot >= SLOT_COUNT) reply.error('ERR Invalid slot');
    else reply.integer(server.keysInSlot(connection.db, slot));
  },
};

/** Makes a command fail as on a standalone Redis, unless `cluster-enabled` is set. */
function ifClusterEnabled(command: ConnectionCommand<ClusterPort & KeyspacesPort>): Command {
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
  [MYID, MYSHARDID, INFO, SLOTS, SHARDS, NODES, KEYSLOT, COUNTKEYSINSLOT].map(ifClusterEnabled),
);

const ASKING = ifClusterEnabled({
  name: 'asking',
  scope: 'connection',
  arity: 1,
  flags: ['fast'],
  categories: ['connection'],
  summary: 'Reply OK: every node serves every slot anyway',
  group: 'cluster',
  run: ({ reply }) => reply.ok(),
});

/** Unlike in Redis, these need no `cluster-enabled`: every node may have a replica. */
function readMode(name: 'readonly' | 'readwrite', summary: string): Command {
  return {
    name,
    scope: 'connection',
    arity: 1,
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
 * `CLUSTER NODES` in Redis's format (cluster.c, `clusterGenNodeDescription`): a line for each member, as the master of
 * the slots of which it is the first live replica. The format cannot show the other replicas of a single slot.
 */
function clusterNodesText(nodes: readonly ServerNode[], ranges: readonly ServedRange[], clusterEpoch: number): string {
  const slots = slotsByNode(ranges);
  const lines = nodes.map(node => {
    const { clusterNodeId, client, bus } = node;
    const address = `${client.host}:${client.port}@${bus.port}`;
    const link = node.linked || node.isSelf ? 'connected' : 'disconnected';
    const served = slots.get(clusterNodeId) ?? [];
    return `${[clusterNodeId, address, flagsOf(node), '-', 0, 0, clusterEpoch, link, ...served].join(' ')}\n`;
  });
  return lines.join('');
}

/** The slots that each node serves, by node id: `0-100`, or `7` for a single slot. */
function slotsByNode(ranges: readonly ServedRange[]): Map<string, string[]> {
  const slots = new Map<string, string[]>();
  for (let i = 0; i < ranges.length; i++) {
    const { first, nodes } = ranges[i]!;
    const id = nodes[0]!.clusterNodeId;
    while (ranges[i + 1]?.first === ranges[i]!.last + 1 && ranges[i + 1]!.nodes[0]!.clusterNodeId === id) i++;
    const { last } = ranges[i]!;
    const rangeTexts = slots.get(id);
    const rangeText = first === last ? `${first}` : `${first}-${last}`;
    if (rangeTexts === undefined) slots.set(id, [rangeText]);
    else rangeTexts.push(rangeText);
  }
  return slots;
}

/** `fail?` is Redis's flag for a suspected node. */
function flagsOf(node: ServerNode): string {
  const flags = node.isSelf ? ['myself', 'master'] : ['master'];
  if (node.status === 'suspect' || node.status === 'unknown') flags.push('fail?');
  if (node.status === 'dead' || node.status === 'left') flags.push('fail');
  if (node.client.host === '') flags.push('noaddr');
  return flags.join(',');
}
