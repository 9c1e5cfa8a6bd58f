import type { Steps } from '../../lib/steps.ts';
import { COST, Pace } from '../../lib/time-slices.ts';
import { BitSet } from './bit-set.ts';
import type { Fingerprints } from './fingerprints.ts';
import { FIRST_NODE, type Graph, PENDING, type Skeleton } from './hnsw.ts';
import { NONE } from './slot-lists.ts';

/** Fingerprints have no secret key, so clients can make them collide. Such vectors are inserted again. */
const MAX_PROBES = 64;
/** Computing a sketch takes about as long as this many distances. */
const SKETCH_DISTANCES = 4;

/** A hash table from the fingerprints of a skeleton to its nodes, with linear probing. */
class NodeFinder {
  readonly #skeleton: Skeleton;
  /** Slots of the skeleton plus one. */
  readonly #buckets: Int32Array;

  constructor(skeleton: Skeleton) {
    this.#skeleton = skeleton;
    this.#buckets = new Int32Array(2 * skeleton.fingerprints.length + MAX_PROBES);
  }

  add(slot: number): void {
    const bucket = this.#bucketOf(this.#skeleton.fingerprints, slot);
    if (bucket !== NONE && this.#skeleton.nodeOf(slot) >= FIRST_NODE) this.#buckets[bucket] = slot + 1;
  }

  nodeOf(fingerprints: Fingerprints, slot: number): number {
    const bucket = this.#bucketOf(fingerprints, slot);
    return bucket === NONE || this.#buckets[bucket] === 0 ? NONE : this.#skeleton.nodeOf(this.#buckets[bucket]! - 1);
  }

  #bucketOf(fingerprints: Fingerprints, slot: number): number {
    const known = this.#skeleton.fingerprints;
    const low = fingerprints.lowOf(slot);
    const first = Math.floor(((low >>> 0) / 2 ** 32) * 2 * known.length);
    for (let bucket = first; bucket < first + MAX_PROBES; bucket++) {
      const other = this.#buckets[bucket]! - 1;
      if (other < 0 || (known.lowOf(other) === low && known.highOf(other) === fingerprints.highOf(slot))) return bucket;
    }
    return NONE;
  }
}

/**
 * Gives a graph without nodes the links of a skeleton, and moves each pending vector to the node that had its
 * fingerprint. The remaining nodes are dead, so a stale skeleton looks like a graph after some writes, which
 * `GraphBuilder` repairs or rebuilds. Vectors may be added and deleted between the steps.
 */
export function* restoreGraph(graph: Graph, skeleton: Skeleton): Steps<void> {
  const { store, lists, fingerprints, sketches } = graph;
  if (store.length === 0 || skeleton.fingerprints.length === 0) return;
  const pace = new Pace();
  const finder = new NodeFinder(skeleton);
  const linked = new BitSet(skeleton.nodeLimit);
  yield* pace.inBlocks(0, skeleton.fingerprints.length, COST.element, (from, to) => {
    for (let slot = from; slot < to; slot++) finder.add(slot);
  });

  function match(slot: number): void {
    const node = lists.listOf(slot) === PENDING ? finder.nodeOf(fingerprints, slot) : NONE;
    if (node === NONE) return;
    graph.move(slot, node);
    sketches?.set(node, store.view(slot));
    for (const layer of graph.layers) {
      if (!layer.has(node)) return;
      for (const link of layer.linksOf(node)) linked.add(link);
    }
  }

  graph.beginRestore(skeleton);
  // A deletion moves the last vector to a lower slot, so in this order none is missed.
  for (let slot = store.length - 1; slot >= 0; slot = Math.min(slot, store.length) - 1) {
    match(slot);
    if (pace.spend(COST.lookup + SKETCH_DISTANCES * store.distanceNs)) yield;
  }
  while (graph.isRestoring) {
    graph.classifyNode(linked);
    if (pace.spend(COST.element)) yield;
  }
}
