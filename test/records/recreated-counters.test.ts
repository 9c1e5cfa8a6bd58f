// @module-tag slow
import { describe, expect, it } from 'vitest';
import { storedKeyspace } from '../../src/sim/checkers/stored-keyspace.ts';
import { CrdtNodes } from './crdt/crdt-nodes.ts';

describe.each([1, 2])('A counter in database %i whose tombstone only one replica has collected', db => {
  const expiring = ['INCRBY k 5', 'EXPIRE k 25'];

  it.for([
    { old: expiring, next: ['INCR k'], value: '1', expires: false },
    { old: ['SET k 5 EX 25'], next: ['INCR k', 'EXPIRE k 900'], value: '1', expires: true },
    { old: expiring, next: ['SET k 10'], value: '10', expires: false },
    { old: ['INCRBY k 5', 'DEL k'], next: ['INCR k', 'EXPIRE k 900'], value: '1', expires: true },
  ])('starts afresh with $next after $old', ({ old, next, value, expires }) => {
    const nodes = new CrdtNodes();
    nodes.wallOffsetsMs.set('n1', 300);
    for (const line of old) nodes.at('n2', db).call(line);
    const client = nodes.collectOnOneNode(db);
    for (const line of next) client.call(line);
    nodes.advance(1_000);
    client.call('COTERIE SYNC');
    expect(nodes.replies(db, 'GET k')).toEqual([value]);
    expect(nodes.replies(db, 'TTL k').includes(':-1')).toBe(!expires);
    expect(client.call('COTERIE CONVERGED')).toBe(':0');
  });
});

describe('A counter that a partitioned node starts without knowing the key', () => {
  it('keeps its increments and its TTL if the key had expired or was deleted, and otherwise adds to it', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(0, (most, alone) => {
      for (const line of ['INCRBY expired 5', 'PEXPIRE expired 100', 'SET live 5 EX 900', 'DEL deleted'])
        most.call(line);
      nodes.advance(1_000);
      for (const line of ['INCR expired', 'INCR live', 'INCR deleted', 'EXPIRE deleted 900']) alone.call(line);
    });
    expect(nodes.replies(0, 'MGET expired live deleted')).toEqual(['1 6 1']);
    expect(nodes.replies(0, 'TTL deleted')).not.toContain(':-1');
    expect(nodes.at('n1', 0).call('COTERIE CONVERGED')).toBe(':0');
  });
});

describe('A counter of a mirror that a partitioned node increments before it expires', () => {
  it('neither swallows nor inflates its successor, and leaves no tombstone', () => {
    const nodes = new CrdtNodes();
    for (const line of ['INCRBY counted 100', 'EXPIRE counted 30', 'SET set 100 EX 30', 'SET idle 1 EX 30'])
      nodes.at('n3', 2).call(line);
    nodes.advance(28_000);
    nodes.whileCut(2, (most, alone) => {
      for (const line of ['INCR counted', 'INCR set']) alone.call(line);
      nodes.advance(8_000);
      for (const line of ['INCRBY counted 7', 'EXPIRE counted 900', 'INCRBY set 7']) most.call(line);
    });
    // The other node's increment has expired with its generation.
    expect(nodes.replies(2, 'MGET counted set')).toEqual(['7 7']);
    nodes.advance(20_000);
    expect(nodes.recordCount(2)).toBe(2 * 3);
  });
});

describe('An expired value of an idle mirror', () => {
  it('leaves no tombstone', () => {
    const nodes = new CrdtNodes();
    nodes.at('n3', 2).call('SET k 1 EX 30');
    nodes.advance(55_000);
    expect(nodes.recordCount(2)).toBe(0);
  });
});

describe('A live counter of a mirror', () => {
  it('is not replaced by the increment of a node whose disk has lost it', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', 2).call('INCRBY k 5');
    nodes.advance(20_000);
    storedKeyspace(nodes.nodes.get('n3')!, 2)!.store.clear();
    nodes.at('n3', 2).call('INCR k');
    nodes.advance(1_000);
    expect(nodes.at('n1', 2).call('GET k')).toBe('$1 6');
  });
});

describe('A field of a mirror that is deleted concurrently with a flush', () => {
  it('has the same version on all nodes after the next increment', () => {
    const nodes = new CrdtNodes();
    nodes.at('n3', 2).call('HINCRBY h f 1');
    nodes.advance(1_000);
    nodes.whileCut(2, (most, alone) => {
      most.call('FLUSHDB');
      nodes.advance(100);
      alone.call('HDEL h f');
      most.call('HINCRBY h f 5');
    });
    expect(nodes.replies(2, 'HGET h f')).toEqual(['5']);
    expect(nodes.at('n1', 2).call('COTERIE CONVERGED')).toBe(':0');
  });
});
