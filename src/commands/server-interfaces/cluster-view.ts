import type { SlotRange } from '../../protocol/redis/slots.ts';
import type { Connection } from '../core/connection.ts';
import type { ServerNode } from './cluster.ts';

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
