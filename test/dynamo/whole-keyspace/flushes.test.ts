import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { CrdtNodes } from '../../records/crdt/crdt-nodes.ts';
import { EVENTUAL, QUORUM } from '../test-network.ts';

describe('A quorum increment through a node that has missed an acknowledged FLUSHDB', () => {
  it.each([
    ['INCRBY c', 'GET c', 'blocking', 'sync'],
    ['INCRBY c', 'GET c', 'async', 'sync'],
    ['HINCRBY h f', 'HGET h f', 'blocking', 'none'],
  ] as const)('counts: %s, %s, read repair %s, durability %s', (increment, read, readRepair, durability) => {
    const nodes = new CrdtNodes(3, { keyspaces: [EVENTUAL, { ...QUORUM, readRepair, durability }] });
    const [informed, uninformed] = [nodes.at('n1', 1), nodes.at('n3', 1)];
    uninformed.call(`${increment} 100`);
    nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] === MessageType.flushed;
    expect([informed.call('FLUSHDB'), informed.call(`${increment} 10`)]).toEqual(['+OK', ':10']);
    nodes.lost = () => false;
    // The announcement has to wait for the disks, which this write keeps busy.
    informed.send('SET other v');
    expect(uninformed.call(`${increment} 1`)).toBe(':11');
    nodes.advance(200);
    expect(nodes.replies(1, read)).toEqual(['11']);
  });
});
