import { assert } from '../../lib/assert.ts';
import type { Steps } from '../../lib/steps.ts';
import { Graph, type Skeleton } from './hnsw.ts';
import { GraphBuilder } from './hnsw-builder.ts';
import type { Neighbor } from './ranking.ts';
import { restoreGraph } from './restore-graph.ts';
import { toProbe } from './segment.ts';
import { NONE, SlotLists } from './slot-lists.ts';
import { type Searchable, type VectorQuery, VectorSearch } from './vector-search.ts';
import { type VectorSpec, vectorBytes } from './vector-spec.ts';
import { VectorStore } from './vector-store.ts';

export type { Neighbor, VectorQuery };

export type Blobs = Pick<readonly Uint8Array[], 'length' | 'at'>;

/** A query scans this many vectors about as fast as it searches a graph. */
export const FEW_VECTORS = 1_024;

/** Slots and nodes are signed 32-bit integers. */
const MAX_VECTORS = 2_000_000_000;
/** The heap objects of a store, a graph and their tables. */
const FIXED_BYTES = 4_096;

interface Contents extends Searchable {
  documentCount: number;
  readonly builder: GraphBuilder | undefined;
  restoring?: Steps<void> | undefined;
}

function emptyContents(spec: VectorSpec): Contents {
  const store = new VectorStore(spec);
  const graph = spec.algorithm === 'HNSW' ? new Graph(spec, store) : undefined;
  const builder = graph && new GraphBuilder(spec, graph);
  return { spec, store, documents: new SlotLists(), documentCount: 0, graph, builder };
}

/**
 * The index of one `VECTOR` field (decision 0050). A search sees each `set` at once: it scans the vectors that
 * `maintain` has not yet inserted into the graph.
 *
 * Searches may interleave, and may be abandoned at any step. No search may continue after `set` or `maintain`.
 */
export class VectorIndex {
  readonly spec: VectorSpec;
  /** While this is set, `maintain` does nothing, so no link changes. */
  isPaused = false;
  #contents: Contents;
  /** Until it is restored. The `bytes` of the pending vectors stand for its memory. */
  #inherited: Skeleton | undefined;
  #changes = 0;

  constructor(spec: VectorSpec) {
    this.spec = spec;
    this.#contents = emptyContents(spec);
  }

  /** The number of ids that have a vector. */
  get size(): number {
    return this.#contents.documentCount;
  }

  /** The memory in use once the graph is complete, including what deleted vectors still take. */
  get bytes(): number {
    const { store, documents, graph } = this.#contents;
    return FIXED_BYTES + store.bytes + documents.bytes + (graph?.bytes ?? 0);
  }

