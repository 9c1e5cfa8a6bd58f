import { describe, expect, it } from 'vitest';
import { EVENTUAL } from '../leaderless/test-network.ts';
import { MergingNodes, pairs } from './merging-nodes.ts';

describe.each([0, 2])('the expiry of a collection in database %i', db => {
  it('takes all fields on all nodes, is published once, and leaves nothing behind', () => {
    const nodes = new MergingNodes();
    for (const node of nodes.nodes.values()) node.keyspaceEvents.select('Ex');
    const subscriber = nodes.client('n2', `SUBSCRIBE __keyevent@${db}__:expired`);
    nodes.client('n1', `SELECT ${db}`, `HSET h ${pairs(50)}`, 'PEXPIRE h 2000');
    nodes.advance(1_000);
    expect(nodes.replies(db, 'HLEN h')).toEqual([':50']);
    nodes.advance(1_100);
    expect(['HLEN h', 'TTL h', 'DBSIZE'].map(line => nodes.replies(db, line))).toEqual([[':0'], [':-2'], [':0']]);
    nodes.advance(70_000);
    expect(nodes.recordCount(db)).toBe(0);
    expect(subscriber.received().match(/message/g)).toHaveLength(1);
  });

  it('also takes a field that the other side of a cut has set before its time', () => {
    const nodes = new MergingNodes();
    nodes.whileCut(db, (most, alone) => {
      most.call('HSET h a 1');
      most.call('PEXPIRE h 500');
      alone.call('HSET h before 1');
      nodes.advance(600);
      alone.call('HSET h after 1');
    });
    expect(nodes.replies(db, 'HKEYS h')).toEqual(['after']);
    nodes.advance(70_000);
    expect(nodes.replies(db, 'HKEYS h')).toEqual(['after']);
    expect(nodes.recordCount(db)).toBe(3);
  });

  it.each(['n1', 'n2', 'n3'])('loses nothing because %s has missed that it was put off', name => {
    const nodes = new MergingNodes();
    const client = nodes.client(name === 'n1' ? 'n2' : 'n1', `SELECT ${db}`, 'HSET h a 1 b 2', 'PEXPIRE h 2000');
    nodes.advance(1_000);
    nodes.disconnect(name);
    expect(client.call('EXPIRE h 1000')).toBe(':1');
    nodes.advance(9_000);
    expect(nodes.at(name, db).call('EXISTS h')).toBe(':0');
    nodes.connect(name);
    nodes.advance(30_000);
    expect(nodes.replies(db, 'HMGET h a b')).toEqual(['1 2']);
    expect(nodes.replies(db, 'DBSIZE')).toEqual([':1']);
  });

  it('lets a counter begin at 0, and is not that of the next key of the name', () => {
    const nodes = new MergingNodes();
    const client = nodes.at('n1', db);
    for (let window = 0; window < 3; window++) {
      expect(['HINCRBY h n 1', 'TTL h', 'PEXPIRE h 300 NX', 'HINCRBY h n 1'].map(line => client.call(line))).toEqual([
        ':1',
        ':-1',
        ':1',
        ':2',
      ]);
      nodes.advance(400);
    }
    for (const line of ['HSET h a 1', 'EXPIRE h 100', 'DEL h', 'HSET h b 1']) client.call(line);
    expect(client.call('TTL h')).toBe(':-1');
  });

  it('spares no field whose stamp is ahead of the clock', () => {
    const nodes = new MergingNodes();
    nodes.wallOffsetsMs.set('n2', 200);
    const client = nodes.client('n1', `SELECT ${db}`, 'HINCRBY h n 100', 'PEXPIRE h 1500');
    const sums: string[] = [];
    for (let step = 0; step < 40; step++) {
      nodes.at('n2', db).call('SET other v');
      nodes.advance(40);
      sums.push(client.call('HINCRBY h n 1'));
    }
    expect(sums).toContain(':1');
  });
});

it('expired fields that wait for a member count as tombstones do', () => {
  const nodes = new MergingNodes(3, { keyspaces: [{ ...EVENTUAL, maxMemoryBytes: 100_000 }] });
  nodes.client('n1', `HSET h ${pairs(1_000)}`, 'PEXPIRE h 500');
  nodes.disconnect('n3');
  const { cluster } = nodes.nodes.get('n1')!;
  expect(cluster!.hasTooManyTombstones).toBe(false);
  nodes.advance(1_000);
  expect(cluster!.hasTooManyTombstones).toBe(true);
});
