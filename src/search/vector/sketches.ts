import { type Batch, type Probe, quantizedView, toProbe } from './segment.ts';
import { NONE, type SlotLists } from './slot-lists.ts';
import type { VectorSpec } from './vector-spec.ts';
import { VectorStore } from './vector-store.ts';

/** A shorter vector is read almost as fast as its sketch. */
const MIN_DIMENSIONS = 128;

/**
 * An 8-bit copy of each node's direction. A graph search mostly waits for memory, and rejects most nodes that it
 * visits. A sketch rejects them with a quarter of the bytes. The remaining nodes get their exact distance.
 *
 * Rounding changes each element by a standard deviation of 1/√12. So for sketches a and b, 1/|a| + 1/|b| is 3.5 to 5
 * standard deviations of their cosine. With that margin, data that quantizes badly costs time rather than recall.
 */
export class Sketches {
  readonly spec: VectorSpec;
  readonly #vectorSpec: VectorSpec;
  readonly #vectors: VectorStore;
  readonly #lists: SlotLists;
  /** Its slots are nodes. */
  readonly #codes: VectorStore;

  static suit({ type, dimensions }: VectorSpec): boolean {
    return type === 'FLOAT32' && dimensions >= MIN_DIMENSIONS;
  }

  /** @param lists each node's slots in `vectors`. */
  constructor(spec: VectorSpec, vectors: VectorStore, lists: SlotLists) {
    this.spec = { ...spec, type: 'INT8', metric: 'COSINE' };
    this.#vectorSpec = spec;
    this.#vectors = vectors;
    this.#lists = lists;
    this.#codes = new VectorStore(this.spec);
  }

  get bytes(): number {
    return this.#codes.bytes;
  }

  sketchOf(vector: Probe): Probe {
    return toProbe(this.spec, quantizedView(this.#vectorSpec, vector).slice());
  }

  /** @throws RangeError if memory runs out. */
  set(node: number, vector: Probe): void {
    this.#codes.fit(Math.max(node + 1, this.#codes.length));
    this.#codes.write(node, toProbe(this.spec, quantizedView(this.#vectorSpec, vector)));
  }

  clear(): void {
    this.#codes.clear();
  }

  /** Keeps the nodes that may be within `bound` of a probe. @param norm of the probe itself, not of its sketch. */
  filter(nodes: Batch, sketch: Probe, norm: number, bound: number): void {
    if (sketch.norm === 0) return;
    this.#codes.measure(sketch, nodes);
    const { slots, count, distances, norms } = nodes;
    const probeMargin = 1 / sketch.norm;
    nodes.count = 0;
    for (let i = 0; i < count; i++) {
      const maxCosine = 1 - distances[i]! + probeMargin + 1 / norms[i]!;
      if (this.#distanceAt(maxCosine, norm, slots[i]!) <= bound) slots[nodes.count++] = slots[i]!;
    }
  }

  #distanceAt(cosine: number, probeNorm: number, node: number): number {
    if (this.#vectorSpec.metric === 'COSINE') return 1 - cosine;
    const slot = this.#lists.first(node);
    if (slot === NONE) return Number.POSITIVE_INFINITY;
    const norm = this.#vectors.normOf(slot);
    const dot = cosine * probeNorm * norm;
    return this.#vectorSpec.metric === 'IP' ? 1 - dot : probeNorm * probeNorm + norm * norm - 2 * dot;
  }
}
