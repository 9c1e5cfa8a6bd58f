/** The part of a keyspace's settings that must be the same on every node, because it decides where keys are stored. */
export type SharedKeyspace = readonly [db: number, replicas: number | 'all'];

/** Describes for an operator how `found` differs from `wanted`; undefined if it does not. */
export function differenceOf(found: readonly SharedKeyspace[], wanted: readonly SharedKeyspace[]): string | undefined {
  const [has, needs] = [new Map(found), new Map(wanted)];
  const dbs = [...new Set([...has.keys(), ...needs.keys()])].sort((a, b) => a - b);
  const differences = dbs.flatMap(db => {
    const [replicas, others] = [has.get(db), needs.get(db)];
    if (replicas === others) return [];
    if (replicas === undefined) return `${db} (replicas: ${others}) is missing`;
    return others === undefined ? `${db} is not in the cluster` : `${db} has replicas: ${replicas}, not ${others}`;
  });
  return differences.length === 0 ? undefined : differences.join('; ');
}

/** Likewise for the presets of a node and of its cluster. Undefined stands for the default configuration. */
export function presetDifference(found: string | undefined, wanted: string | undefined): string | undefined {
  if (found === wanted) return undefined;
  return `it has preset: ${found ?? 'none'}, and needs preset: ${wanted ?? 'none'}`;
}
