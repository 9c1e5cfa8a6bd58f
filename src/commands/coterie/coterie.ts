import { formatAddress } from '../../lib/ports/outbox.ts';
import { regionOf } from '../../lib/region.ts';
import type { RemoteMember } from '../../lib/remote-regions.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { type Command, type ConnectionCommand, SECOND_ARGUMENT } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import { replyOutcome } from '../core/replies.ts';
import type { ClusterPort, ServerMoves, ServerNode } from '../ports/cluster.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { ReplicationPort, ReplicaVersion } from '../ports/replication.ts';
import { type KillPorts, killScripts } from '../scripting/kill.ts';
import { isKeyword, parseName } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { type ReplyFields, writeData } from '../syntax/reply-map.ts';
import { BACKUP } from './backup.ts';
import { CONFLICTS } from './conflicts.ts';
import { CONSISTENCY, SESSION } from './consistency.ts';
import { COTERIE_ADMIN_DEFAULTS, COTERIE_DEFAULTS } from './coterie-command.ts';
import { DEADLINE } from './deadline.ts';
import { DEL_IF_FAILED } from './del-if-failed.ts';
import { LINK } from './fault-injection.ts';
import { FEED_COMMANDS } from './feeds.ts';
import { COTERIE_HELP } from './help.ts';
import { NODE } from './node.ts';
import { QUARANTINE } from './quarantine.ts';
import { REGION } from './region.ts';
import { RESHARD, SHARDS } from './shards.ts';
import { CONVERGED, SYNC } from './sync.ts';

const STANDALONE: ConnectionCommand = {
  ...COTERIE_DEFAULTS,
  name: 'standalone',
  logVersion: SINCE.clusterView,
  summary: 'Show this connection the whole keyspace, and never redirect it',
  complexity: 'O(1)',
  run({ connection, reply }) {
    connection.isStandalone = true;
    reply.ok();
  },
};

/** Takes the place of Redis's `SHUTDOWN NOSAVE`, which does not help here: a restart runs the script again. */
const KILL_SCRIPT: ConnectionCommand<KillPorts> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'killscript',
  logVersion: SINCE.grants,
  summary: 'Stop a long script or function even if it has written, and keep its writes so far',
  complexity: 'O(N) where N is the number of shards',
  run: context => killScripts(context, 'any'),
};

const yesOrNo = (value: boolean) => (value ? 'yes' : 'no');

const NODES: ConnectionCommand<ClusterPort> = {
  ...COTERIE_DEFAULTS,
  name: 'nodes',
  summary: 'List the members of the cluster as this node sees them',
  complexity: 'O(N) where N is the number of members',
  run: ({ connection, reply, server }) => {
    const nodes = server.membership.nodes(connection.db);
    const hasRegions = nodes.some(({ region }) => region !== undefined);
    const remote = new Map(server.remoteMembers().map(member => [member.name, member]));
    writeData(
      reply,
      nodes.map(node => ({
        ...describeNode(node, server.movesOf(node.name)),
        ...(hasRegions && { region: regionOf(node) }),
        ...describeRemote(remote.get(node.name)),
        placement: node.isSelf ? server.placementFault() : undefined,
      })),
    );
  },
};

function describeNode(node: ServerNode, moves: ServerMoves | undefined): ReplyFields {
  return {
    name: node.name,
    status: node.status,
    myself: yesOrNo(node.isSelf),
    linked: yesOrNo(node.linked),
    refilling: yesOrNo(node.refilling),
    'held-down': yesOrNo(node.heldDown),
    'clock-off': yesOrNo(node.clockOff),
    ring: node.ring,
    client: formatAddress(node.client),
    bus: formatAddress(node.bus),
    zone: node.zone,
    weight: node.weight,
    'slots-first': node.primarySlots,
    slots: node.replicaSlots,
    ...describeMoves(moves),
    actor: node.actor,
    id: node.clusterNodeId,
    ...(node.version === undefined ? {} : { version: node.version }),
  };
}

