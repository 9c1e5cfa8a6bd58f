import type { BusAddress } from '../../lib/ports/outbox.ts';
import type { InRegion } from '../../lib/region.ts';
import type { RemoteMember } from '../../lib/remote-regions.ts';
import type { SlotRange } from '../../protocol/redis/slots.ts';
import type { Connection } from './connection.ts';

/** A node of the cluster, as clients see it. */
export interface ServerNode extends InRegion {
  readonly name: string;
  /** The node's id in `CLUSTER` commands: 40 hexadecimal digits. All nodes agree on it, and it never changes. */
  readonly clusterNodeId: string;
  readonly actor: string;
  readonly client: BusAddress;
  readonly bus: BusAddress;
  readonly zone: string;
  readonly weight: number;
  readonly isSelf: boolean;
  readonly status: 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';
  readonly linked: boolean;
  readonly refilling: boolean;
  /** Whether a fault command isolates this node from all others. */
  readonly heldDown: boolean;
  /** Whether the node coordinates no writes because of clock skew. For a peer, whether it has reported so. */
  readonly clockOff: boolean;
  /**
   * The node's ring state. `joining`, `leaving`: slots are moving to or from it. `departing`: it is off the ring and
   * hands off its remaining data.
   */
  readonly ring: 'member' | 'joining' | 'leaving' | 'departing' | 'none';
  /** The numbers of slots in the selected keyspace for which the node is its region's primary, and any replica. */
  readonly primarySlots: number;
  readonly replicaSlots: number;
  /** The release of Coterie. Unknown without a link to the node. */
  readonly version?: string | undefined;
}

/** The data that a member still has to move for a ring change, over all keyspaces. */
export interface ServerMoves {
  /** Slots that the member will own and has not merged yet, and the total of slots it will own. */
  readonly slotsToMerge: number;
  readonly slotsOfAll: number;
  /** Slots that the member no longer owns but still has records of. */
  readonly slotsToHandOver: number;
  /** Bytes of records moved since the member's start. */
  readonly bytes: number;
  /** Estimated from the speed so far; undefined while that is unknown. */
  readonly secondsLeft: number | undefined;
}

/** Consecutive slots with one preference list: live replicas first, then the others, each in ring order. */
export interface ServerSlotRange {
  readonly first: number;
  readonly last: number;
  readonly nodes: readonly ServerNode[];
}

/** The members and their slots, as this node knows them now. */
export interface Membership {
  /** Undefined until the cluster is bootstrapped. */
  readonly cluster: { readonly id: string; readonly epoch: number; readonly size: number } | undefined;
  /** Why there is no cluster yet: "2 of 3 members seen". */
  readonly bootstrapStatus: string;
  readonly self: ServerNode;
  readonly hasLeft: boolean;
  nodes(db: number): readonly ServerNode[];
  slotRanges(db: number): readonly ServerSlotRange[];
  /** Whether `CLUSTER SLOTS` on this node lists it as the slot's master. */
  isMasterOf(db: number, slot: number): boolean;
  /** The slot's preference list, in ring order. */
  replicasOf(db: number, slot: number): readonly ServerNode[];
}

/** Membership, ring changes and fault injection. */
export interface ClusterPort {
  readonly membership: Membership;
  /** False if the node presents itself as a standalone Redis, which rejects the commands of Redis Cluster. */
  readonly clusterEnabled: boolean;
  /** The data that a member still has to move for a ring change; undefined if there is none. */
  movesOf(name: string): ServerMoves | undefined;
  /** Why the placement group may not survive the loss of another node's disk; undefined if it is healthy. */
  placementFault(): string | undefined;
  /** The members of other regions than this node's. */
  remoteMembers(): readonly RemoteMember[];
  /** Removes a member after it has handed off its data. `done` is called once, on commit or with an error. */
  leave(name: string, done: (error: string | undefined) => void): void;
  /** Removes a permanently dead member. `done` is called as for `leave`. */
  forget(name: string, done: (error: string | undefined) => void): void;
  /**
   * Removes all members of permanently dead regions. `done` is called as for `leave`.
   *
   * @param isForced whether to bootstrap the placement group again if it has no majority.
   */
  forgetRegions(regions: readonly string[], isForced: boolean, done: (error: string | undefined) => void): void;
  /**
   * Replaces a placement group that has lost its majority.
   *
   * @param isForced whether to do so although members are down.
   */
  bootstrapPlacementGroup(isForced: boolean, done: (error: string | undefined) => void): void;
  /** Whether the configuration allows fault injection. */
  readonly faultCommands: boolean;
  /** Isolates one node, or cuts the link between two; with `down: false` undoes that. */
  injectFault(about: readonly string[], down: boolean): void;
}

/** One port of a node, which `cluster-view: redis` presents as a Redis server with its own address and id. */
export interface ClusterEndpoint extends ServerNode {
  /** Undefined for a master. */
  readonly master: ClusterEndpoint | undefined;
  readonly replicas: readonly ClusterEndpoint[];
  /** The shards that the master leads, and their slots in ascending order. A replica has its master's. */
  readonly shards: readonly number[];
  readonly slots: readonly SlotRange[];
}

/** How this node presents the cluster to clients of Redis Cluster (decision 0046). */
export interface ClusterView {
  /** False if `redirect` has nothing to say. A field, because every command reads it. */
  readonly mayRedirect: boolean;
  /** The `MOVED` or `CROSSSLOT` error for a command on these keys; undefined if this node runs it. */
  redirect(connection: Connection, keys: readonly Buffer[], isWrite: boolean): string | undefined;
  /** Undefined if the connection sees the whole keyspace. */
  endpointOf(connection: Connection): ClusterEndpoint | undefined;
  /** The endpoints of all nodes. Only for a connection that has one. */
  endpoints(): readonly ClusterEndpoint[];
  /** Whether the connection gets the keyspace events of a key. */
  showsEvents(connection: Connection, db: number, key: Buffer): boolean;
  /** This node's zone, unless that is the default one. */
  readonly availabilityZone: string | undefined;
  /** The node's `cluster-announce-hostname`. */
  hostnameOf(node: ServerNode): string | undefined;
  /** The host that `cluster-preferred-endpoint-type` selects; null if clients should use the one they have. */
  preferredHostOf(node: ServerNode): string | null;
  /** A client has requested the slot map. */
  sawClusterClient(connection: Connection): void;
  /** A client lists or counts the whole keyspace. */
  sawScan(connection: Connection): void;
}

export interface ClusterViewPort {
  readonly clusterView: ClusterView;
}

/** What a node tells the clients of Redis Sentinel. */
export interface Sentinel {
  /** The name under which `SENTINEL MASTERS` lists the master. */
  readonly masterName: string;
  /** The first database of the keyspace whose leader is the master; undefined if no keyspace is strong. */
  readonly db: number | undefined;
  /** Why this node can serve no keyspace and refuses clients; undefined while it accepts them. */
  readonly refusal: string | undefined;
  /** Why this node names no master, and refuses clients on `sentinel-port`. Some clients query no other node otherwise. */
  readonly abstention: string | undefined;
  /**
   * Calls `done` once with the master, or with undefined if the client should query another node. During an election
   * the call may be asynchronous.
   *
   * @param name the client's name for the master. Later changes are published under it, too.
   */
  findMaster(name: string, done: (master: ServerNode | undefined) => void): void;
}

export interface SentinelPort {
  readonly sentinel: Sentinel;
}
