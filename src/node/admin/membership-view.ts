import type { Peer } from '../../cluster/peers/peer.ts';
import { allMembers } from '../../cluster/topology/topology.ts';
import { rangesInRegionOf, servedRanges } from '../../commands/cluster/cluster-slots.ts';
import type { Membership, ServerNode, ServerSlotRange } from '../../commands/ports/cluster.ts';
import type { ServerShards } from '../../commands/ports/replication.ts';
import type { Database } from '../../engine/database.ts';
import { bisect } from '../../lib/bisect.ts';
import { type HashKey, halfSipHash } from '../../lib/half-sip-hash.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { inRegion } from '../../lib/region.ts';
import { countSlots } from '../../protocol/redis/slots.ts';
import { replicasWanted } from '../../strong/shard/voters.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { ClusterMember } from '../member/cluster-member.ts';
import type { NodeOptions } from '../options/node-options.ts';

interface KeyspaceView {
  readonly version: number;
  readonly nodes: readonly ServerNode[];
  ranges: readonly ServerSlotRange[] | undefined;
}

/** The members and their slots, as commands see them. */
export class MembershipView implements Membership {
  readonly #member: ClusterMember;
  readonly #options: NodeOptions;
  #cluster: Membership['cluster'];
  /** The cached view of each keyspace, valid until `ClusterMember.viewVersion` changes. */
  readonly #views = new Map<number, KeyspaceView>();
  /** Ids for Redis Cluster's commands, by node name. */
  readonly #nodeIds = new Map<NodeName, string>();

  constructor(member: ClusterMember, options: NodeOptions) {
    this.#member = member;
    this.#options = options;
  }

  get cluster(): Membership['cluster'] {
    const cluster = this.#member.cluster;
    if (cluster === undefined) return undefined;
    const { epoch, members } = cluster.topology;
    if (this.#cluster?.epoch !== epoch) this.#cluster = { id: cluster.id, epoch, size: members.length };
    return this.#cluster;
  }

  get bootstrapStatus(): string {
    const { candidatesSeen, isLoading } = this.#member;
    const { expectNodes, onlyJoins } = this.#options;
    if (isLoading) return 'this node is loading its data directory';
    if (onlyJoins) return 'this node has lost its data, and waits for a member that has it';
    return `${candidatesSeen} of ${expectNodes} members seen${candidatesSeen < expectNodes ? '' : ', looking for more'}`;
  }

  get hasLeft(): boolean {
    return this.#member.hasLeft;
  }

  get self(): ServerNode {
    const self = this.#viewOf(this.#options.defaultKeyspace).nodes.find(node => node.isSelf);
    // A node that has left is not listed, but still replies.
    return self ?? this.#describe(this.#member.identity(), undefined, 0, 0);
  }

  nodes(db: number): readonly ServerNode[] {
    const { nodes } = this.#viewOf(db);
    const shards = this.#shardsOf(db);
    return shards === undefined ? nodes : nodes.map(node => withShardSlots(node, shards));
  }

  slotRanges(db: number): readonly ServerSlotRange[] {
    const view = this.#viewOf(db);
    const shards = this.#shardsOf(db);
    if (shards !== undefined) return shardRanges(shards, view.nodes, this.hasLeft ? view.nodes[0]! : this.self);
    view.ranges ??= this.#rangesOf(db, view.nodes);
    return view.ranges;
  }

  isMasterOf(db: number, slot: number): boolean {
    const { self } = this;
    const nodes = this.#isSharded(db) ? this.#votersOf(db, slot) : rangeWith(this.slotRanges(db), slot)?.nodes;
    const range = { first: slot, last: slot, nodes: nodes?.length ? nodes : [self] };
    return servedRanges(rangesInRegionOf(self, [range]))[0]!.nodes[0]!.isSelf;
  }

  /** What `shardRanges` lists for one slot. */
  #votersOf(db: number, slot: number): readonly ServerNode[] {
    const { nodes } = this.#viewOf(db);
    const voters = this.#databaseOf(db)!.replicasOf(slot);
    return voters.flatMap(voter => nodes.find(({ name }) => name === voter.name) ?? []);
  }

  replicasOf(db: number, slot: number): readonly ServerNode[] {
    const nodes = this.nodes(db);
    const replicas = this.#databaseOf(db)?.replicasOf(slot) ?? [];
    return replicas.map(peer => nodes.find(({ name }) => name === peer.name)!);
  }

