import type { ReplicaCount } from '../lib/replica-count.ts';

export type DurabilityMode = 'none' | 'batched' | 'sync';

/** The guarantees and limits of a keyspace. */
export interface KeyspacePolicy {
  /** The Redis database number. */
  readonly db: number;
  readonly name: string;
  readonly policy: 'eventual' | 'quorum' | 'mirror' | 'strong';
  /** N: the number of replicas of a key. */
  readonly replicas: number | 'all';
  /** R: the number of replicas that must answer a read. */
  readonly read: ReplicaCount;
  /** W: the number of replicas that must acknowledge a write. */
  readonly write: ReplicaCount;
  /** Whether clients have session guarantees where these cost something (`SessionMemory`). */
  readonly session: boolean;
  /** Whether fallback replicas keep records for unreachable replicas, and count towards W. */
  readonly sloppy: boolean;
  /** Whether a read with R ≥ 2 replies before or after R replicas have the version that it returns. */
  readonly readRepair: 'async' | 'blocking';
  /** What a restart of the process loses of the writes that it has acknowledged: all, the last moments, or nothing. */
  readonly durability: DurabilityMode;
  /** Bytes of records that a node may store for this keyspace. 0: no limit. */
  readonly maxMemoryBytes: number;
  /** Only for a strong keyspace: `redelivery-window`. Absent or 0 if an element that was taken never returns. */
  readonly redeliveryWindowMs?: number;
}
