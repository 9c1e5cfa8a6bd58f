// When a node counts as serving clients: the rule of `coterie status --serving` and of `/readyz`.

export const NO_MEMBER = 'it is not a member of a cluster';

/**
 * Keys in different slots. One slot alone says little: its replicas may be lost while the others answer, and a node
 * without a link to the others still answers for its own slots.
 */
const KEYS = Array.from({ length: 16 }, (_, i) => `coterie-probe-${i}`);

export interface ProbedKeyspace {
  readonly name: string;
  /** Asks whether each key exists. @returns the errors among the replies. */
  errorsOf(keys: readonly string[]): Promise<readonly string[]>;
}

/**
 * Why clients should not use a node: in no keyspace it answers at least half of some reads. Undefined if they may.
 *
 * A node that lacks data asks the other replicas, so it serves clients long before `status --ready` accepts it.
 */
export async function whyNoKeyspaceAnswers(keyspaces: Iterable<ProbedKeyspace>): Promise<string | undefined> {
  const refusals: string[] = [];
  for (const keyspace of keyspaces) {
    const errors = await keyspace.errorsOf(KEYS);
    if (errors.length <= KEYS.length / 2) return undefined;
    refusals.push(`${keyspace.name} answers ${errors[0]}`);
  }
  return refusals.join('; ');
}
