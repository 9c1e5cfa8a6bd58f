/**
 * N, R or W as configured: a number, or a keyword that depends on the number of replicas. The local levels count only
 * the replicas in the region of the client's node. In a cluster with one region they equal `one` and `quorum`.
 */
export type ReplicaCount = number | (typeof CONSISTENCY_LEVELS)[number];

export const CONSISTENCY_LEVELS = ['one', 'quorum', 'all', 'local-one', 'local-quorum'] as const;

/** The number of replicas of every slot. Those that are down count too: a quorum must not shrink with failures. */
export interface ReplicaCounts {
  readonly all: number;
  /** Those in this node's region. */
  readonly local: number;
}

/** The number of replicas that `count` stands for. See `ReplicaCounts` for the other parameters. */
export function resolveCount(count: ReplicaCount, all: number, local = all): number {
  switch (count) {
    case 'one':
    case 'local-one':
      return 1;
    case 'quorum':
      return Math.floor(all / 2) + 1;
    case 'local-quorum':
      return Math.floor(local / 2) + 1;
    case 'all':
      return all;
    default:
      return Math.min(count, all);
  }
}

export function isLocalLevel(count: ReplicaCount): boolean {
  return count === 'local-one' || count === 'local-quorum';
}

/** The equivalent in a cluster with one region, which releases without regions know too. */
export function globalLevelOf(count: ReplicaCount): ReplicaCount {
  if (count === 'local-one') return 'one';
  return count === 'local-quorum' ? 'quorum' : count;
}

/** Whether every read quorum intersects every write quorum: R + W > N. For local levels, within one region. */
export function quorumsOverlap(read: ReplicaCount, write: ReplicaCount, { all, local }: ReplicaCounts): boolean {
  const [r, w] = [resolveCount(read, all, local), resolveCount(write, all, local)];
  return r + w > (isLocalLevel(read) && isLocalLevel(write) ? local : all);
}
