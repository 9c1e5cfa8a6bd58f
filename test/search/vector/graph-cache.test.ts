import { describe, expect, it } from 'vitest';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { encodeSkeleton, SkeletonDecoder } from '../../../src/search/vector/graph-file.ts';
import { FEW_VECTORS, VectorIndex } from '../../../src/search/vector/vector-index.ts';
import { ShardMemory } from '../../../src/strong/keyspace/shards/shard-memory.ts';
import { ShardedNodes } from '../../strong/shards/sharded-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { Model, times } from './model.ts';

const SIZE = FEW_VECTORS + 200;
const SCHEMA = 'SCHEMA v VECTOR HNSW 10 TYPE UINT8 DIM 5 DISTANCE_METRIC L2 M 6 EF_CONSTRUCTION 24';
const writeOf = (i: number): string => `HSET d${i} v ${10_000 + ((i * 7_919) % 90_000)}`;
const FIND_FIRST = 'FT.SEARCH i "*=>[KNN 1 @v $q EF_RUNTIME 100]" PARAMS 2 q 10000 NOCONTENT DIALECT 2';

describe('A saved graph', () => {
  const chunksOf = ({ index }: Model) => Array.from(encodeSkeleton(index.skeleton!), chunk => chunk.slice());

  function restored(original: Model, chunks = chunksOf(original)): Model {
    const [model, decoder] = [new Model(original.spec, 2), new SkeletonDecoder(original.spec.m)];
    for (const [id, points] of [...original.points].reverse()) model.set(id, ...points);
    if (chunks.every(chunk => decoder.accept(chunk))) model.index.restore(decoder);
    return model;
  }

  /** The share of the documents that their own vector finds. */
  function recallOf(model: Model): number {
    const found = [...model.points].filter(
      ([id, [point]]) => runAllSteps(model.index.nearest(model.query(point!), 1))[0]!.id === id,
    );
    return found.length / model.points.size;
  }

  it.each([12, 130])('gives the same approximate results without an insertion, in %i dimensions', dimensions => {
    const original = new Model({ dimensions, m: 3, efConstruction: 4, efRuntime: 5 }).fill(600).catchUp();
    const { index } = restored(original).catchUp();
    for (const query of times(20, () => original.query(original.randomPoint())))
      expect(runAllSteps(index.nearest(query, 5))).toEqual(runAllSteps(original.index.nearest(query, 5)));
    expect(index.changes).toBe(0);
  });

  it.each([70, 700])(
    'is repaired if %i of 700 vectors have changed, and more do while it is restored',
    SLOW,
    changed => {
      const model = restored(new Model().fill(700).catchUp()).fill(changed);
      for (; model.index.isRestoring; model.index.maintain()) {
        const [id, point] = [model.below(700), model.randomPoint()];
        model.set(model.below(700));
        model.set(id, point);
        expect(runAllSteps(model.index.nearest(model.query(point), 1))).toEqual([{ id, distance: 0 }]);
      }
      expect(recallOf(model.catchUp())).toBeGreaterThan(0.98);
    },
  );

  it('counts a repair as a change, and needs none once it is saved again', () => {
    const model = restored(new Model().fill(100).catchUp());
    for (let id = 0; id < 10; id++) model.set(id);
    expect([model.index.changes, model.catchUp().index.changes]).toEqual([10, 20]);
    expect(restored(model).catchUp().index.changes).toBe(0);
  });

  it('is refused or harmless, whatever its words are', SLOW, () => {
    const original = new Model({ m: 2, efConstruction: 4 }).fill(40).catchUp();
    for (let round = 0; round < 300; round++) {
      const chunks = chunksOf(original);
      const words = new Int32Array(chunks[round % chunks.length]!.buffer);
      words[original.below(words.length)] = [-1, 2 ** 31 - 1, original.below(50)][original.below(3)]!;
      expect(recallOf(restored(original, chunks).catchUp().fill(10).catchUp())).toBe(1);
    }
  });
});

