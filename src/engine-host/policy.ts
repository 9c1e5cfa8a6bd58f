import type { ReplicaCount } from '../lib/replica-count.ts';
import type { DatabaseRange } from '../protocol/redis/databases.ts';
import type { EvictionPolicy } from '../protocol/redis/eviction-policy.ts';

export type DurabilityMode = 'none' | 'batched' | 'sync';

/** The guarantees and limits of a keyspace. */
export interface KeyspacePolicy extends DatabaseRange {
  readonly name: string;
  readonly policy: 'eventual' | 'quorum' | 'mirror' | 'strong';
  /** N: the number of replicas of a key. */
  readonly replicas: number | 'all';
  /** R: the number of replicas that must respond to a read. */
  readonly read: ReplicaCount;
  /** W: the number of replicas that must acknowledge a write. */
  readonly write: ReplicaCount;
  /** Whether clients get session guarantees even where these have a cost (`SessionState`). */
  readonly session: boolean;
  /** Sloppy quorum: whether fallback replicas store records for unreachable owners, and count towards W. */
  readonly sloppy: boolean;
  /** Whether a read with R ≥ 2 replies before or after R replicas hold the version that it returns. */
  readonly readRepair: 'async' | 'blocking';
  /** Whether all writes of a slot go to its first healthy owner. Absent means `any`: every owner coordinates. */
  readonly coordinator?: 'first' | 'any';
  /** Which acknowledged writes a restart of the process loses: all, the most recent, or none. */
  readonly durability: DurabilityMode;
  /** The memory limit per node in bytes; 0 means unlimited. */
  readonly maxMemoryBytes: number;
  /** What happens at the memory limit; `noeviction` if absent. Like the limit, it may change at any time. */
  readonly evictionPolicy?: EvictionPolicy | undefined;
  /** The TTL of keys that are written without one. Absent or 0 means none. */
  readonly ttlMs?: number;
  /** `redelivery-window`, for strong keyspaces. Absent or 0 disables redelivery. */
  readonly redeliveryWindowMs?: number;
  /** `script-step-limit`, in steps, for strong keyspaces. Absent means the default. */
  readonly scriptSteps?: number;
  /** For strong keyspaces: whether reads are confirmed by a majority (the default), or served under a lease. */
  readonly reads?: 'confirmed' | 'local' | undefined;
  /** `replace-voter-after`, for strong keyspaces. Absent means the default. */
  readonly replaceVoterAfterMs?: number;
  /** For strong keyspaces: the number of shards that a new one gets. Absent means 1. */
  readonly shards?: number | undefined;
  /** For strong keyspaces: the region that should have the leader and the most voters. */
  readonly leaderRegion?: string | undefined;
}

/** The settings of a keyspace that may change at any time. */
export interface LiveLimits {
  maxMemoryBytes(): number;
  evictionPolicy(): EvictionPolicy | undefined;
}

/** All policies share these getters. With getters of its own, V8 would keep each policy as a hash table. */
const LIVE_LIMITS: PropertyDescriptorMap & ThisType<{ readonly liveLimits: LiveLimits }> = {
  maxMemoryBytes: {
    configurable: true,
    enumerable: true,
    get() {
      return this.liveLimits.maxMemoryBytes();
    },
  },
  evictionPolicy: {
    configurable: true,
    enumerable: true,
    get() {
      return this.liveLimits.evictionPolicy();
    },
  },
};

/** A copy of the policy that has the current limits whenever they are read. */
export function withLiveLimits(policy: KeyspacePolicy, liveLimits: LiveLimits): KeyspacePolicy {
  const { maxMemoryBytes: _bytes, evictionPolicy: _eviction, ...fixed } = policy;
  return Object.defineProperties(fixed, { liveLimits: { value: liveLimits }, ...LIVE_LIMITS }) as KeyspacePolicy;
}

/** Whether a flush in the keyspace may be an eviction by age, which takes no key in part. */
export function mayEvictByAge(policy: {
  readonly maxMemoryBytes: number;
  readonly evictionPolicy?: string | undefined;
}): boolean {
  return policy.maxMemoryBytes > 0 && policy.evictionPolicy?.startsWith('allkeys') === true;
}

export function evictionPolicyOf({ evictionPolicy }: KeyspacePolicy): EvictionPolicy {
  return evictionPolicy ?? 'noeviction';
}
