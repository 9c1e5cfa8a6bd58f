import type { ReplicaCounts } from '../../lib/replica-count.ts';
import type { Peer } from '../peers/peer.ts';
import type { Ring } from '../ring/ring.ts';

/** A ring, and the peers of its members in the same order. */
export interface PeeredRing {
  readonly ring: Ring;
  readonly peers: readonly Peer[];
}

/** The rings of one epoch (`cluster/topology/topology.ts`). */
export interface Rings {
  readonly epoch: number;
  readonly phase: 'settled' | 'merge' | 'pass';
  /** Whether this node is the only member, so that no other node can hold an older version of anything. */
  readonly isSingleNode: boolean;
  /** Members that are permanently lost, with their data. */
  readonly lost: ReadonlySet<Peer>;
  /** The ring that routes reads: the old one until the new owners have merged their slots, then the new one. */
  readonly owners: PeeredRing;
  /** The other ring during a ring change. Writes follow both. */
  readonly other: PeeredRing | undefined;
}

/** Each region has min(N, its members) replicas. A ring that does not exist has none. */
export function replicaCountsOf(ring: PeeredRing | undefined, replicas: number): ReplicaCounts {
  let [all, local] = [0, 0];
  for (const peers of Map.groupBy(ring?.peers ?? [], ({ region }) => region).values()) {
    const count = Math.min(replicas, peers.length);
    all += count;
    if (!peers[0]!.isRemote) local = count;
  }
  return { all, local };
}
