import type { Histogram } from '../lib/histogram.ts';
import type { NodeName } from '../lib/ports/outbox.ts';

/** Gauges for `INFO`, which shows the sums over all engines. */
export type EngineGauges = Readonly<typeof NO_GAUGES>;

export const NO_GAUGES = {
  hintsPending: 0,
  hintsBytes: 0,
  quarantined: 0,
  quarantineOverflowed: 0,
  conflicts: 0,
  conflictsKept: 0,
  conflictsBytes: 0,
  /** Keys that this process has deleted because they expired. */
  expiredKeys: 0,
};

/** How far replicas lag, as measured by this node on its monotonic clock. Raft groups report `ServerGroup` instead. */
export interface ReplicationLag {
  /** One for each other member. */
  readonly hints?: readonly HintBacklog[];
  /** One for each keyspace and each member that shares slots of it with this node. */
  readonly antiEntropy?: readonly AntiEntropyAge[];
  readonly mirrors?: readonly MirrorLag[];
}

/** The hints that this node holds for a peer, including those in flight. */
export interface HintBacklog {
  readonly peer: NodeName;
  readonly hints: number;
  /** The age of the oldest hint in whole seconds; 0 if there is none. */
  readonly ageSeconds: number;
}

export interface AntiEntropyAge {
  readonly db: number;
  readonly peer: NodeName;
  /** The time since the start of the last completed round. */
  readonly ageMs: number;
  /** Whether the peer may have missed writes since then that no hint records. */
  readonly mayHaveMissed: boolean;
}

export interface MirrorLag {
  readonly db: number;
  /** The delay between the timestamp of another node's write and its arrival here. */
  readonly delays: Histogram;
  /** The time since this node was last up to date with another member; 0 if there is no other. */
  readonly ageMs: number;
  /** The runs of slots that differed from a member with the same writes, and were fetched again. */
  readonly mismatches: number;
}
