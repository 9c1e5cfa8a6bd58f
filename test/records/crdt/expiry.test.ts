// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { MAX_LIFETIMES } from '../../../src/records/crdt/expiry-crdt.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { executeAlone } from '../../node/execute-alone.ts';
import { LONG_ONLY, SLOW } from '../../support/long.ts';
import { CrdtNodes, pairs } from './crdt-nodes.ts';

describe.each([0, 2])('the expiry of a collection in database %i', db => {
  it('removes all fields on all nodes, is published once, and leaves nothing behind', SLOW, () => {
    const nodes = new CrdtNodes();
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

  it('also removes a field that the other side of a partition set before the expiry time', SLOW, () => {
    const nodes = new CrdtNodes();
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

  it.each(['n1', 'n2', 'n3'])('loses nothing because %s has missed that it was extended', name => {
    const nodes = new CrdtNodes();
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

  describe('keeps the fields although a node that has missed a PERSIST', () => {
    it.each([
      { lines: ['HSET h c 3'], later: 'PING', expected: '1 2 3' },
      { lines: ['HINCRBY h c 3'], later: 'PING', expected: '1 2 3' },
      { lines: ['HSET h c 3', 'HDEL h c'], later: 'PING', expected: '1 2 $-1' },
      { lines: ['HSET h c 3', 'EXPIRE h 1000'], later: 'EXPIRE h 2000', expected: '1 2 3' },
      { lines: ['HSET h c 3', 'EXPIRE h 1000'], later: 'PING', expected: '1 2 3' },
      { lines: ['HSET h c 3', 'EXPIRE h 1000', 'PERSIST h'], later: 'PING', expected: '1 2 3' },
      { lines: ['HSETNX h c 3'], later: 'PING', expected: '1 2 3' },
    ])('runs $lines', SLOW, ({ lines, later, expected }) => {
      const nodes = new CrdtNodes();
      nodes.client('n1', `SELECT ${db}`, 'HSET h a 1 b 2', 'PEXPIRE h 2000');
      nodes.advance(1_000);
      nodes.whileCut(db, (most, alone) => {
        most.call('PERSIST h');
        nodes.advance(2_000);
        for (const line of lines) alone.call(line);
        expect(alone.call('HEXISTS h a')).not.toBe(':1');
        nodes.advance(200);
        most.call(later);
      });
      nodes.advance(30_000);
      expect(nodes.replies(db, 'HMGET h a b c')).toEqual([expected]);
    });
  });

  describe('when a partitioned node misses an extension, recreates the key and sets the last TTL', () => {
    /** n1 extends the key by `extensionMs` at second 1. n3 sees it expire at second 2, and recreates it at second 3. */
    function recreated(nodes: CrdtNodes, extensionMs: number): CrdtNodes {
      nodes.client('n1', `SELECT ${db}`, 'HSET h a 1', 'PEXPIRE h 2000');
      nodes.advance(1_000);
      nodes.whileCut(db, (most, alone) => {
        expect(most.call(`PEXPIRE h ${extensionMs}`)).toBe(':1');
        nodes.advance(2_000);
        expect(['HSET h b 1', 'PEXPIRE h 100000', 'HLEN h'].map(line => alone.call(line))).toEqual([':1', ':1', ':1']);
        nodes.advance(20_000);
      });
      return nodes;
    }

    it('keeps all fields until that TTL ends, and then leaves nothing behind', SLOW, () => {
      const nodes = recreated(new CrdtNodes(), 4_000);
      nodes.advance(60_000);
      expect([nodes.sortedReplies(db, 'HKEYS h'), nodes.replies(db, 'DBSIZE')]).toEqual([['a b'], [':1']]);
      nodes.advance(20_000);
      expect([nodes.replies(db, 'HLEN h'), nodes.replies(db, 'DBSIZE')]).toEqual([[':0'], [':0']]);
      nodes.advance(90_000);
      expect(nodes.recordCount(db)).toBe(0);
    });

    it('keeps them across a restart', SLOW, () => {
      const nodes = recreated(CrdtNodes.onDisks(), 4_000);
      nodes.restartAll();
      expect(nodes.sortedReplies(db, 'HKEYS h')).toEqual(['a b']);
    });

    it('does not revive fields whose extension had run out, too', SLOW, () => {
      const nodes = recreated(new CrdtNodes(), 1_500);
      expect(nodes.replies(db, 'HKEYS h')).toEqual(['b']);
      nodes.advance(60_000);
      expect([nodes.replies(db, 'HKEYS h'), nodes.fieldCounts(db, 'h')]).toEqual([['b'], [1, 1, 1]]);
      expect(nodes.expiryCount('n3', db, 'h')).toBe(1);
    });

    it('keeps the extended lifetime only, however often it recreates the key', SLOW, () => {
      const nodes = new CrdtNodes();
      const client = nodes.client('n1', `SELECT ${db}`, 'HSET h old 1', 'PEXPIRE h 100');
      nodes.advance(200);
      for (const line of ['HSET h a 1', 'PEXPIRE h 1500']) client.call(line);
      nodes.advance(1_000);
      nodes.whileCut(db, (most, alone) => {
        for (let round = 0; round < 3 * MAX_LIFETIMES; round++) {
          expect(most.call('PEXPIRE h 1500')).toBe(':1');
          nodes.advance(1_000);
          for (const line of ['HSET h b 1', 'PEXPIRE h 500']) alone.call(line);
          nodes.advance(100);
        }
        alone.call('EXPIRE h 1000');
      });
      nodes.advance(60_000);
      expect(nodes.sortedReplies(db, 'HKEYS h')).toEqual(['a b']);
    });
  });

  it('has a bounded number of registers while a member is down', SLOW, () => {
    const nodes = new CrdtNodes();
    nodes.disconnect('n3');
    const client = nodes.at('n1', db);
    for (let round = 0; round < 3 * MAX_LIFETIMES; round++) {
      nodes.advance(200);
      for (const line of ['SADD s m', 'PEXPIRE s 100']) client.call(line);
    }
    expect([nodes.expiryCount('n1', db, 's'), client.call('DBSIZE')]).toEqual([MAX_LIFETIMES, ':1']);
    expect(nodes.nodes.get('n1')!.cluster!.databases.get(db)!.describe().tombstones).toBe(0);
    for (const line of ['SADD s other', 'PERSIST s']) client.call(line);
    nodes.connect('n3');
    nodes.advance(60_000);
    expect(nodes.sortedReplies(db, 'SMEMBERS s')).toEqual(['m other']);
  });

  it('gets a register for a new lifetime after a restart, although a member is down', () => {
    const nodes = CrdtNodes.onDisks();
    for (const name of ['n1', 'n3']) nodes.kill(name);
    nodes.start('n1');
    nodes.advance(100);
    nodes.link('n1', 'n2');
    nodes.advance(10_000);
    const client = nodes.client('n1', `SELECT ${db}`, 'SADD s a', 'PEXPIRE s 100');
    nodes.advance(200);
    for (const line of ['SADD s b', 'PEXPIRE s 100']) client.call(line);
    expect(nodes.expiryCount('n1', db, 's')).toBe(2);
  });

  it.each([
    { renewal: ['PEXPIRE s 900000'], what: 'has a long time to live now' },
    { renewal: [], what: 'has no time to live now' },
  ])('leaves no field behind in a key that $what', SLOW, ({ renewal }) => {
    const nodes = new CrdtNodes();
    const client = nodes.client('n1', `SELECT ${db}`, `SADD s ${pairs(1_200)}`, 'PEXPIRE s 100');
    nodes.advance(200);
    for (const line of ['SADD s new', ...renewal]) client.call(line);
    expect([client.call('SCARD s'), client.call('DBSIZE')]).toEqual([':1', ':1']);
    nodes.advance(40_000);
    expect(nodes.fieldCounts(db, 's')).toEqual([1, 1, 1]);
  });

  it.each([
    ['SADD k a b', ['SADD k c', 'SPOP k 10'], 'SCARD k'],
    ['ZADD k 500 a 600 b', ['ZADD k 1 c', 'ZREMRANGEBYSCORE k 0 10'], 'ZCARD k'],
  ])(
    'keeps what %s has added although a node that has missed a PERSIST removes all that it sees',
    (add, lines, count) => {
      const nodes = new CrdtNodes();
      nodes.client('n1', `SELECT ${db}`, add, 'PEXPIRE k 2000');
      nodes.advance(1_000);
      nodes.whileCut(db, (most, alone) => {
        most.call('PERSIST k');
        nodes.advance(2_000);
        for (const line of lines) alone.call(line);
      });
      nodes.advance(30_000);
      expect(nodes.replies(db, count)).toEqual([':2']);
    },
  );

  it('is swept although a pipeline recreates many keys with a TTL every second', db === 2 ? SLOW : LONG_ONLY, () => {
    const nodes = new CrdtNodes(1);
    const client = nodes.at('n1', db);
    const keys = Array.from({ length: 1_100 }, (_, i) => `s${i}`);
    for (let window = 0; window < 60; window++) {
      for (const key of keys) for (const line of [`SADD ${key} m${window}`, `PEXPIRE ${key} 500`]) client.send(line);
      nodes.advance(1_000);
    }
    expect(Math.max(...keys.flatMap(key => nodes.fieldCounts(db, key)))).toBeLessThan(40);
  });

  it('is swept although the key expires and is recreated all the time', SLOW, () => {
    const nodes = new CrdtNodes();
    const client = nodes.at('n1', db);
    for (let window = 0; window < 120; window++) {
      expect([client.call(`SADD s m${window}`), client.call('PEXPIRE s 500'), client.call('SCARD s')]).toEqual([
        ':1',
        ':1',
        ':1',
      ]);
      nodes.advance(1_000);
    }
    expect(Math.max(...nodes.fieldCounts(db, 's'))).toBeLessThan(70);
  });

  it('removes all of a long write that begins a millisecond before it, or nothing', SLOW, () => {
    const nodes = new CrdtNodes(1);
    const client = nodes.client('n1', `SELECT ${db}`, 'SADD s a', 'PEXPIRE s 1', `SADD s ${pairs(4_500)}`);
    nodes.advance(100);
    expect([client.call('SCARD s'), client.call('SISMEMBER s a')]).toEqual([':9000', ':0']);
  });

  it('removes all that RESTORE has written with a TTL of one millisecond', SLOW, () => {
    const nodes = new CrdtNodes(1);
    const client = nodes.client('n1', `SELECT ${db}`, `SADD s ${pairs(4_500)}`);
    nodes.advance(100);
    client.send('DUMP s');
    const dump = Buffer.concat(client.session.output.takeSegments());
    executeAlone(client.session, [
      ...['RESTORE', 't', '1'].map(word => Buffer.from(word)),
      dump.subarray(dump.indexOf('\n') + 1, -2),
    ]);
    expect(client.received()).toBe('+OK');
    nodes.advance(100);
    expect(client.call('SCARD t')).toBe(':0');
  });

  it('restarts a counter at 0, and does not apply to the next key of the same name', () => {
    const nodes = new CrdtNodes();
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

  it('spares no field whose timestamp is ahead of the clock', () => {
    const nodes = new CrdtNodes();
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

  it('does not apply to a string, which lives by the wall clock', () => {
    const nodes = new CrdtNodes();
    const client = nodes.at('n1', db);
    const owner = db === 0 ? /name \$2 (n\d)/.exec(client.call('COTERIE RING k'))![1] : 'n1';
    const ahead = owner === 'n2' ? 'n3' : 'n2';
    nodes.wallOffsetsMs.set(ahead, 900);
    nodes.at(ahead, 2).call('SET other v');
    nodes.advance(400);
    const replies = client.pipeline(['SET k text PX 200', 'HGET k f', 'SREM k f', 'GET k']);
    expect(replies).toMatch(/^\+OK (-WRONGTYPE[^-]*){2}\$4 text$/);
  });
});

it('expired fields do not pile up without bound in a key that is recreated while a member is down', SLOW, () => {
  const nodes = new CrdtNodes();
  nodes.disconnect('n3');
  const client = nodes.at('n1', 0);
  for (let window = 0; window < 5; window++) {
    for (const line of ['SADD s first', 'PEXPIRE s 100', `SADD s ${pairs(3_000, 3_000 * window)}`]) client.call(line);
    nodes.advance(200);
  }
  expect(nodes.fieldCounts(0, 's')[0]).toBeLessThan(20_000);
});

it('expired fields that wait for a member count as tombstones do', () => {
  const nodes = new CrdtNodes(3, { keyspaces: [{ ...EVENTUAL, maxMemoryBytes: 100_000 }] });
  nodes.client('n1', `HSET h ${pairs(1_000)}`, 'PEXPIRE h 500');
  nodes.disconnect('n3');
  const { cluster } = nodes.nodes.get('n1')!;
  expect(cluster!.hasTooManyTombstones).toBe(false);
  nodes.advance(1_000);
  expect(cluster!.hasTooManyTombstones).toBe(true);
});

it('a quorum read of one field finds the TTL of a lifetime that its coordinator has missed', () => {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'SELECT 1', 'HSET h a 1', 'PEXPIRE h 100');
  nodes.advance(200);
  client.call('HSET h b 1');
  nodes.advance(50);
  nodes.lost = ({ from, to }) => from === 'n1' && to === 'n3';
  expect(client.call('EXPIRE h 1000')).toBe(':1');
  expect(nodes.at('n3', 1).call('TTL h')).toBe(':1000');
});
