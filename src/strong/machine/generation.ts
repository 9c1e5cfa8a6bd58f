/**
 * A group that has permanently lost a majority of its voters can be bootstrapped again. That starts a new generation,
 * which replaces the earlier ones on every node.
 */
export interface Generation {
  readonly number: number;
  /** The actor that started it; empty for the first generation. It breaks ties between equal numbers. */
  readonly by: string;
}

/** The generation that is bootstrapped with the cluster. */
export const FIRST_GENERATION: Generation = { number: 1, by: '' };

export function compareGenerations(a: Generation, b: Generation): number {
  if (a.number !== b.number) return a.number - b.number;
  return a.by === b.by ? 0 : a.by < b.by ? -1 : 1;
}
