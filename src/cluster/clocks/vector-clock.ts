import type { ActorIndex, Actors } from './actors.ts';
import type { Stamp } from './hybrid-clock.ts';

/** Identifies one write by its actor and timestamp. No two writes share a dot (invariant 1). */
export interface Dot {
  readonly actor: ActorIndex;
  readonly stamp: Stamp;
}

/** The total order of writes: by timestamp, then by actor. */
export function compareDots(actors: Actors, a: Dot, b: Dot): number {
  return a.stamp - b.stamp || actors.compare(a.actor, b.actor);
}

/**
 * A version vector (Dynamo's vector clock): the writes that a version supersedes, as each actor's highest timestamp for
 * the key. The version's own dot is not included. (C. Fidge 1988, F. Mattern 1989; with dots as in N. Preguiça et al.,
 * "Dotted Version Vectors", 2010.)
 */
export type VersionVector = ReadonlyMap<ActorIndex, Stamp>;

export const EMPTY_VECTOR: VersionVector = new Map();

/**
 * A vector is pruned to this many newest entries. Pruning can make a superseded version look concurrent, never the
 * reverse. The order of versions does not depend on vectors (`record.ts`).
 */
export const MAX_VECTOR_ENTRIES = 8;

/** The least upper bound of `a` and `b`. Commutative, associative, idempotent. */
export function joinVectors(a: VersionVector, b: VersionVector): VersionVector {
  if (b.size === 0) return a;
  if (a.size === 0) return b;
  const joined = new Map(a);
  for (const [actor, stamp] of b) {
    const held = joined.get(actor);
    if (held === undefined || held < stamp) joined.set(actor, stamp);
  }
  return joined;
}

/** Returns `vector` with one more write. */
export function withDot(vector: VersionVector, actor: ActorIndex, stamp: Stamp): VersionVector {
  const held = vector.get(actor);
  if (held !== undefined && held >= stamp) return vector;
  return new Map(vector).set(actor, stamp);
}
