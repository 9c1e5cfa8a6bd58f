import { randomBelow, randomFraction } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { type Neighbor, VectorIndex, type VectorQuery } from '../../../src/search/vector/vector-index.ts';
import { encodeVector, type VectorSpec } from '../../../src/search/vector/vector-spec.ts';

export type Point = readonly number[];

export const SPEC: VectorSpec = {
  algorithm: 'HNSW',
  type: 'FLOAT32',
  dimensions: 12,
  metric: 'L2',
  m: 8,
  efConstruction: 32,
  efRuntime: 20,
  epsilon: 0.01,
};

export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

const dot = (a: Point, b: Point): number => a.reduce((sum, x, i) => sum + x * b[i]!, 0);

/** Equal to the index's distance for small integers, whose sums have no rounding errors. */
function distanceOf({ metric, type }: VectorSpec, a: Point, b: Point): number {
  const round = type === 'FLOAT64' ? Number : Math.fround;
  if (metric === 'L2') return round(a.reduce((sum, x, i) => sum + (x - b[i]!) * (x - b[i]!), 0));
  if (metric === 'IP' || dot(a, b) === 0) return round(1 - round(dot(a, b)));
  return round(1 - round(Math.min(1, dot(a, b) / (Math.sqrt(dot(a, a)) * Math.sqrt(dot(b, b))))));
}

/** An index beside a map of the same vectors. */
export class Model {
  readonly spec: VectorSpec;
  readonly index: VectorIndex;
  readonly points = new Map<number, readonly Point[]>();
  readonly random: SeededRandom;

  constructor(spec: Partial<VectorSpec> = {}, seed = 1) {
    this.spec = { ...SPEC, ...spec };
    this.index = new VectorIndex(this.spec);
    this.random = new SeededRandom(seed);
  }

  below(bound: number): number {
    return randomBelow(this.random, bound);
  }

  /** A point that every element type represents exactly. */
  randomPoint(): number[] {
    return times(this.spec.dimensions, () => this.below(256) - (this.spec.type === 'UINT8' ? 0 : 128));
  }

  /** About this fraction of the ids below `bound`. */
  randomFilter(bound: number, fraction: number): Uint32Array {
    return Uint32Array.from(times(bound, id => id).filter(() => randomFraction(this.random) < fraction));
  }

  set(id: number, ...points: Point[]): void {
    const blobs = points.map(point => encodeVector(this.spec, point));
    this.index.set(id, blobs);
    for (const blob of blobs) blob.fill(0xff);
    if (points.length === 0) this.points.delete(id);
    else this.points.set(id, points);
  }

  fill(count: number): this {
    for (let id = 0; id < count; id++) this.set(id, this.randomPoint());
    return this;
  }

  catchUp(): this {
    while (this.index.backlog > 0) this.index.maintain();
    return this;
  }

  query(point: Point, options: Partial<VectorQuery> = {}): VectorQuery {
    return { vector: encodeVector(this.spec, point), among: undefined, accepts: () => true, ...options };
  }

  /** All matching documents in the order of a result. */
  scan(point: Point, { among, accepts }: VectorQuery): Neighbor[] {
    const ids = [...(among ?? this.points.keys())].filter(id => this.points.has(id) && accepts(id));
    const neighbors = ids.map(id => {
      const distances = this.points.get(id)!.map(other => distanceOf(this.spec, point, other));
      return { id, distance: Math.min(...distances.filter(distance => !Number.isNaN(distance))) };
    });
    return neighbors.sort((a, b) => a.distance - b.distance || a.id - b.id);
  }
}
