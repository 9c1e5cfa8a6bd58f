import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { Graph } from '../../../src/search/vector/hnsw.ts';
import { Layer } from '../../../src/search/vector/hnsw-layer.ts';
import { Sketches } from '../../../src/search/vector/sketches.ts';
import type { VectorQuery } from '../../../src/search/vector/vector-index.ts';
import { VectorStore } from '../../../src/search/vector/vector-store.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { Model, type Point, times } from './model.ts';

const SIZE = 1500;
const QUERIES = 30;

/** Counts the distances that are computed during the running test. */
function countDistances(): { count: number } {
  const counter = { count: 0 };
  const { distance, measure } = VectorStore.prototype;
  plant(VectorStore.prototype, 'measure', {
    value(this: VectorStore, ...[probe, batch]: Parameters<typeof measure>) {
      counter.count += batch.count;
      measure.call(this, probe, batch);
    },
  });
  plant(VectorStore.prototype, 'distance', {
    value(this: VectorStore, ...args: Parameters<typeof distance>) {
      counter.count++;
      return distance.apply(this, args);
    },
  });
  return counter;
}

/** The recall at ten, and the distances per query. */
function measure(model: Model, options: Partial<VectorQuery> = {}, point = (): Point => model.randomPoint()) {
  const queries = times(QUERIES, () => model.query(point(), options));
  const bounds = queries.map(query => runAllSteps(model.index.nearest({ ...query, isExact: true }, 10))[9]!.distance);
  const distances = countDistances();
  const hits = queries.flatMap((query, i) =>
    runAllSteps(model.index.nearest(query, 10)).filter(({ distance }) => distance <= bounds[i]!),
  );
  return { recall: hits.length / (10 * QUERIES), cost: distances.count / QUERIES };
}

/** The limit on the cost shows that the recall does not come from a scan. */
function expectGood({ recall, cost }: ReturnType<typeof measure>, maxCost = SIZE / 4): void {
  expect(recall, 'recall').toBeGreaterThan(0.9);
  expect(cost, 'cost').toBeLessThan(maxCost);
}

function churn(model: Model, writes: number, writesPerMaintain: number): Model {
  for (let i = 1; i <= writes; i++) {
    model.set(model.below(SIZE), model.randomPoint());
    if (i % writesPerMaintain === 0) times(5, () => model.index.maintain());
  }
  return model;
}

function builtWithGraph(): { model: Model; graph: Graph } {
  const add = vi.spyOn(Graph.prototype, 'add');
  onTestFinished(() => add.mockRestore());
  return { model: new Model().fill(SIZE).catchUp(), graph: add.mock.contexts[0] as Graph };
}

describe('HNSW finds nine of the ten nearest', () => {
  it.each(['L2', 'IP', 'COSINE'] as const)('in %s, also with a filter or a radius', metric => {
    const model = new Model({ metric }).fill(SIZE).catchUp();
    expectGood(measure(model));
    expectGood(measure(model, { among: model.randomFilter(SIZE, 0.6) }), SIZE / 3);
    expectGood(measure(model, { among: model.randomFilter(SIZE, 0.02) }), SIZE / 25);
    const point = model.randomPoint();
    const radius = model.scan(point, model.query(point))[99]!.distance;
    const distances = countDistances();
    const found = runAllSteps(model.index.within(model.query(point), radius));
    expectGood({ recall: found.length / 100, cost: distances.count }, SIZE / 2);
  });

  it('if a filter excludes the surroundings of the query, at about twice the cost of a scan', SLOW, () => {
    const model = new Model().fill(SIZE).catchUp();
    const point = model.randomPoint();
    const among = Uint32Array.from(model.scan(point, model.query(point)).slice(-600), ({ id }) => id).sort();
    expectGood(
      measure(model, { among }, () => point),
      2.1 * among.length,
    );
  });

  it('under updates, and reuses the nodes', SLOW, () => {
    const { model, graph } = builtWithGraph();
    expectGood(measure(churn(model, 2 * SIZE, 3)));
    expect(graph.nodeLimit).toBeLessThan(1.1 * SIZE);
  });

  it('while maintenance falls behind, and afterwards', SLOW, () => {
    const { model, graph } = builtWithGraph();
    for (const writes of [SIZE / 10, SIZE / 5, 3 * SIZE]) expectGood(measure(churn(model, writes, 100)), SIZE + 1);
    expect(model.index.backlog).toBeGreaterThan(SIZE / 2);
    expect(graph.store.length).toBe(SIZE);
    expectGood(measure(model.catchUp()));
    expect(graph.nodeLimit).toBeLessThan(1.1 * SIZE);
  });

  it('where nearly all vectors of a region have been deleted', SLOW, () => {
    const model = new Model({ dimensions: 2 }).fill(SIZE).catchUp();
    for (const [id, [point]] of model.points) if (Math.abs(point![0]!) < 55 && id % 20 !== 0) model.set(id);
    expectGood(measure(model.catchUp()));
  });

  it.each([1, SIZE])('after 99 percent are deleted, %i at a time, and frees their nodes', SLOW, batch => {
    const { model, graph } = builtWithGraph();
    for (let id = SIZE / 100; id < SIZE; id++) {
      model.set(id);
      if (id % batch === 0) model.catchUp();
    }
    expectGood(measure(model));
    model.catchUp();
    expect(graph.nodeLimit).toBeLessThan(SIZE / 10);
    expectGood(measure(model.fill(SIZE).catchUp()));
  });

  it.each(['L2', 'COSINE'] as const)('in %s among duplicate, zero, infinite and NaN vectors', SLOW, metric => {
    const model = new Model({ metric });
    const common = times(5, () => model.randomPoint());
    const copy = (id: number): Point => common[id % 5]!.map(x => (metric === 'L2' ? x : (x * id) / 7));
    for (let id = 0; id < 2 * SIZE; id++) model.set(id, id % 2 === 0 ? model.randomPoint() : copy(id));
    for (let id = 0; id < 6; id++) model.set(id, model.randomPoint().fill([0, NaN, Infinity][id % 3]!));
    expectGood(measure(model.catchUp()));
    const query = model.query(common[1]!, { accepts: id => id > 1000 && id < 2000 });
    expect(runAllSteps(model.index.within(query, 1e-5))).toHaveLength(100);
  });
});

