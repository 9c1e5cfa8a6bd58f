/**
 * Vectors that differ only by noise, such as repeated embeddings of one text, share a graph node. As separate nodes
 * they would fill each other's links and the candidates of a search, and hide the vectors around them.
 */
import type { Graph } from './hnsw.ts';
import type { Neighbor } from './ranking.ts';
import { euclideanDistance, type Probe } from './segment.ts';
import { NONE } from './slot-lists.ts';
import type { VectorSpec } from './vector-spec.ts';

/** As a fraction of a vector's length. Below this, `IP` and `COSINE` distances differ only by rounding errors. */
const NOISE = 1e-3;

/** The node that a new vector should join. @param found its nearest nodes, by ascending distance. */
export function duplicateAmong(
  spec: VectorSpec,
  graph: Graph,
  found: readonly Neighbor[],
  vector: Probe,
): Neighbor | undefined {
  const live = found.filter(({ id }) => graph.isLive(id));
  if (spec.metric === 'COSINE') return live.find(({ distance }) => distance < (NOISE * NOISE) / 2);
  const { norm } = vector;
  if (spec.metric === 'L2') {
    // Far from the origin, all vectors are alike by their length. So their neighborhood sets the scale too.
    const limit = NOISE * NOISE * Math.min(norm * norm, found.at(-1)?.distance ?? 0);
    return live.find(({ distance }) => distance <= limit);
  }
  return live.find(
    ({ id, distance }) =>
      Math.abs(1 - distance - norm * norm) <= NOISE * Math.max(1, norm * norm) &&
      euclideanDistance(spec, vector, graph.store.view(graph.lists.first(id))) <= NOISE * norm,
  );
}

/** How near to a probe the vectors of a live node may be, given the distance of its first. */
export function leastDistanceIn(
  { metric }: VectorSpec,
  graph: Graph,
  { id, distance }: Neighbor,
  probe: Probe,
): number {
  const slot = graph.lists.first(id);
  if (graph.lists.next(slot) === NONE) return distance;
  if (metric === 'COSINE') return distance - 2 * NOISE;
  const diameter = 2 * NOISE * graph.store.normOf(slot);
  if (metric === 'IP') return distance - diameter * probe.norm;
  const nearest = Math.max(0, Math.sqrt(distance) - diameter);
  return nearest * nearest;
}
