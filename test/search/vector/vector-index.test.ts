import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { Graph, PENDING } from '../../../src/search/vector/hnsw.ts';
import { VectorStore } from '../../../src/search/vector/vector-store.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { Model, type Point, times } from './model.ts';

const TYPES = ['FLOAT32', 'FLOAT64', 'FLOAT16', 'BFLOAT16', 'INT8', 'UINT8'] as const;
const METRICS = ['L2', 'IP', 'COSINE'] as const;

/** Mostly a new point; sometimes a duplicate, zero, infinite or NaN one. */
function anyPoint(model: Model): Point {
  const point = model.randomPoint();
  const kind = model.below(40);
  if (kind === 0) return point.fill(0);
  if (kind === 1 && model.spec.type.includes('FLOAT'))
    return point.with(0, [NaN, Infinity, -Infinity][model.below(3)]!);
  return (kind < 8 && model.points.get(model.below(20))?.[0]) || point;
}

/** Checks that an exact result equals the scan, and that an approximate one is a subsequence of the right length. */
function checkQuery(model: Model, ids: number): void {
  const point = anyPoint(model);
  const among = model.below(2) === 0 ? undefined : model.randomFilter(ids + 10, [0, 0.1, 0.8][model.below(3)]!);
  const query = model.query(point, { among, accepts: id => id % 17 !== 0 });
  const all = model.scan(point, query);
  const k = [0, 1, 5, 10, 1e6][model.below(5)]!;
  const radius = all[model.below(20)]?.distance ?? Infinity;
  const inside = all.filter(({ distance }) => distance <= radius);
  deepStrictEqual(runAllSteps(model.index.nearest({ ...query, isExact: true }, k)), all.slice(0, k));
  deepStrictEqual(runAllSteps(model.index.within({ ...query, isExact: true }, radius)), inside);
  const nearest = runAllSteps(model.index.nearest(query, k));
  strictEqual(nearest.length, Math.min(k, all.length));
  for (const [found, allowed] of [
    [nearest, all],
    [runAllSteps(model.index.within(query, radius)), inside],
  ] as const) {
    const foundIds = new Set(found.map(({ id }) => id));
    deepStrictEqual(
      found,
      allowed.filter(({ id }) => foundIds.has(id)),
    );
  }
}

function checkHistory(model: Model, ids: number, rounds: number): void {
  model.fill(ids).catchUp();
  for (let round = 0; round < rounds; round++) {
    for (let writes = model.below(30); writes > 0; writes--) {
      const id = model.below(ids);
      const old = model.points.get(id) ?? [];
      model.set(id, ...times(model.below(4), i => (model.below(3) === 0 && old[i]) || anyPoint(model)));
    }
    for (let calls = model.below(4); calls > 0; calls--) model.index.maintain();
    strictEqual(model.index.size, model.points.size);
    checkQuery(model, ids);
  }
}

function checkReadsOwnWrites(): void {
  const model = new Model().fill(700).catchUp();
  for (let id = 0; id < 20; id++) {
    const point = model.randomPoint();
    model.set(id, point);
    ok(runAllSteps(model.index.nearest(model.query(point), 1))[0]!.id === id, 'a write is missing');
  }
}

describe('A vector index', () => {
  it.each(TYPES)('of %s agrees with a scan in each metric', async type => {
    for (const metric of METRICS) {
      const property = fc.property(fc.nat(), fc.integer({ min: 1, max: 140 }), (seed, dimensions) =>
        checkHistory(new Model({ algorithm: 'FLAT', type, metric, dimensions }, seed), 30, 4),
      );
      await fc.assert(property, { numRuns: 3 });
    }
  });

  it.each(METRICS)('with a graph in %s agrees with a scan, at any stage of maintenance', SLOW, async metric => {
    for (const [ids, m] of [
      [4, 1],
      [900, 4],
    ] as const)
      await fc.assert(
        fc.property(fc.nat(), seed => checkHistory(new Model({ metric, m }, seed), ids, 40)),
        { numRuns: 1 },
      );
  });

  it('finds a vector before the graph has it', checkReadsOwnWrites);

  it('has no work for an unchanged vector', () => {
    const model = new Model();
    const [a, b, c] = [model.randomPoint(), model.randomPoint(), model.randomPoint()];
    model.set(0, a, b);
    model.catchUp().set(0, a, b);
    expect(model.index.backlog).toBe(0);
    model.set(0, a, b, c);
    expect(model.index.backlog).toBe(1);
  });

  it('lets searches interleave, and be abandoned', () => {
    const model = new Model({ dimensions: 2048, type: 'FLOAT64', m: 3, efConstruction: 4, efRuntime: 60 });
    const sparse = (): Point => times(8, () => model.below(99)).concat(Array(2040).fill(0));
    for (let id = 0; id < 600; id++) model.set(id, sparse());
    const { index } = model.catchUp();
    const queries = times(3, () => model.query(sparse()));
    const expected = queries.map(query => runAllSteps(index.nearest(query, 60)));
    const searches = queries.map(query => index.nearest(query, 60));
    for (const search of searches) expect(search.next().done).toBe(false);
    expect(searches.slice(0, 2).map(runAllSteps)).toEqual(expected.slice(0, 2));
    expect(runAllSteps(index.nearest(queries[2]!, 60))).toEqual(expected[2]);
  });
});

describe('The checks detect', () => {
  it('a deletion that moves the wrong vector', () => {
    const { swapRemove } = VectorStore.prototype;
    plant(VectorStore.prototype, 'swapRemove', {
      value(this: VectorStore) {
        swapRemove.call(this, 0);
      },
    });
    expect(() => checkHistory(new Model(), 30, 10)).toThrow(/deep-equal/);
  });

  it('a vector that is neither linked nor scanned', () => {
    const { add } = Graph.prototype;
    plant(Graph.prototype, 'add', {
      value(this: Graph, slot: number) {
        add.call(this, slot);
        if (this.liveCount > 0) this.moveFirst(PENDING, this.reserveNode());
      },
    });
    expect(checkReadsOwnWrites).toThrow('a write is missing');
  });
});

it('on the same graph, a larger EPSILON finds all that a smaller one finds', () => {
  const model = new Model({ m: 4, efConstruction: 4, metric: 'COSINE' }).fill(2_000).catchUp();
  let gained = 0;
  for (const point of times(20, () => model.randomPoint())) {
    const idsWith = (epsilon: number): number[] =>
      runAllSteps(model.index.within(model.query(point, { epsilon }), 0.5)).map(({ id }) => id);
    const [fewer, more] = [idsWith(0.001), idsWith(0.1)];
    expect(fewer.filter(id => !more.includes(id))).toEqual([]);
    gained += more.length - fewer.length;
  }
  expect(gained).toBeGreaterThan(0);
});
