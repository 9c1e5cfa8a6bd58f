import type { Steps } from '../../lib/steps.ts';
import { Pace } from '../../lib/time-slices.ts';
import { Beam, type BeamGoal, DESCENT, nearestNodes } from './beam.ts';
import { FIRST_NODE, type Graph, INSERTING, PENDING } from './hnsw.ts';
import type { Layer } from './hnsw-layer.ts';
import { duplicateAmong } from './near-duplicates.ts';
import type { Neighbor } from './ranking.ts';
import type { Probe } from './segment.ts';
import { NONE } from './slot-lists.ts';
import { MAX_EF_CONSTRUCTION, type VectorSpec } from './vector-spec.ts';

/** A sweep reads all links, so it waits until this fraction of the nodes is dead. */
const SWEEP_DAMAGE = 1 / 256;
/** Beyond this fraction of dead nodes, a new graph is cheaper than the repair. */
const REBUILD_DAMAGE = 1 / 2;
/** A graph that has shrunk to this fraction of its peak is rebuilt, to free its tables. */
const REBUILD_OCCUPANCY = 1 / 4;
/** Limits the candidates of a repair, which are measured in one step. */
const MAX_RANKED = 1024;

/**
 * Inserts the pending vectors into a graph, and repairs it after deletions.
 *
 * Links are one-way, so those that lead to a dead node are unknown. A sweep over all nodes replaces them. No new link
 * leads to a node that was dead when the sweep began, so those nodes are free when it ends.
 *
 * Between two steps any vector may be deleted or change its slot. So only node numbers and copies of vectors are held
 * across a `yield`.
 */
export class GraphBuilder {
  readonly #graph: Graph;
  readonly #spec: VectorSpec;
  readonly #goal: BeamGoal;
  readonly #pace = new Pace();
  #work: Steps<void> | undefined;

  constructor(spec: VectorSpec, graph: Graph) {
    this.#graph = graph;
    this.#spec = spec;
    this.#goal = nearestNodes(Math.min(Math.max(spec.efConstruction, graph.m), MAX_EF_CONSTRUCTION));
  }

  /** The number of vectors to insert and of dead nodes to unlink. */
  get backlog(): number {
    const { pendingCount, damage, dead } = this.#graph;
    const hasWork = this.#work !== undefined || this.#needsRebuild();
    return Math.max(pendingCount + (damage > SWEEP_DAMAGE ? dead.linkedCount : 0), Number(hasWork));
  }

  /** @throws RangeError if memory runs out. A later step tries again. */
  step(): void {
    const work = this.#work ?? this.#catchUp();
    this.#work = undefined;
    if (!work.next().done) this.#work = work;
  }

  /** Repair comes first: under more writes than it can follow, the graph becomes smaller rather than worse. */
  *#catchUp(): Steps<void> {
    const graph = this.#graph;
    while (this.backlog > 0) {
      if (this.#needsRebuild()) yield* graph.clear(this.#pace);
      else if (graph.damage > SWEEP_DAMAGE) yield* this.#sweep();
      else yield* this.#insert();
      if (this.#pace.spend(0)) yield;
    }
  }

  #needsRebuild(): boolean {
    const { damage, liveCount, nodeLimit } = this.#graph;
    return damage > REBUILD_DAMAGE || liveCount < REBUILD_OCCUPANCY * (nodeLimit - FIRST_NODE);
  }

