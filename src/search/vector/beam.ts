import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { BitSet } from './bit-set.ts';
import { DistanceHeap } from './distance-heap.ts';
import type { Graph } from './hnsw.ts';
import type { Layer } from './hnsw-layer.ts';
import { drainAscending, type Neighbor } from './ranking.ts';
import { Batch, type Probe } from './segment.ts';
import { NONE } from './slot-lists.ts';

/** What a search of one layer looks for. */
export interface BeamGoal {
  /** The number of nearest nodes to keep. */
  readonly ef: number;
  /** All nodes within this distance are kept as well. */
  readonly radius: number;
  /** The search passes through other nodes, but does not keep them. */
  readonly admits: ((node: number) => boolean) | undefined;
  /** The search gives up when the total of its pace reaches this. */
  readonly maxNs: number;
}

export function nearestNodes(ef: number): BeamGoal {
  return { ef, radius: Number.NEGATIVE_INFINITY, admits: undefined, maxNs: Number.POSITIVE_INFINITY };
}

/** The goal in upper layers. With a single candidate, a search often descends into the wrong cluster. */
export const DESCENT: BeamGoal = nearestNodes(3);

/** The unvisited neighbors of a node and their vectors, during one call of `#expand`. */
const nodes = new Batch();
const vectors = new Batch();

/**
 * A best-first search for the nodes near a probe, layer by layer from the top (algorithm 2 of the HNSW paper). Nodes
 * may die between its steps, and other searches may run.
 */
export class Beam {
  readonly #graph: Graph;
  readonly #probe: Probe;
  readonly #sketch: Probe | undefined;
  readonly #pace: Pace;
  readonly #memory: MemoryAccount | undefined;
  readonly #kept: DistanceHeap;
  /** The nodes to expand, with negated distances, so that the nearest is on top. */
  #frontier: DistanceHeap;
  /** The result of the previous layer. */
  #entries: readonly Neighbor[] = [];
  #seedRow = 0;

  constructor(graph: Graph, probe: Probe, pace: Pace, memory?: MemoryAccount) {
    this.#graph = graph;
    this.#probe = probe;
    this.#sketch = graph.sketches?.sketchOf(probe);
    this.#pace = pace;
    this.#memory = memory;
    this.#kept = new DistanceHeap(memory);
    this.#frontier = new DistanceHeap(memory);
  }

  /** Searches all layers down to `level`. @returns nodes of that layer by ascending distance. */
  *descendTo(level: number, goal: BeamGoal): Steps<readonly Neighbor[]> {
    const { layers } = this.#graph;
    for (let upper = layers.length - 1; upper > level; upper--) yield* this.search(layers[upper]!, DESCENT);
    return yield* this.search(layers[level]!, goal);
  }

  /** Searches the next lower layer. @returns nodes by ascending distance. */
  *search(layer: Layer, goal: BeamGoal): Steps<readonly Neighbor[]> {
    const visited = this.#takeVisited();
    this.#frontier = new DistanceHeap(this.#memory);
    this.#seedRow = 0;
    for (const { id, distance } of this.#entries) {
      visited.add(id);
      this.#offer(id, distance, goal);
    }
    while (!this.#advance(layer, goal, visited)) yield;
    this.#graph.spareVisited = visited;
    this.#entries = yield* drainAscending(this.#kept);
    return this.#entries;
  }

  #takeVisited(): BitSet {
    const { spareVisited, nodeLimit } = this.#graph;
    this.#graph.spareVisited = undefined;
    if (spareVisited === undefined || spareVisited.capacity < nodeLimit) return new BitSet(Math.ceil(1.25 * nodeLimit));
    spareVisited.clear();
    return spareVisited;
  }

  /** Runs one step. @returns whether the search of the layer is over. */
  #advance(layer: Layer, goal: BeamGoal, visited: BitSet): boolean {
    const frontier = this.#frontier;
    while (this.#pace.totalNs < goal.maxNs) {
      if (this.#pace.spend(0)) return false;
      if (frontier.size > 0) {
        if (-frontier.topDistance > this.#bound(goal)) break;
        const node = frontier.topId;
        frontier.pop();
        this.#expand(node, layer, goal, visited);
      } else {
        if (this.#kept.size >= goal.ef || this.#seedRow > layer.rowOf(this.#graph.nodeLimit)) break;
        this.#seed(layer.nodeAt(this.#seedRow++), goal, visited);
      }
    }
    return true;
  }

  /**
   * Continues from an arbitrary node, because the links have led to too few. This starts the search in the top layer,
   * and lets it leave an island that deletions have cut off.
   */
  #seed(node: number, goal: BeamGoal, visited: BitSet): void {
    const graph = this.#graph;
    this.#pace.add(graph.store.distanceNs);
    if (graph.isLive(node) && visited.add(node))
      this.#offer(node, graph.store.distance(this.#probe, graph.lists.first(node)), goal);
  }

  /** Fills `nodes` with the unvisited neighbors. */
  #visitNeighbors(node: number, layer: Layer, visited: BitSet): void {
    const row = layer.rowOf(node);
    const page = layer.table.pageOf(row);
    const at = layer.table.offsetOf(row);
    let count = 0;
    for (let i = at + 1, end = i + page[at]!; i < end; i++) if (visited.add(page[i]!)) nodes.slots[count++] = page[i]!;
    nodes.count = count;
    this.#pace.add((1 + count) * this.#graph.store.distanceNs);
  }

  #expand(node: number, layer: Layer, goal: BeamGoal, visited: BitSet): void {
    const { lists, store, sketches } = this.#graph;
    this.#visitNeighbors(node, layer, visited);
    if (this.#kept.size >= goal.ef) sketches?.filter(nodes, this.#sketch!, this.#probe.norm, this.#bound(goal));
    vectors.count = 0;
    for (let i = 0; i < nodes.count; i++) {
      const slot = lists.first(nodes.slots[i]!);
      if (slot === NONE) continue;
      nodes.slots[vectors.count] = nodes.slots[i]!;
      vectors.slots[vectors.count++] = slot;
    }
    store.measure(this.#probe, vectors);
    for (let i = 0; i < vectors.count; i++) {
      const distance = vectors.distances[i]!;
      if (distance < this.#bound(goal) || distance <= goal.radius) this.#offer(nodes.slots[i]!, distance, goal);
    }
  }

  #offer(node: number, distance: number, { admits, ef, radius }: BeamGoal): void {
    this.#frontier.push(node, -distance);
    if (admits !== undefined && !admits(node)) return;
    this.#kept.push(node, distance);
    if (this.#kept.size > ef && this.#kept.topDistance > radius) this.#kept.pop();
  }

  #bound({ ef, radius }: BeamGoal): number {
    return this.#kept.size < ef ? Number.POSITIVE_INFINITY : Math.max(this.#kept.topDistance, radius);
  }
}