  /** The number of insertions and deletions that await `maintain`. */
  get backlog(): number {
    return Math.max(this.#contents.builder?.backlog ?? 0, Number(this.#inherited !== undefined));
  }

  /** Whether `maintain` has work that it may do now. */
  get needsMaintenance(): boolean {
    return !this.isPaused && this.backlog > 0;
  }

  /** Counts deletions, insertions into the graph, and dead nodes that were unlinked. */
  get changes(): number {
    return this.#changes;
  }

  /** The number of vectors that no longer await insertion. */
  get linkedCount(): number {
    const { store, graph } = this.#contents;
    return graph === undefined || graph.liveCount === 0 ? 0 : store.length - graph.pendingCount;
  }

  get isRestoring(): boolean {
    return this.#inherited !== undefined;
  }

  /** Valid until the next step of `maintain`, or forever after `dispose`. Undefined without nodes. */
  get skeleton(): Skeleton | undefined {
    return this.#inherited ?? (this.linkedCount > 0 ? this.#contents.graph!.skeleton : undefined);
  }

  /** Lets `maintain`, which must not have run yet, start from these links. It should first have all its vectors. */
  restore(skeleton: Skeleton): void {
    this.#inherited = skeleton;
  }

  /**
   * Replaces the vectors of a document, whose distance is that of its nearest vector. A vector that is unchanged and at
   * the same position stays in the graph.
   *
   * @param id a small integer: the index takes four bytes for each number below it.
   * @param vectors blobs of `vectorBytes`, which are copied. None deletes the document.
   * @throws RangeError if memory runs out. The index is then unchanged.
   */
  set(id: number, vectors: Blobs): void {
    const { spec, store, documents, graph } = this.#contents;
    const old: number[] = [];
    for (let slot = documents.first(id); slot !== NONE; slot = documents.next(slot)) old.push(slot);
    if (old.length === 0 && vectors.length === 0) return;
    this.#fit(id + 1, store.length + vectors.length);
    for (let i = vectors.length - 1; i >= 0; i--) {
      const vector = vectors.at(i)!;
      this.#checkLength(vector);
      if (i < old.length && store.equals(old[i]!, vector)) {
        documents.move(old[i]!, id);
        old[i] = NONE;
      } else {
        const slot = store.push(toProbe(spec, vector));
        documents.add(id, slot);
        graph?.add(slot);
      }
    }
    // In descending order, so that no removal moves a slot that is yet to be removed.
    for (const slot of old.sort((a, b) => b - a)) if (slot !== NONE) this.#remove(slot);
    this.#contents.documentCount += Math.sign(vectors.length) - Math.sign(old.length);
    if (store.length === 0) this.#clear();
  }

  /** The `k` nearest documents, or all if there are fewer, by ascending distance and id. */
  nearest(query: VectorQuery, k: number): Steps<readonly Neighbor[]> {
    this.#checkLength(query.vector);
    return new VectorSearch(this.#contents, query, k, Number.POSITIVE_INFINITY).run();
  }

  /** The documents at a distance of at most `radius`, by ascending distance and id. */
  within(query: VectorQuery, radius: number): Steps<readonly Neighbor[]> {
    this.#checkLength(query.vector);
    return new VectorSearch(this.#contents, query, Number.POSITIVE_INFINITY, radius).run();
  }

  /** One step of work on the backlog. @throws RangeError if memory runs out. The index remains usable. */
  maintain(): void {
    const { graph, builder } = this.#contents;
    if (graph === undefined || !this.needsMaintenance) return;
    if (this.#inherited === undefined) {
      const before = graph.pendingCount + graph.dead.linkedCount;
      builder!.step();
      this.#changes += Math.max(0, before - graph.pendingCount - graph.dead.linkedCount);
    } else {
      this.#contents.restoring ??= restoreGraph(graph, this.#inherited);
      if (this.#contents.restoring.next().done) this.#inherited = this.#contents.restoring = undefined;
    }
  }

  /** Frees the memory for the ids from `idLimit` on, which must have no vectors. */
  trim(idLimit: number): void {
    this.#contents.documents.trim(idLimit);
  }

  /** Empties the index, and leaves its memory to the garbage collector. */
  dispose(): void {
    this.#inherited = undefined;
    this.#clear();
  }

  #clear(): void {
    this.#contents.store.clear();
    this.#contents.graph?.sketches?.clear();
    this.#contents = emptyContents(this.spec);
  }

  #checkLength(vector: Uint8Array): void {
    assert(vector.length === vectorBytes(this.spec), 'Cannot use a vector of the wrong length');
  }

  #fit(ids: number, slots: number): void {
    const { store, documents, graph } = this.#contents;
    assert(slots <= MAX_VECTORS, 'Cannot index a vector: a field has at most two billion in one shard');
    store.fit(slots);
    documents.fit(ids, slots);
    graph?.fit(slots);
  }

  #remove(slot: number): void {
    const { store, documents, graph } = this.#contents;
    this.#changes++;
    store.swapRemove(slot);
    documents.swapRemove(slot, store.length);
    graph?.swapRemove(slot, store.length);
  }
}
