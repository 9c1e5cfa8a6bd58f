import type { Database } from '../keyspaces/database.ts';
import type { KeyspacePolicy } from '../keyspaces/policy.ts';

/** A keyspace's claim on the node's memory. */
export interface Claim {
  readonly usedBytes: number;
  /** Its own limit; infinite if it has none. */
  readonly maxBytes: number;
  readonly canEvict: boolean;
  /** A cache that evicts nothing for now. It grows only to a cache's share, but does not shrink for others. */
  readonly isPaused: boolean;
}

/**
 * Divides `totalBytes` among keyspaces. One that cannot evict may take whatever the others of its kind leave. Caches
 * share the remainder: each may take what is free, and is entitled to an equal part, for which larger ones shrink.
 *
 * @returns the limit of each keyspace, at least 1, because 0 would mean none.
 */
function sharesOf(totalBytes: number, claims: readonly Claim[]): readonly number[] {
  const shrinks = ({ canEvict, isPaused }: Claim): boolean => canEvict && !isPaused;
  const forCaches = claims.reduce((left, claim) => (shrinks(claim) ? left : left - claim.usedBytes), totalBytes);
  const caches = claims.filter(shrinks);
  return claims.map(claim => {
    const others = caches.filter(each => each !== claim).map(each => Math.min(each.usedBytes, each.maxBytes));
    const available = shrinks(claim) ? forCaches : forCaches + claim.usedBytes;
    const share = claim.canEvict ? fairShareOf(available, others) : available;
    return Math.max(1, Math.floor(share));
  });
}

/** Max-min fairness: the share of one claimant that wants everything, beside others that want this much. */
function fairShareOf(bytes: number, demands: readonly number[]): number {
  let left = bytes;
  for (const [i, demand] of demands.toSorted((a, b) => a - b).entries())
    left -= Math.min(demand, left / (demands.length - i + 1));
  return left;
}

/** Enforces `maxmemory-total` by lowering the memory limits of the node's keyspaces. */
export class MemoryBudget {
  /** The configured keyspaces, with their current limits. */
  readonly keyspaces: readonly KeyspacePolicy[];
  readonly #configured: readonly KeyspacePolicy[];
  readonly #totalBytes: () => number;
  /** In the order of the keyspaces. Empty without a total limit. */
  #shares: readonly number[] = [];

  /**
   * @param totalBytes 0 means unlimited.
   * @param isSuspended whether no limit applies for now.
   */
  constructor(keyspaces: readonly KeyspacePolicy[], totalBytes: () => number, isSuspended: () => boolean) {
    this.#configured = keyspaces;
    this.#totalBytes = totalBytes;
    this.keyspaces = keyspaces.map((policy, index) => {
      const limitOf = (own: number): number =>
        this.#shares.length === 0 ? own : Math.min(own || Number.POSITIVE_INFINITY, this.#shares[index]!);
      return {
        ...policy,
        get evictionPolicy() {
          return policy.evictionPolicy;
        },
        get maxMemoryBytes() {
          return isSuspended() ? 0 : limitOf(policy.maxMemoryBytes);
        },
      };
    });
  }

  tick(databases: ReadonlyMap<number, Database>): void {
    const totalBytes = this.#totalBytes();
    const claimOf = ({ db, maxMemoryBytes }: KeyspacePolicy): Claim => ({
      usedBytes: databases.get(db)?.describe().usedBytes ?? 0,
      maxBytes: maxMemoryBytes || Number.POSITIVE_INFINITY,
      canEvict: databases.get(db)?.eviction?.canEvict === true,
      isPaused: databases.get(db)?.eviction?.isPaused === true,
    });
    this.#shares = totalBytes === 0 ? [] : sharesOf(totalBytes, this.#configured.map(claimOf));
  }
}
