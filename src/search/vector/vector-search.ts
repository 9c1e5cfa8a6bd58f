import type { Steps } from '../../lib/steps.ts';
import { Pace } from '../../lib/time-slices.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { positionIn } from '../query/ids.ts';
import { Beam, type BeamGoal } from './beam.ts';
import { BitSet } from './bit-set.ts';
import { DEGENERATE, type Graph, INSERTING, PENDING } from './hnsw.ts';
import { leastDistanceIn } from './near-duplicates.ts';
import { type Neighbor, Ranking } from './ranking.ts';
import { type Probe, toProbe } from './segment.ts';
import { NONE, type SlotLists } from './slot-lists.ts';
import type { VectorSpec } from './vector-spec.ts';
import type { VectorStore } from './vector-store.ts';

export interface VectorQuery {
  /** A blob of `vectorBytes`, which must not change during the search. */
  readonly vector: Uint8Array;
  /** The ascending ids that a filter allows. Some may have no vector. */
  readonly among: Uint32Array | undefined;
  /** A further filter, which should be cheap and rarely false. */
  accepts(id: number): boolean;
  /** Pays for the candidates and the results. */
  readonly memory?: MemoryAccount;
  /** Overrides `efRuntime`. */
  readonly ef?: number | undefined;
  readonly epsilon?: number | undefined;
  /** Ignores the graph, so that the result depends only on the ids and their vectors. */
  readonly isExact?: boolean | undefined;
}

/** The parts of an index that a search reads. */
export interface Searchable {
  readonly spec: VectorSpec;
  readonly store: VectorStore;
  /** The slots of each id. */
  readonly documents: SlotLists;
  readonly documentCount: number;
  readonly graph: Graph | undefined;
}

/** A graph with a greater fraction of dead nodes is not used. */
const MAX_DAMAGE = 1 / 4;
/** Up to this many vectors are always searched exactly. */
const MAX_ALWAYS_EXACT = 512;
const UNLIMITED = Number.POSITIVE_INFINITY;

/**
 * One query for the `limit` nearest documents within `radius`; one of the two is infinite.
 *
 * It uses the graph if that should take fewer distances than a scan. The estimate fails if a filter excludes the
 * query's surroundings, so the query switches to the scan once the graph has cost as much.
 */
export class VectorSearch {
  readonly #index: Searchable;
  readonly #query: VectorQuery;
  readonly #limit: number;
  readonly #radius: number;
  readonly #probe: Probe;
  readonly #pace = new Pace();
  /** The number of distances in a scan. */
  readonly #scanCost: number;

  constructor(index: Searchable, query: VectorQuery, limit: number, radius: number) {
    this.#index = index;
    this.#query = query;
    this.#limit = limit;
    this.#radius = radius;
    this.#probe = toProbe(index.spec, query.vector);
    this.#scanCost = index.store.length * Math.min(1, (query.among?.length ?? UNLIMITED) / index.documentCount);
  }