describe('A node', SLOW, () => {
  function indexed(durability: 'none' | 'sync', count = 1, shards = 1) {
    const nodes = new ShardedNodes({ durability, shards }, count);
    const call = (line: string): string => nodes.client('n1').call(line);
    const setSpace = (bytes: number): void => {
      nodes.scratchBytes = bytes;
      for (const drive of nodes.drives.values()) drive.scratchBytes = bytes;
    };
    setSpace(2 ** 30);
    nodes
      .client('n1', `FT.CREATE i ${SCHEMA}`, `FT.CREATE small PREFIX 1 d99 ${SCHEMA}`)
      .pipeline(times(shards * SIZE, writeOf));
    return {
      ...{ nodes, call, setSpace },
      fileCount: (): number => nodes.drives.get('n1')!.cacheFiles.size,
      isIndexing: (): boolean => call('COTERIE GROUPS').includes('indexing'),
      restart(): void {
        nodes.crash('n1');
        nodes.start('n1');
        nodes.connect('n1');
        nodes.advance(3_000);
      },
      /** How many vectors n1 has inserted into the current graphs of `i`, which must be complete. */
      insertions(): number {
        nodes.advance(1_000);
        expect(call(FIND_FIRST)).toContain('d0');
        const contents = nodes
          .keyspaceOf('n1')
          .shards.all.map(({ group }) => group.machine.indexes.find(0, 'i')!.index.content);
        for (const content of contents) expect(content.sumOfVectors('backlog')).toBe(0);
        return contents.reduce((total, content) => total + content.sumOfVectors('changes'), 0);
      },
    };
  }

  it('keeps a graph through FT.ALTER, without a disk', () => {
    const { call, insertions } = indexed('none');
    expect([insertions(), call('FT.ALTER i SCHEMA ADD t TAG'), insertions()]).toEqual([SIZE, '+OK', 0]);
  });

  it('unless the new index ignores it', () => {
    plant(VectorIndex.prototype, 'restore', { value: () => {} });
    const { call, insertions } = indexed('none');
    expect([insertions(), call('FT.ALTER i SCHEMA ADD t TAG'), insertions()]).toEqual([SIZE, '+OK', SIZE]);
  });

  it('keeps a graph through a snapshot from the leader', () => {
    const { nodes, insertions } = indexed('none', 3);
    expect(insertions()).toBe(SIZE);
    nodes.disconnect('n1');
    nodes.advance(3_000);
    nodes.client('n2', writeOf(SIZE), 'SET k v');
    nodes.advance(200);
    for (const { group } of ['n2', 'n3'].map(name => nodes.keyspaceOf(name))) group.trimLog(group.raft!.log.applied);
    nodes.connect('n1');
    nodes.advance(3_000);
    expect(insertions()).toBe(1);
  });

  it('keeps the large graphs of its shards through a crash, and deletes the files that it no longer needs', () => {
    const { nodes, call, fileCount, restart, insertions } = indexed('sync', 1, 2);
    nodes.advance(6_000);
    call(writeOf(2 * SIZE));
    restart();
    expect([fileCount(), insertions()]).toEqual([2, 1]);
    nodes.reshard(1);
    nodes.advance(12_000);
    expect([fileCount(), call('FT.DROPINDEX i')]).toEqual([1, '+OK']);
    restart();
    nodes.advance(12_000);
    expect(fileCount()).toBe(0);
  });

  it('does without a file while there is no space for it', () => {
    const { nodes, setSpace, fileCount, restart, insertions } = indexed('sync');
    setSpace(0);
    nodes.advance(6_000);
    restart();
    expect([fileCount(), insertions()]).toEqual([0, SIZE]);
    setSpace(2 ** 30);
    nodes.advance(6_000);
    expect(fileCount()).toBe(1);
  });

  it('reports a rebuild after a restart, but no later index, later vector or build without memory', () => {
    const { nodes, call, isIndexing, restart } = indexed('sync');
    let [allowed, hasRoom] = [0, false];
    plant(ShardMemory.prototype, 'hasRoomForIndexes', { get: () => hasRoom });
    plant(VectorIndex.prototype, 'needsMaintenance', {
      get(this: VectorIndex) {
        return this.backlog > 0 && this.changes < allowed;
      },
    });
    restart();
    expect(isIndexing()).toBe(false);
    hasRoom = true;
    nodes.advance(500);
    expect([isIndexing(), call('EXISTS d0')]).toEqual([true, ':1']);
    nodes.client('n1', `FT.CREATE later ${SCHEMA}`).pipeline(times(SIZE, i => writeOf(SIZE + i)));
    allowed = SIZE;
    call(writeOf(0));
    nodes.advance(500);
    expect(isIndexing()).toBe(false);
  });
});
