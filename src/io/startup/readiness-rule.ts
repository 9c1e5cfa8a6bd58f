// The readiness rule shared by `coterie status --serving` and `/readyz`.

export const NO_MEMBER = 'it is not a member of a cluster';

/**
 * Keys in different slots. One slot proves little: its replicas may be down while others are up, and an isolated node
 * still serves its own slots.
 */
const KEYS = Array.from({ length: 16 }, (_, i) => `coterie-probe-${i}`);

export interface ProbedKeyspace {
  readonly name: string;
  /** Runs `EXISTS` on each key. @returns the error replies. */
  errorsOf(keys: readonly string[]): Promise<readonly string[]>;
}

/**
 * Returns why clients should not use a node, or undefined if at least half of the probe reads succeed in some keyspace.
 *
 * A node that lacks data queries the other replicas, so it serves clients long before `status --ready` succeeds.
 */
export async function whyNoKeyspaceResponds(keyspaces: Iterable<ProbedKeyspace>): Promise<string | undefined> {
  const refusals: string[] = [];
  for (const keyspace of keyspaces) {
    const errors = await keyspace.errorsOf(KEYS);
    if (errors.length <= KEYS.length / 2) return undefined;
    refusals.push(`${keyspace.name} answers ${errors[0]}`);
  }
  return refusals.join('; ');
}
