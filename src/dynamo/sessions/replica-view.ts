import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Placement } from '../../cluster/replica-placement/placement.ts';
import type { EngineHost } from '../../engine-host/engine-host.ts';
import type { SlotSet } from '../../protocol/redis/slot-set.ts';
import type { RecordReplica } from '../../records/record-replica.ts';

/** What slot vectors read of the `ReplicationContext`. */
export interface NodeView extends Pick<EngineHost, 'actors' | 'clock' | 'clusterVersion' | 'processes' | 'stamps'> {
  readonly self: ActorIndex;
  readonly here: Peer;
  readonly peers: readonly Peer[];
  readonly epoch: number;
  readonly isSettled: boolean;
}

/** What they read of their `Keyspace`. */
export interface ReplicaView extends Pick<RecordReplica, 'policy' | 'store' | 'collections'> {
  readonly placement: Placement;
  readonly rebuild: { readonly slotsLeft: number };
  readonly mayHaveUnownedRecords: SlotSet;
  readonly hasSessions: boolean;
  readonly hasLostData: boolean;
  readonly defersToPeers: boolean;
  canReadLocally(slot: number): boolean;
  maxStamp(slot: number, key: Uint8Array): Stamp;
}
