import type { Cluster } from '../cluster/cluster.ts';
import type { Vitals } from '../options/vitals.ts';
import type { ClusterMember } from './cluster-member.ts';

/** A node's standing in the cluster. Sessions, commands, metrics and the console read this instead of the whole `Node`. */
export interface NodeStatus {
  readonly member: ClusterMember;
  /** Undefined until the cluster is bootstrapped. */
  readonly cluster: Cluster | undefined;
  readonly vitals: Vitals | undefined;
}
