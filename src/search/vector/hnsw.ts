import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import type { BitSet } from './bit-set.ts';
import { Fingerprints } from './fingerprints.ts';
import { Layer } from './hnsw-layer.ts';
import { IntTable } from './int-table.ts';
import { slotBytes } from './segment.ts';
import { Sketches } from './sketches.ts';
import { NONE, SlotLists } from './slot-lists.ts';
import { MAX_M, type VectorSpec } from './vector-spec.ts';
import type { VectorStore } from './vector-store.ts';

/** The nodes of a graph that have lost their vectors, in a queue. The oldest are free, and links may lead to the rest. */
class DeadNodes {
  /** For each node, the one that died next. */
  readonly #next = new IntTable(1);
  #oldest = 0;
  #newest = 0;
  #size = 0;
  #freeCount = 0;

  get bytes(): number {
    return this.#next.bytes;
  }

  /** The number of nodes to which links may lead. */
  get linkedCount(): number {
    return this.#size - this.#freeCount;
  }

  get firstFree(): number | undefined {
    return this.#freeCount > 0 ? this.#oldest : undefined;
  }

  /** Makes room for the nodes below a number. @throws RangeError */
  reserve(nodeLimit: number): void {
    this.#next.reserve(nodeLimit);
  }

  add(node: number): void {
    if (this.#size++ === 0) this.#oldest = node;
    else this.#next.set(this.#newest, 0, node);
    this.#newest = node;
  }

  /** Adds a node to which no link leads. */
  addFree(node: number): void {
    if (this.#size++ === 0) this.#newest = node;
    else this.#next.set(node, 0, this.#oldest);
    this.#oldest = node;
    this.#freeCount++;
  }

  /** Allows the reuse of the `count` oldest nodes that were still linked. */
  release(count: number): void {
    this.#freeCount += count;
  }

  /** Removes `firstFree`. */
  takeFree(): number | undefined {
    const node = this.firstFree;
    if (node === undefined) return undefined;
    this.#oldest = this.#next.get(node, 0);
    this.#size--;
    this.#freeCount--;
    return node;
  }
}

/** The list of the vectors that await insertion. */
export const PENDING = 0;
/** The list of the vector that is being inserted. */
export const INSERTING = 1;
/** The list of zero, infinite and NaN vectors. Their distances would mislead the choice of links, so they get none. */
export const DEGENERATE = 2;
/** All further lists are nodes. */
export const FIRST_NODE = 3;

const MIN_M = 2;

/** The `M` that the graph of a field uses. */
export function mOf(spec: VectorSpec): number {
  return Math.min(Math.max(spec.m, MIN_M), MAX_M);
}

/** A graph without its vectors. It names no document, so it cannot make a search return a wrong one. */
export interface Skeleton {
  readonly m: number;
  readonly nodeLimit: number;
  readonly layers: Layer[];
  readonly fingerprints: Fingerprints;
  /** Below `FIRST_NODE` for a vector without a node. */
  readonly nodeOf: (slot: number) => number;
}

/**
 * The state of an HNSW graph (Malkov and Yashunin, arXiv:1603.09320). `GraphBuilder` links it, and `Beam` searches it.
 *
 * A node is a list of slots with the same vector, but for noise (`near-duplicates.ts`). A node whose list is empty is
 * dead. Searches skip it, and its number is reused once no link leads to it.
 */
export class Graph {
  readonly m: number;
  readonly store: VectorStore;
  readonly lists = new SlotLists();
  readonly fingerprints = new Fingerprints();
  readonly sketches: Sketches | undefined;
  /** From the bottom up. */
  layers: Layer[] = [];
  /** All nodes are below this number. */
  nodeLimit = FIRST_NODE;
  liveCount = 0;
  pendingCount = 0;
  dead = new DeadNodes();
  /** The node that has its vector, but not yet all incoming links. */
  linking = NONE;
  /** The visited set of a finished search, for the next one. */
  spareVisited: BitSet | undefined;
  /** During a restore, the nodes from this one on are not in `dead`, even if they have no vector. */
  #unclassified = NONE;

  constructor(spec: VectorSpec, store: VectorStore) {
    this.m = mOf(spec);
    this.store = store;
    this.sketches = Sketches.suit(spec) ? new Sketches(spec, store, this.lists) : undefined;
  }

  /** The memory in use, and what the pending vectors will take. */
  get bytes(): number {
    const { lists, fingerprints, dead, layers, sketches } = this;
    // A row of the bottom layer has 2m + 1 words. The upper layers, `lists` and `dead` add about one each.
    const nodeBytes = 4 * (2 * this.m + 4) + (sketches === undefined ? 0 : slotBytes(sketches.spec));
    const newNodes = Math.max(0, FIRST_NODE + this.liveCount + this.pendingCount - this.nodeLimit);
    const linkBytes = layers.reduce((bytes, { table }) => bytes + table.bytes, 0);
    return lists.bytes + fingerprints.bytes + dead.bytes + linkBytes + (sketches?.bytes ?? 0) + newNodes * nodeBytes;
  }

  /** The fraction of links that are expected to lead to dead nodes. */
  get damage(): number {
    return this.dead.linkedCount / Math.max(1, this.dead.linkedCount + this.liveCount);
  }

  /** Searches cannot use the graph meanwhile. */
  get isRestoring(): boolean {
    return this.#unclassified !== NONE;
  }

  /** Shares this graph's tables, and is valid until the next step of its builder. */
  get skeleton(): Skeleton {
    const { m, nodeLimit, layers, fingerprints, lists, linking } = this;
    const nodeOf = (slot: number): number => (lists.listOf(slot) === linking ? PENDING : lists.listOf(slot));
    return { m, nodeLimit, layers, fingerprints, nodeOf };
  }

  isLive(node: number): boolean {
    return node >= FIRST_NODE && this.lists.first(node) !== NONE;
  }

  /** Makes room for vectors. @throws RangeError */
  fit(slots: number): void {
    this.lists.fit(FIRST_NODE, slots);
    this.fingerprints.fit(slots);
  }

  /** Follows `VectorStore.push`. */
  add(slot: number): void {
    const { bytes, norm } = this.store.view(slot);
    this.fingerprints.pushHashOf(bytes);
    const isRegular = norm > 0 && Number.isFinite(norm);
    this.lists.add(isRegular ? PENDING : DEGENERATE, slot);
    if (isRegular) this.pendingCount++;
  }

  /** Follows `VectorStore.swapRemove`. */
  swapRemove(slot: number, last: number): void {
    const list = this.lists.listOf(slot);
    this.lists.swapRemove(slot, last);
    this.fingerprints.swapRemove(slot);
    this.#countRemoval(list);
  }

  /** Moves a vector of the list `from`, which must have one. */
  moveFirst(from: number, to: number): void {
    this.move(this.lists.first(from), to);
  }

  move(slot: number, to: number): void {
    const from = this.lists.listOf(slot);
    if (to < FIRST_NODE) this.pendingCount++;
    else if (!this.isLive(to)) this.liveCount++;
    this.lists.move(slot, to);
    this.#countRemoval(from);
  }

  /** Allocates the rows of the node that `createNode` will create next. @returns that node. @throws RangeError */
  reserveNode(): number {
    const node = this.dead.firstFree ?? this.nodeLimit;
    this.dead.reserve(node + 1);
    this.lists.fit(node + 1, this.store.length);
    for (let level = 0; ; level++) {
      const layer = this.layers[level] ?? new Layer(this.m, level);
      if (!layer.has(node)) return node;
      layer.table.reserve(layer.rowOf(node) + 1);
      this.layers[level] = layer;
    }
  }

  /** Turns the vector that is being inserted into the reserved node. */
  createNode(): void {
    this.moveFirst(INSERTING, this.dead.takeFree() ?? this.nodeLimit++);
  }

  /** Takes over the nodes of a skeleton, without vectors. @throws RangeError, and then takes none. */
  beginRestore({ nodeLimit, layers }: Skeleton): void {
    this.dead.reserve(nodeLimit);
    this.lists.fit(nodeLimit, this.store.length);
    // This allocates all sketches. Searches also read those of dead nodes.
    this.sketches?.set(nodeLimit - 1, this.store.view(0));
    this.layers = layers;
    this.nodeLimit = nodeLimit;
    this.#unclassified = FIRST_NODE;
  }

  /** Records whether the next restored node is live, dead or free. The last one ends the restore. */
  classifyNode(linked: BitSet): void {
    const node = this.#unclassified++;
    if (this.#unclassified === this.nodeLimit) this.#unclassified = NONE;
    if (this.isLive(node)) return;
    if (linked.has(node)) this.dead.add(node);
    else this.dead.addFree(node);
  }

  /** Makes all vectors pending again, and frees the links. */
  *clear(pace: Pace): Steps<void> {
    for (let node = FIRST_NODE; node < this.nodeLimit;) {
      if (this.isLive(node)) this.moveFirst(node, PENDING);
      else node++;
      if (pace.spend(this.store.distanceNs)) yield;
    }
    this.layers = [];
    this.sketches?.clear();
    this.nodeLimit = FIRST_NODE;
    this.dead = new DeadNodes();
    this.spareVisited = undefined;
    this.lists.trim(FIRST_NODE);
  }

  #countRemoval(list: number): void {
    if (list === PENDING || list === INSERTING) this.pendingCount--;
    else if (list >= FIRST_NODE && !this.isLive(list)) {
      this.liveCount--;
      if (!this.isRestoring || list < this.#unclassified) this.dead.add(list);
    }
  }
}
