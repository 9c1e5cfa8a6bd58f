// @module-tag slow
// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { storedKeyspace } from '../../src/sim/checkers/stored-keyspace.ts';
import { asRelease080 } from '../node/test-nodes.ts';
import { plantFoldingAtOnce } from '../support/planted-generations.ts';
import { CrdtNodes } from './crdt/crdt-nodes.ts';

/** Virtual time in which a process learns that it may fold, even as the last in line for a mirror's surveys. */
const WAIT_MS = 120_000;

function restart(nodes: CrdtNodes, name: string): void {
  nodes.advance(500);
  nodes.crash(name);
  nodes.bringBack(name);
  nodes.advance(3_000);
}

/** Restarts n1 while n3 is cut off. */
function restartBesideN2(nodes: CrdtNodes): void {
  nodes.crash('n1');
  nodes.start('n1');
  nodes.advance(100);
  nodes.restoreLink('n1', 'n2');
  nodes.advance(10_000);
}

/** The numbers of totals in the records of the slot of `k`, on all nodes, each number once. */
function totalCounts(nodes: CrdtNodes, db: number): readonly number[] {
  const counts = new Set<number>();
  for (const node of nodes.nodes.values()) {
    const { store } = storedKeyspace(node, db)!;
    store.scan(slotOf(Buffer.from('k')), 0, 100, ref => {
      const counter = store.records.counterOf(ref);
      if (counter !== undefined) counts.add(counter.totals.length);
    });
  }
  return [...counts];
}

/** Updates a counter, a field and a HyperLogLog through n1. */
function update(nodes: CrdtNodes, db: number, element: number): void {
  const client = nodes.at('n1', db);
  for (const line of ['INCR k', 'HINCRBY {k}h f 1', `PFADD {k}p ${element}`]) expect(client.call(line)).toMatch(/^:/);
  nodes.advance(1_000);
}

function expectValues(nodes: CrdtNodes, db: number, count: number): void {
  expect(nodes.replies(db, 'GET k')).toEqual([String(count)]);
  expect(nodes.replies(db, 'HGET {k}h f')).toEqual([String(count)]);
  expect(nodes.replies(db, 'PFCOUNT {k}p')).toEqual([`:${count}`]);
}

/** Three processes of n1 make an update each, and a fourth starts. */
function withPredecessors(nodes: CrdtNodes, db: number): CrdtNodes {
  for (let i = 0; i < 3; i++) {
    update(nodes, db, i);
    restart(nodes, 'n1');
  }
  return nodes;
}

describe.each([0, 1, 2])('In database %i,', db => {
  it.each([
    ['without disks', () => new CrdtNodes()],
    ['with disks', () => CrdtNodes.onDisks()],
  ])('counters, fields and HyperLogLogs keep two totals of a node that restarts, %s', (_, create) => {
    const nodes = withPredecessors(create(), db);
    for (const count of [4, 5]) {
      nodes.advance(WAIT_MS);
      update(nodes, db, count);
      expect(totalCounts(nodes, db)).toEqual([2]);
      restart(nodes, 'n1');
      expectValues(nodes, db, count);
    }
  });

  it('nothing is folded while a replica is cut off', () => {
    const nodes = withPredecessors(new CrdtNodes(), db);
    nodes.disconnect('n3');
    nodes.advance(WAIT_MS);
    update(nodes, db, 3);
    expect(totalCounts(nodes, db)).toEqual([4, 3]);
  });

  it('nothing is folded while a member runs 0.8.0', () => {
    const nodes = asRelease080(() => new CrdtNodes());
    const increment = (): void => void nodes.at('n2', db).call('INCR k');
    for (let i = 0; i < 3; i++) {
      increment();
      restart(nodes, 'n2');
    }
    nodes.advance(WAIT_MS);
    increment();
    nodes.advance(1_000);
    expect(totalCounts(nodes, db)).toEqual([4]);
  });
});

describe.each([0, 2])('A node of database %i that has been cut off', db => {
  /** Only n3 has the last increment of n1's first process. */
  function sumAfterLateIncrement(): readonly string[] {
    const nodes = new CrdtNodes();
    const increment = (amount: number): void => void nodes.at('n1', db).call(`INCRBY k ${amount}`);
    increment(1);
    nodes.advance(1_000);
    nodes.lost = ({ from, to }) => to === 'n2' && from !== 'n2';
    increment(100);
    nodes.advance(500);
    nodes.disconnect('n3');
    for (let i = 0; i < 2; i++) {
      restartBesideN2(nodes);
      increment(1);
      nodes.advance(1_000);
    }
    increment(1);
    nodes.connect('n3');
    nodes.advance(WAIT_MS);
    increment(1);
    nodes.advance(1_000);
    return nodes.replies(db, 'GET k');
  }

  it('adds the increments of an ended process that only it has', () => {
    expect(sumAfterLateIncrement()).toEqual(['105']);
  });

  /** The `DEL` of n3 sees the increment of n1's first process, but not that of its second. */
  function sumAfterPartialReset(): readonly string[] {
    const nodes = CrdtNodes.onDisks();
    const increment = (amount: number): void => void nodes.at('n1', db).call(`INCRBY k ${amount}`);
    increment(100);
    nodes.advance(1_000);
    nodes.disconnect('n3');
    nodes.advance(2_000);
    nodes.at('n3', db).call('DEL k');
    for (let i = 0; i < 2; i++) {
      restartBesideN2(nodes);
      increment(1);
    }
    nodes.connect('n3');
    nodes.advance(WAIT_MS);
    increment(1);
    nodes.advance(1_000);
    return nodes.replies(db, 'GET k');
  }

  it('resets the total of one of several ended processes', () => {
    expect(sumAfterPartialReset()).toEqual(['3']);
  });

  it('fails to with a planted fold that does not wait', () => {
    plantFoldingAtOnce();
    expect(sumAfterPartialReset()).toEqual(['103']);
  });

  it('resets a folded total with a DEL that has not seen the fold', () => {
    const nodes = withPredecessors(new CrdtNodes(), db);
    nodes.advance(WAIT_MS);
    nodes.whileCut(db, (most, alone) => {
      nodes.advance(2_000);
      expect(alone.call('GETDEL k')).toBe('$1 3');
      expect(most.call('INCRBY k 10')).toBe(':13');
    });
    expect(nodes.replies(db, 'GET k')).toEqual(['10']);
  });
});

it('A single node folds at its first update', () => {
  const nodes = CrdtNodes.onDisks({}, 1);
  for (let i = 0; i < 5; i++) {
    for (const db of [0, 1, 2]) update(nodes, db, i);
    restart(nodes, 'n1');
  }
  for (const db of [0, 1, 2]) {
    expect(totalCounts(nodes, db)).toEqual([2]);
    expectValues(nodes, db, 5);
  }
});
