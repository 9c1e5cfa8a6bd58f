import { describe, expect, it } from 'vitest';
import { CrdtCollections } from '../../../src/records/crdt/crdt-collections.ts';
import { FieldRecords } from '../../../src/records/crdt/field-records.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes } from './crdt-nodes.ts';

describe.each([0, 2])('fields that are concurrent with a string in database %i', db => {
  /** The partition heals 3 s before this returns. */
  function afterConflict(set: string): CrdtNodes {
    const nodes = new CrdtNodes();
    nodes.whileCut(db, (most, alone) => {
      most.call(set);
      nodes.advance(20);
      alone.call('HSET k f 1');
    });
    return nodes;
  }

  const keysIn = (nodes: CrdtNodes): readonly string[] => [
    ...nodes.replies(db, 'DBSIZE'),
    ...nodes.replies(db, 'TYPE k'),
  ];

  it('do not count, and are deleted', () => {
    const nodes = afterConflict('SET k v');
    expect(keysIn(nodes)).toEqual([':1', '+string']);
    nodes.advance(60_000);
    expect([nodes.fieldCounts(db, 'k'), nodes.recordCount(db)]).toEqual([[0, 0, 0], 3]);
  });

  it('do not return when it expires, and leave no record', () => {
    const nodes = afterConflict('SET k v PX 500');
    expect(keysIn(nodes)).toEqual([':0', '+none']);
    nodes.advance(90_000);
    expect([...keysIn(nodes), nodes.recordCount(db)]).toEqual([':0', '+none', 0]);
  });

  it('lose against a SET NX of a node that has missed their PERSIST', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', `SELECT ${db}`, 'HSET k f 1', 'PEXPIRE k 2000');
    nodes.advance(1_000);
    nodes.whileCut(db, (most, alone) => {
      most.call('PERSIST k');
      nodes.advance(2_000);
      expect(alone.call('SET k lock NX PX 100')).toBe('+OK');
    });
    expect(keysIn(nodes)).toEqual([':0', '+none']);
  });

  it('return with a planted bug that ignores the string', () => {
    plant(FieldRecords.prototype, 'stringCutoffOf', { value: () => 0 });
    expect(keysIn(afterConflict('SET k v PX 500'))).toEqual([':1', '+hash']);
  });

  it.each([
    { isPlanted: false, type: '+none' },
    { isPlanted: true, type: '+hash' },
  ])('keep its tombstone until they are swept; with a planted bug: $isPlanted', ({ isPlanted, type }) => {
    plant(CrdtCollections.prototype, 'sweep', { value: () => ({ changes: [], deletes: 'all' }) });
    if (isPlanted) plant(CrdtCollections.prototype, 'hidesFields', { value: () => false });
    const nodes = afterConflict('SET k v PX 500');
    nodes.advance(60_000);
    expect(nodes.replies(db, 'TYPE k')).toEqual([type]);
  });

  it.each([
    ['SET k v PX 500', ['HSET k g 2']],
    ['SET k v PX 500', ['MULTI', 'DEL k', 'HSET k g 2', 'EXEC']],
    ['SET k v', ['MULTI', 'DEL k', 'HSET k g 2', 'EXPIRE k 1000', 'EXEC']],
  ])('are no part of a new hash after %s: %j', (set, lines) => {
    const nodes = afterConflict(set);
    nodes.at('n1', db).pipeline(lines);
    for (const ms of [1_000, 60_000]) {
      nodes.advance(ms);
      expect(nodes.replies(db, 'HGETALL k')).toEqual(['g 2']);
    }
  });
});