/** Present only while the member has slots to move. */
function describeMoves(moves: ServerMoves | undefined): ReplyFields {
  if (moves === undefined) return {};
  return {
    'slots-to-merge': moves.slotsToMerge,
    'slots-to-merge-of': moves.slotsOfAll,
    'slots-to-hand-over': moves.slotsToHandOver,
    'bytes-moved': moves.bytes,
    'seconds-left': moves.secondsLeft,
  };
}

/** Present only for a member of another region. */
function describeRemote(member: RemoteMember | undefined): ReplyFields {
  if (member === undefined) return {};
  return {
    reachable: yesOrNo(member.isReachable),
    'round-trip-ms': member.roundTripMs,
    'lag-ms': member.lagMs,
    hints: member.hints,
    tombstones: member.tombstones,
    'tombstone-bytes': member.tombstoneBytes,
  };
}

const RING: ConnectionCommand<ClusterPort & KeyspacesPort> = {
  ...COTERIE_DEFAULTS,
  name: 'ring',
  usage: 'key',
  keys: SECOND_ARGUMENT,
  keyFlags: ['RO'],
  summary: 'Show the slot of a key and its replicas in ring order',
  complexity: 'O(N) where N is the number of members',
  run(context) {
    const { args, connection, reply, server } = context;
    const replicas = server.membership.replicasOf(connection.db, slotOf(args[2]!));
    writeData(reply, {
      ...locationOf(context),
      replicas: replicas.map(node => ({
        name: node.name,
        status: node.status,
        refilling: yesOrNo(node.refilling),
        client: formatAddress(node.client),
        zone: node.zone,
        ...(replicas.some(({ region }) => region !== undefined) && { region: regionOf(node) }),
      })),
    });
  },
};

function locationOf({ args, connection, server }: CommandContext<ClusterPort & KeyspacesPort>): ReplyFields {
  const keyspace = keyspaceWith(server.keyspaces(), connection.db);
  return { keyspace: keyspace?.name, slot: slotOf(args[2]!), epoch: server.membership.cluster?.epoch };
}

/** The reply waits for the other replicas, in the connection's reply order. */
const EXPLAIN: ConnectionCommand<ClusterPort & KeyspacesPort & ReplicationPort> = {
  ...COTERIE_DEFAULTS,
  name: 'explain',
  usage: 'key',
  keys: SECOND_ARGUMENT,
  keyFlags: ['RO'],
  summary: "Show each replica's version of a key",
  complexity: 'O(N) where N is the number of replicas, one round trip',
  run(context) {
    const { args, connection, server } = context;
    const location = locationOf(context);
    const fill = server.deferReply(connection);
    server.explain(connection.db, args[2]!, 'version', versions => {
      fill(reply => writeData(reply, { ...location, replicas: versions.map(describeVersion) }));
    });
  },
};

function describeVersion(version: ReplicaVersion): ReplyFields {
  return {
    node: version.node,
    status: version.status,
    refilling: yesOrNo(version.refilling),
    dot: version.dot,
    digest: version.digest,
    'written-ms': version.writtenMs,
    type: version.type,
    length: version.length,
    elements: version.elements,
    'expires-at-ms': version.expiryAtMs,
    vector: version.vector,
    'hints-for': version.hintsFor,
    fallback: version.isFallback ? 'yes' : undefined,
  };
}