  *run(): Steps<readonly Neighbor[]> {
    if (this.#limit === 0 || this.#index.documentCount === 0) return [];
    const ranking = (yield* this.#approximate()) ?? (yield* this.#scan());
    return yield* ranking.drain();
  }

  /** The work so far. */
  get #distances(): number {
    return this.#pace.totalNs / this.#index.store.distanceNs;
  }

  *#scan(): Steps<Ranking> {
    const ranking = new Ranking(this.#limit, this.#radius, this.#query.memory);
    for (let at = this.#scanStep(ranking, 0); at !== NONE; at = this.#scanStep(ranking, at)) yield;
    return ranking;
  }

  /** @param from a position in the filter, or without one a slot. @returns where to continue, or `NONE`. */
  #scanStep(ranking: Ranking, from: number): number {
    const { store, documents } = this.#index;
    const { among } = this.#query;
    const end = among?.length ?? store.length;
    for (let at = from; at < end; at++) {
      if (this.#pace.spend(0)) return at;
      const slot = among === undefined ? at : documents.first(among[at]!);
      if (slot !== NONE && documents.isFirst(slot)) this.#rankDocument(ranking, slot);
      else this.#pace.add(store.distanceNs);
    }
    return NONE;
  }

  /** @returns undefined if a scan is needed. */
  *#approximate(): Steps<Ranking | undefined> {
    const { graph, spec, store, documentCount } = this.#index;
    if (graph === undefined || graph.isRestoring || graph.liveCount === 0 || graph.damage > MAX_DAMAGE)
      return undefined;
    if (this.#query.isExact || this.#scanCost <= MAX_ALWAYS_EXACT) return undefined;
    if (!Number.isFinite(this.#probe.norm) || Math.min(this.#limit, this.#radius) === UNLIMITED) return undefined;
    const minEf = this.#limit === UNLIMITED ? 2 * graph.m : (this.#limit * store.length) / documentCount;
    const costPerCandidate = (graph.m * store.length) / this.#scanCost;
    // More candidates make up for the dead links.
    let ef = Math.round(Math.max(this.#query.ef ?? spec.efRuntime, minEf) * (1 + 4 * graph.damage));
    for (; this.#distances + ef * costPerCandidate + graph.pendingCount < this.#scanCost; ef *= 4) {
      const ranking = yield* this.#searchGraph(graph, ef);
      if (ranking !== undefined) return ranking;
    }
    return undefined;
  }

  /** @returns undefined if the graph has cost too much or given too few documents. */
  *#searchGraph(graph: Graph, ef: number): Steps<Ranking | undefined> {
    const { spec, store, documentCount } = this.#index;
    const unranked = [PENDING, INSERTING, DEGENERATE];
    if (graph.linking !== NONE) unranked.push(graph.linking);
    const beam = new Beam(graph, this.#probe, this.#pace, this.#query.memory);
    const nodes = yield* beam.descendTo(0, this.#goal(graph, ef, unranked));
    if (nodes.length < ef || this.#distances >= this.#scanCost) return undefined;
    const ranking = new Ranking(this.#limit, this.#radius, this.#query.memory);
    const seen = store.length > documentCount ? new BitSet(store.length) : undefined;
    for (const node of nodes)
      if (leastDistanceIn(spec, graph, node, this.#probe) <= ranking.bound)
        yield* this.#rankList(ranking, graph.lists, node.id, seen);
    if (this.#limit !== UNLIMITED && !ranking.isFull) return undefined;
    for (const list of unranked) yield* this.#rankList(ranking, graph.lists, list, seen);
    return ranking;
  }

  /** @param unranked receives the nodes whose first document is filtered out, but which have further ones. */
  #goal({ lists, linking }: Graph, ef: number, unranked: number[]): BeamGoal {
    const admits = (node: number): boolean => {
      if (node === linking) return false;
      const slot = lists.first(node);
      const id = this.#index.documents.listOf(slot);
      if (this.#isAmong(id) && this.#query.accepts(id)) return true;
      if (lists.next(slot) !== NONE) unranked.push(node);
      return false;
    };
    const margin = Math.abs(this.#radius) * (this.#query.epsilon ?? this.#index.spec.epsilon);
    const radius = this.#limit === UNLIMITED ? this.#radius + margin : Number.NEGATIVE_INFINITY;
    return { ef, radius, admits, maxNs: Math.ceil(this.#scanCost) * this.#index.store.distanceNs };
  }

  /** @param seen the first slots of the documents ranked so far, if a document can be in several lists. */
  *#rankList(ranking: Ranking, lists: SlotLists, list: number, seen: BitSet | undefined): Steps<void> {
    const { store, documents } = this.#index;
    for (let slot = lists.first(list); slot !== NONE; slot = lists.next(slot)) {
      const id = documents.listOf(slot);
      const first = documents.first(id);
      if (this.#isAmong(id) && (seen === undefined || seen.add(first))) this.#rankDocument(ranking, first);
      else this.#pace.add(store.distanceNs);
      if (this.#pace.spend(0)) yield;
    }
  }

  #rankDocument(ranking: Ranking, firstSlot: number): void {
    const { store, documents } = this.#index;
    let distance = UNLIMITED;
    for (let slot = firstSlot; slot !== NONE; slot = documents.next(slot)) {
      distance = Math.min(distance, store.distance(this.#probe, slot));
      this.#pace.add(store.distanceNs);
    }
    const id = documents.listOf(firstSlot);
    if (distance <= ranking.bound && this.#query.accepts(id)) ranking.add(id, distance);
  }

  #isAmong(id: number): boolean {
    const { among } = this.#query;
    return among === undefined || positionIn(among, id) >= 0;
  }
}