  /** Undefined until the cluster is known. */
  #databaseOf(db: number): Database | undefined {
    return this.#member.cluster?.databaseOf(db);
  }

  /** Undefined unless the keyspace has several. They are not cached: leaders change without a new `viewVersion`. */
  #shardsOf(db: number): ServerShards['shards'] | undefined {
    return this.#isSharded(db) ? this.#databaseOf(db)!.commands!.describeShards().shards : undefined;
  }

  #isSharded(db: number): boolean {
    return (this.#databaseOf(db)?.commands?.shardCount ?? 1) > 1;
  }

  #viewOf(db: number): KeyspaceView {
    const version = this.#member.viewVersion;
    let view = this.#views.get(db);
    if (view?.version !== version) {
      view = { version, nodes: this.#nodesOf(db), ranges: undefined };
      this.#views.set(db, view);
    }
    return view;
  }

  #nodesOf(db: number): readonly ServerNode[] {
    const cluster = this.#member.cluster;
    if (cluster === undefined) return [this.#describe(this.#member.identity(), undefined, 0, 0)];
    const counts = this.#slotCounts(cluster, db);
    const members = allMembers(cluster.topology);
    return cluster.peers.map(peer => {
      const entry = members.find(member => member.name === peer.name)!;
      const gossiped = this.#member.memberOf(peer.name)?.identity;
      const identity = peer.isSelf ? this.#member.identity() : (gossiped ?? { ...entry, actor: '', clusterId: '' });
      const { primary, replica } = counts.get(peer)!;
      return this.#describe(identity, peer, primary, replica);
    });
  }

  #rangesOf(db: number, nodes: readonly ServerNode[]): readonly ServerSlotRange[] {
    const cluster = this.#member.cluster;
    const database = this.#databaseOf(db);
    if (cluster === undefined || database === undefined) return [];
    const { owners } = cluster;
    const byName = new Map(nodes.map(node => [node.name, node]));
    return cluster.ring.slotRanges(listLengthOf(database, cluster)).map(({ first, last, members }) => {
      const replicas = members.map(index => byName.get(owners[index]!.name)!);
      const live = replicas.filter(isUp);
      return { first, last, nodes: [...live, ...replicas.filter(node => !isUp(node))] };
    });
  }

  #describe(identity: PeerIdentity, peer: Peer | undefined, primarySlots: number, replicaSlots: number): ServerNode {
    const { name, actor, client, bus, zone, weight } = identity;
    const isSelf = name === this.#options.name;
    const member = this.#member.memberOf(name);
    return {
      name,
      clusterNodeId: this.#nodeId(name),
      actor,
      client,
      bus,
      ...inRegion(peer === undefined ? identity.region : peer.region),
      zone,
      weight,
      isSelf,
      status: isSelf ? 'alive' : (member?.status ?? 'unknown'),
      linked: isSelf || (peer?.linked ?? false),
      refilling: peer?.rebuilding ?? false,
      heldDown: this.#member.faults.isDown(name),
      clockOff: peer?.clockOff ?? false,
      ring: this.#member.ringChanges?.ringStatusOf(name) ?? 'none',
      primarySlots,
      replicaSlots,
      version: isSelf ? this.#options.version : this.#member.versionOf(name),
    };
  }

  #slotCounts(cluster: Cluster, db: number): Map<Peer, { primary: number; replica: number }> {
    const counts = new Map(cluster.peers.map(peer => [peer, { primary: 0, replica: 0 }]));
    const database = this.#databaseOf(db);
    const table = cluster.ring.table(database === undefined ? 1 : listLengthOf(database, cluster));
    for (const [list, slots] of table.slotsByList().entries()) {
      const owners = table.lists[list]!;
      for (const [rank, index] of owners.entries()) {
        const peer = cluster.owners[index]!;
        const count = counts.get(peer)!;
        count.replica += slots;
        // The owners are grouped by region, and each region has its own primary.
        if (rank === 0 || cluster.owners[owners[rank - 1]!]!.region !== peer.region) count.primary += slots;
      }
    }
    return counts;
  }

  /** A 160-bit hash of the name. Redis Cluster clients identify a node by this id, so it must survive a restart. */
  #nodeId(name: NodeName): string {
    let id = this.#nodeIds.get(name);
    if (id === undefined) {
      const bytes = Buffer.from(name);
      const words = [0, 1, 2, 3, 4].map(word => halfSipHash(bytes, [word, 0x636f7465] satisfies HashKey));
      id = words.map(word => word.toString(16).padStart(8, '0')).join('');
      this.#nodeIds.set(name, id);
    }
    return id;
  }
}

/** @param ranges cover all slots, in order. */
function rangeWith(ranges: readonly ServerSlotRange[], slot: number): ServerSlotRange | undefined {
  return ranges[bisect(ranges.length, i => ranges[i]!.last >= slot)];
}

function isUp(node: ServerNode): boolean {
  return node.status === 'alive' || node.status === 'suspect';
}

/** The number of nodes of each region that are listed for a slot. It is cached, so it must follow from the ring. */
function listLengthOf({ policy, replicaCount }: Database, { topology }: Cluster): number {
  if (policy.policy === 'strong') return replicasWanted(policy, topology.members.length);
  return policy.replicas === 'all' ? replicaCount : policy.replicas;
}

type Shards = ServerShards['shards'];

/**
 * The voters of each slot of a sharded keyspace, the leader first. Cluster clients reject a map with gaps, so this node
 * stands in for voters that it does not know yet.
 */
function shardRanges(shards: Shards, members: readonly ServerNode[], self: ServerNode): readonly ServerSlotRange[] {
  const ranges = shards.flatMap(({ slots, voters }) => {
    const nodes = voters.flatMap(voter => members.find(({ name }) => name === voter) ?? []);
    return slots.map(({ first, last }) => ({ first, last, nodes: nodes.length > 0 ? nodes : [self] }));
  });
  return ranges.sort((a, b) => a.first - b.first);
}

/** The node with the slots that it leads and votes on, instead of those that the ring gives it. */
function withShardSlots(node: ServerNode, shards: Shards): ServerNode {
  return {
    ...node,
    primarySlots: countSlots(shards.flatMap(({ slots, voters }) => (voters[0] === node.name ? slots : []))),
    replicaSlots: countSlots(shards.flatMap(({ slots, voters }) => (voters.includes(node.name) ? slots : []))),
  };
}