const GROUPS: ConnectionCommand<ClusterPort & ReplicationPort> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'groups',
  usage: '[BOOTSTRAP db[/shard]|PLACEMENT [FORCE]]',
  summary: 'List the Raft groups of the strong keyspaces, or bootstrap a new one',
  complexity: 'O(N) where N is the number of strong keyspaces',
  run: context => {
    const { args, reply, server } = context;
    if (args.length > 2) return bootstrapGroup(context);
    const groups = server.groups().map(group => ({
      db: group.db,
      name: group.name,
      leader: group.leader ?? '',
      term: group.term,
      commit: group.commit,
      'log-bytes': group.logBytes,
      'last-term': group.lastEntry.term,
      'last-index': group.lastEntry.index,
      members: group.members.map(({ node, isVoter, applied }) => ({ node, voter: yesOrNo(isVoter), applied })),
      ...(group.logVersion !== undefined && { 'log-version': group.logVersion }),
      ...(group.localReads !== undefined && { 'local-reads': group.localReads }),
      ...(group.shard !== undefined && { shard: group.shard }),
      ...(group.hasVacancy && { vacancy: 'yes' }),
      ...(group.isLagging && { lagging: 'yes' }),
      ...(group.isIndexing && { indexing: 'yes' }),
    }));
    writeData(reply, groups);
  },
};

function bootstrapGroup({ args, connection, reply, server }: CommandContext<ClusterPort & ReplicationPort>): void {
  const [, , verb, group, force, ...rest] = args;
  const isForced = force !== undefined && isKeyword(force, 'force');
  if (!isKeyword(verb!, 'bootstrap') || group === undefined || (force !== undefined && !isForced) || rest.length > 0)
    return reply.error(SYNTAX_ERROR);
  if (isKeyword(group, 'placement')) {
    const fill = server.deferReply(connection);
    return server.bootstrapPlacementGroup(isForced, error =>
      fill(later => replyOutcome(later, error && `ERR ${error}`)),
    );
  }
  const [, db, shard] = /^(-?\d+)(?:\/(\d+))?$/.exec(parseName(group)) ?? [];
  if (db === undefined) return reply.error(SYNTAX_ERROR);
  const fill = server.deferReply(connection);
  server.bootstrapGroup(Number(db), shard === undefined ? undefined : Number(shard), isForced, error =>
    fill(later => replyOutcome(later, error)),
  );
}

const KEYSPACES: ConnectionCommand<KeyspacesPort> = {
  ...COTERIE_DEFAULTS,
  name: 'keyspaces',
  summary: 'List the keyspaces with their policies and their usage on this node',
  complexity: 'O(N) where N is the number of keyspaces',
  run({ reply, server }) {
    const keyspaces = server.keyspaces().map(each => ({
      db: each.db,
      name: each.name,
      policy: each.policy,
      n: each.replicas,
      r: each.readNeed,
      w: each.writeNeed,
      read: each.read,
      write: each.write,
      sloppy: yesOrNo(each.sloppy),
      'read-repair': each.readRepair,
      durability: each.durability,
      keys: each.keys,
      tombstones: each.tombstones,
      expiring: each.expiring,
      'used-bytes': each.usedBytes,
      'reserved-bytes': each.reservedBytes,
      'max-memory-bytes': each.maxMemoryBytes,
      'refilling-slots': each.rebuildingSlots,
      'last-db': each.lastDb,
      'maxmemory-policy': each.evictionPolicy,
      'ttl-ms': each.ttlMs,
      coordinator: each.coordinator,
    }));
    writeData(reply, keyspaces);
  },
};

/** The commands for replication, which Redis does not have. */
export const COTERIE: Command = container(
  { name: 'coterie', summary: 'Inspect and control replication', since: '7.0.0', group: 'coterie' },
  [
    BACKUP,
    NODES,
    RING,
    EXPLAIN,
    CONFLICTS,
    GROUPS,
    SHARDS,
    RESHARD,
    STANDALONE,
    DEADLINE,
    KEYSPACES,
    CONSISTENCY,
    CONVERGED,
    SESSION,
    SYNC,
    QUARANTINE,
    NODE,
    REGION,
    LINK,
    DEL_IF_FAILED,
    KILL_SCRIPT,
    ...FEED_COMMANDS,
  ],
  Object.entries(COTERIE_HELP).flatMap(([syntax, lines]) => [syntax, ...lines.map(line => `    ${line}`)]),
);