describe('Near-duplicates', () => {
  it.each(['L2', 'IP'] as const)('share a node in %s, and keep their own distances', SLOW, metric => {
    const model = new Model({ metric });
    const scaled = (point: Point): Point => point.map(x => x / Math.hypot(...point));
    const common = times(5, () => model.randomPoint());
    const copy = (id: number): Point => common[id % 5]!.map(x => x + model.below(100) / 20_000);
    for (let id = 0; id < 1_000; id++) model.set(id, scaled(id % 2 === 0 ? model.randomPoint() : copy(id)));
    const { index } = model.catchUp();
    expect(index.skeleton!.nodeLimit).toBeLessThan(520);
    for (let id = 0; id < 100; id++) {
      const query = model.query(model.points.get(id)![0]!);
      const [nearest] = runAllSteps(index.nearest({ ...query, isExact: true }, 1));
      expect(runAllSteps(index.within(query, nearest!.distance))).toContainEqual(nearest);
    }
  });

  it('are not assumed for distinct vectors far from the origin', () => {
    const model = new Model();
    for (let id = 0; id < 100; id++)
      model.set(
        id,
        model.randomPoint().map(x => x + 1e6),
      );
    expect(model.catchUp().index.skeleton!.nodeLimit).toBeGreaterThan(100);
  });
});

describe('Sketches', () => {
  it.each([
    ['COSINE', 0],
    ['IP', 0],
    ['L2', 0],
    ['L2', 20_000],
  ] as const)('do not change the results in %s, for vectors around %i', (metric, offset) => {
    const model = new Model({ metric, dimensions: 130, m: 4, efConstruction: 8 });
    const point = (): Point => model.randomPoint().map(x => x + offset);
    for (let id = 0; id < 600; id++) model.set(id, point());
    const { index } = model.catchUp();
    const queries = [...times(20, point), Array(130).fill(0)].map(each => model.query(each));
    const results = () => queries.map(query => runAllSteps(index.nearest(query, 10)));
    const withSketches = results();
    const filter = vi.fn();
    plant(Sketches.prototype, 'filter', { value: filter });
    expect(withSketches).toEqual(results());
    expect(filter).toHaveBeenCalled();
  });
});

describe('The checks detect', () => {
  it('a repair that only drops dead links', SLOW, () => {
    const { model, graph } = builtWithGraph();
    const { setLinks } = Layer.prototype;
    plant(Layer.prototype, 'setLinks', {
      value(this: Layer, node: number) {
        const live = this.linksOf(node).filter(link => graph.isLive(link));
        setLinks.call(this, node, live);
      },
    });
    for (let id = 0; id < 0.6 * SIZE; id++) {
      model.set(id);
      if (id % 100 === 99) model.catchUp();
    }
    expect(() => expectGood(measure(model))).toThrow('recall');
  });
});
