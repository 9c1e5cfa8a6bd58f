import type { KeyspacePolicy } from '../engine-host/policy.ts';
import type { Node } from '../node/node.ts';

export type CacheLimits = Pick<KeyspacePolicy, 'maxMemoryBytes' | 'evictionPolicy'>;

/** The values of the workload `cache` have this length at most. */
export const CACHE_VALUE_BYTES = 1_000;

const POLICIES = ['allkeys-lru', 'allkeys-lfu', 'allkeys-random'] as const;

/** A limit that holds about a third of the keys, and a policy that depends on the seed. */
export function cacheLimitsOf(seed: number, keys: number): CacheLimits {
  return {
    maxMemoryBytes: Math.max(4, keys / 5) * CACHE_VALUE_BYTES,
    evictionPolicy: POLICIES[seed % POLICIES.length],
  };
}

/** The keys that the running processes have evicted from a keyspace. */
export function evictedKeysOf(machines: { running(): readonly { readonly node: Node }[] }, db: number): number {
  return machines
    .running()
    .reduce((sum, { node }) => sum + (node.cluster?.databaseOf(db)?.eviction?.evictedKeys ?? 0), 0);
}
