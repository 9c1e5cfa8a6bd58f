import type { Peer } from '../cluster/peers/peer.ts';
import type { EpochMembers } from '../cluster/replica-placement/members.ts';
import type { Topology } from '../cluster/topology/topology.ts';
import type { EngineGauges, ReplicationLag } from '../engine-host/engine-stats.ts';
import type { EngineStorage, StoragePorts } from '../engine-host/engine-storage.ts';
import type { NodeName } from '../lib/ports/outbox.ts';
import type { Steps } from '../lib/steps.ts';
import type { VoterCandidate } from '../raft/host/voters.ts';
import type { Database } from './database.ts';

/** A later epoch of the ring, computed before this node adopts it. */
export interface NextEpoch {
  readonly topology: Topology;
  readonly members: EpochMembers;
  /** Members of the current epoch that this one no longer has. */
  readonly removed: readonly Peer[];
  /** Whether this epoch directly follows the current one, and every slot keeps its replicas. */
  readonly hasSameRing: boolean;
}

/** How much of a ring change this node still has to do. */
export interface TransferProgress {
  /** The slots that this node must receive before it can own them: those remaining, and the initial total. */
  readonly left: number;
  readonly all: number;
  /** Slots that this node no longer owns but has yet to hand off. */
  readonly leftovers: number;
  /** Bytes of records moved since this node started. */
  readonly bytes: number;
}

/**
 * All keyspaces of one kind on this node. An engine is synchronous: the node passes messages and ticks to it, and the
 * engine acts through its `EngineHost`.
 */
export interface Engine {
  /** By database number. */
  readonly databases: ReadonlyMap<number, Database>;
  /** The first bytes of the data messages for this engine (`engine-host/wire/message-type.ts`). */
  readonly messageTypes: readonly number[];
  readonly membership: EngineMembership;
  readonly sharding?: Sharding;
  readonly repair?: ReplicaRepair;

  /** @throws MalformedMessageError */
  receive(from: Peer, message: Buffer): void;
  /** Call this every few tens of milliseconds. */
  tick(): void;
  /** Called once, and only if the node has a disk. */
  openStorage(ports: StoragePorts): EngineStorage;
  gauges(): Partial<EngineGauges>;
}

/** How an engine follows the members of the cluster as they join, fail and leave. */
export interface EngineMembership {
  /** The link to the peer is down, so pending requests will get no response. */
  linkDown(peer: Peer): void;
  /** Called once, on the bootstrap members, right after they have formed the cluster. */
  bootstrapped?(bootstrapMembers: readonly VoterCandidate[]): void;
  /** Switches to a later epoch. `Sharding.prepare` has finished for it. */
  adopt(next: NextEpoch): void;
  /** @param isLeaving whether this node is absent from the target ring. */
  progress(isLeaving: boolean): Partial<TransferProgress>;
  /** The members that must receive slots before the ring change can proceed. */
  receivers?(): ReadonlySet<NodeName>;
  /** Hands work to other nodes, and finishes what would keep `handOffWrites` waiting. This may block for seconds. */
  beginShutdown?(): void;
  /**
   * For a graceful shutdown, after the last client's write: replicates the writes that live members lack.
   *
   * @returns whether that is still in progress: call this again a few milliseconds later.
   */
  handOffWrites?(): boolean;
  /**
   * Whether the member can be removed without losing a write that was acknowledged with W ≥ 2: all other members are
   * reachable and complete, no ring change is in progress, and every key has another replica.
   */
  isHeldWithout(lost: Peer): boolean;
}

/** The capability of an engine whose keys are partitioned by the ring. */
export interface Sharding {
  /** Computes what `EngineMembership.adopt` needs for the next epoch. */
  prepare(next: NextEpoch): Steps<void>;
  /** Whether the ring change may finish, given that these members have adopted the new owners. */
  mayEnd(adopted: ReadonlySet<NodeName>): boolean;
  /** The peer is reachable again, and may have missed writes to its slots. */
  peerReturned(peer: Peer): void;
}

/** The capability of an engine whose replicas can diverge, and converge by merging. */
export interface ReplicaRepair {
  /** This node was a member before and has restarted without its data. */
  beginRebuild(): void;
  /** The slots that this node has not yet merged from other replicas since it lost its data. */
  readonly rebuildingSlots: number;
  /** Whether tombstones, which are kept until every member has them, take too much memory. */
  readonly hasTooManyTombstones: boolean;
  lag(): ReplicationLag;
}