  *#insert(): Steps<void> {
    const graph = this.#graph;
    const node = graph.reserveNode();
    if (graph.lists.first(INSERTING) === NONE) graph.moveFirst(PENDING, INSERTING);
    const probe = this.#copyOf(INSERTING);
    graph.sketches?.set(node, probe);
    const beam = new Beam(graph, probe, this.#pace);
    let found: readonly Neighbor[] = [];
    for (const layer of graph.layers.toReversed()) {
      found = yield* beam.search(layer, layer.has(node) ? this.#goal : DESCENT);
      if (layer.has(node)) layer.setLinks(node, yield* this.#select(found, [], graph.m));
    }
    if (graph.lists.first(INSERTING) === NONE) return;
    // If all candidates have died meanwhile, the next insertion starts over with this vector.
    if (graph.liveCount > 0 && graph.layers[0]!.linksOf(node).length === 0) return;
    const duplicate = duplicateAmong(this.#spec, graph, found, probe);
    if (duplicate !== undefined) return graph.moveFirst(INSERTING, duplicate.id);
    graph.createNode();
    graph.linking = node;
    for (const layer of graph.layers)
      if (layer.has(node)) for (const neighbor of layer.linksOf(node)) yield* this.#link(layer, neighbor, node);
    graph.linking = NONE;
  }

  /** Adds a link. If `from` then has too many, it keeps the most diverse. */
  *#link(layer: Layer, from: number, to: number): Steps<void> {
    const links = layer.linksOf(from);
    if (links.includes(to) || !this.#graph.isLive(from)) return;
    links.push(to);
    if (links.length <= layer.maxLinks) layer.setLinks(from, links);
    else layer.setLinks(from, yield* this.#select(this.#rank(from, links), [], layer.maxLinks));
  }

  *#sweep(): Steps<void> {
    const graph = this.#graph;
    const count = graph.dead.linkedCount;
    for (let level = graph.layers.length - 1; level >= 0; level--) {
      const layer = graph.layers[level]!;
      for (let row = 0; row <= layer.rowOf(graph.nodeLimit); row++) {
        if (this.#needsRebuild()) return;
        const node = layer.nodeAt(row);
        if (graph.isLive(node) && !layer.linksOf(node).every(link => graph.isLive(link)))
          yield* this.#repair(level, node);
        if (this.#pace.spend(this.#graph.store.distanceNs)) yield;
      }
    }
    graph.dead.release(count);
  }

  /** Replaces a node's dead links by their neighbors, or through a new search if it has lost many. */
  *#repair(level: number, node: number): Steps<void> {
    const graph = this.#graph;
    const layer = graph.layers[level]!;
    const before = layer.linksOf(node);
    const kept = before.filter(link => graph.isLive(link));
    const lost = before.filter(link => !graph.isLive(link));
    const found =
      lost.length < kept.length && lost.length * layer.maxLinks <= MAX_RANKED
        ? this.#rank(node, new Set(lost.flatMap(link => layer.linksOf(link))))
        : yield* new Beam(graph, this.#copyOf(node), this.#pace).descendTo(level, this.#goal);
    const candidates = found.filter(({ id }) => id !== node && !kept.includes(id));
    const links = yield* this.#select(candidates, kept, Math.max(before.length, graph.m));
    // All candidates may have died meanwhile, and no sweep would return to a node without links.
    if (links.length === 0 && candidates.length > 0 && graph.isLive(node)) return yield* this.#repair(level, node);
    layer.setLinks(node, links);
    for (const neighbor of links.slice(kept.length)) yield* this.#link(layer, neighbor, node);
  }

  /** The live nodes of `others`, by ascending distance from the live `node`. */
  #rank(node: number, others: Iterable<number>): Neighbor[] {
    const { store, lists } = this.#graph;
    const probe = store.view(lists.first(node));
    const ranked: Neighbor[] = [];
    for (const id of others)
      if (this.#graph.isLive(id)) ranked.push({ id, distance: store.distance(probe, lists.first(id)) });
    this.#pace.add(ranked.length * this.#graph.store.distanceNs);
    return ranked.sort((a, b) => a.distance - b.distance);
  }

  /** Extends `kept` to at most `max` links that lead in different directions (algorithm 4 of the HNSW paper). */
  *#select(ascending: readonly Neighbor[], kept: readonly number[], max: number): Steps<number[]> {
    const links = [...kept];
    for (let i = 0; i < ascending.length && links.length < max; i++) {
      const candidate = ascending[i]!;
      if (this.#graph.isLive(candidate.id) && !this.#isCovered(candidate, links)) links.push(candidate.id);
      if (this.#pace.spend(0)) yield;
    }
    return links;
  }

  /** Whether one of a node's links is nearer to the candidate than the node itself. */
  #isCovered({ id, distance }: Neighbor, links: readonly number[]): boolean {
    const { store, lists } = this.#graph;
    const probe = store.view(lists.first(id));
    for (const link of links) {
      const slot = lists.first(link);
      this.#pace.add(this.#graph.store.distanceNs);
      if (slot !== NONE && store.distance(probe, slot) < distance) return true;
    }
    return false;
  }

  #copyOf(list: number): Probe {
    const { bytes, norm } = this.#graph.store.view(this.#graph.lists.first(list));
    return { bytes: bytes.slice(), norm };
  }
}
