import type { Database } from '../../engine/database.ts';
import { type KeyspacePolicy, withLiveLimits } from '../../engine-host/policy.ts';
import { MAX_PAGES } from '../../storage/allocator/slab.ts';
import type { NodeOptions } from '../options/node-options.ts';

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

/** The ceilings change slowly, and a slab has a large reserve above its own. */
const CEILING_INTERVAL_MS = 1_000;

/** The size at which a keyspace would fill `maxPages` of one slab; infinite while that is far off. */
function ceilingOf(database: Database | undefined, maxPages: number): number {
  const { usedBytes = 0, filledPages = 0 } = database?.describe() ?? {};
  return filledPages < maxPages / 2 ? Number.POSITIVE_INFINITY : Math.ceil((usedBytes * maxPages) / filledPages);
}

/** Enforces `maxmemory-total` and the capacity of slabs by lowering the memory limits of the node's keyspaces. */
export class MemoryBudget {
  /** The configured keyspaces, with their current limits. */
  readonly keyspaces: readonly KeyspacePolicy[];
  readonly #configured: readonly KeyspacePolicy[];
  readonly #totalBytes: () => number;
  readonly #maxSlabPages: number;
  /** In the order of the keyspaces; infinite for no limit. */
  #ceilings: readonly number[];
  /** The same, with the shares of `maxmemory-total`. */
  #limits: readonly number[];
  #nextCeilingsMs = 0;

  /** @param isSuspended whether no limit applies for now. */
  constructor({ keyspaces, maxMemoryTotalBytes, maxSlabPages }: NodeOptions, isSuspended: () => boolean) {
    this.#configured = keyspaces;
    this.#totalBytes = maxMemoryTotalBytes ?? (() => 0);
    this.#maxSlabPages = maxSlabPages ?? MAX_PAGES;
    this.#ceilings = keyspaces.map(() => Number.POSITIVE_INFINITY);
    this.#limits = this.#ceilings;
    this.keyspaces = keyspaces.map((policy, index) => {
      const limitOf = (own: number): number => {
        const limit = this.#limits[index]!;
        return limit < (own || Number.POSITIVE_INFINITY) ? limit : own;
      };
      return withLiveLimits(policy, {
        evictionPolicy: () => policy.evictionPolicy,
        maxMemoryBytes: () => (isSuspended() ? 0 : limitOf(policy.maxMemoryBytes)),
      });
    });
  }

  tick(nowMs: number, databases: ReadonlyMap<number, Database>): void {
    if (nowMs >= this.#nextCeilingsMs) {
      this.#nextCeilingsMs = nowMs + CEILING_INTERVAL_MS;
      this.#ceilings = this.#configured.map(({ db }) => ceilingOf(databases.get(db), this.#maxSlabPages));
    }
    const totalBytes = this.#totalBytes();
    const claimOf = ({ db, maxMemoryBytes }: KeyspacePolicy): Claim => ({
      usedBytes: databases.get(db)?.size.usedBytes ?? 0,
      maxBytes: maxMemoryBytes || Number.POSITIVE_INFINITY,
      canEvict: databases.get(db)?.eviction?.canEvict === true,
      isPaused: databases.get(db)?.eviction?.isPaused === true,
    });
    this.#limits =
      totalBytes === 0
        ? this.#ceilings
        : sharesOf(totalBytes, this.#configured.map(claimOf)).map((share, i) => Math.min(share, this.#ceilings[i]!));
  }
}
