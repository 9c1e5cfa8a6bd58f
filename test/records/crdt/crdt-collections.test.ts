import { describe, expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';
import { CrdtNodes, pairs, plain } from './crdt-nodes.ts';

describe.each([0, 2])('when both sides of a partition write to database %i', db => {
  it('fields and members of both sides are there on all nodes', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(db, (most, alone) => {
      for (const line of ['HSET h a 1', 'SADD s x', 'ZADD z 1 x']) expect(most.call(line)).toBe(':1');
      for (const line of ['HSET h b 2', 'SADD s y', 'ZADD z 2 y']) expect(alone.call(line)).toBe(':1');
    });
    expect(nodes.replies(db, 'HMGET h a b')).toEqual(['1 2']);
    expect(nodes.sortedReplies(db, 'SMEMBERS s')).toEqual(['x y']);
    expect(nodes.replies(db, 'ZRANGE z 0 -1 WITHSCORES')).toEqual(['x 1 y 2']);
    expect(nodes.replies(db, 'DBSIZE')).toEqual([':3']);
  });

  it('the later write of a field wins, and COTERIE CONFLICTS has the other', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(db, (most, alone) => {
      alone.call('HSET h colour red');
      nodes.advance(20);
      most.call('HSET h colour blue');
    });
    expect(nodes.replies(db, 'HGET h colour')).toEqual(['blue']);
    expect(plain(nodes.at('n3', db).call('COTERIE CONFLICTS h'))).toContain('field colour length :3 value red');
  });

  it('the increments of both sides count', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', `SELECT ${db}`, 'HSET h n 10', 'ZADD z 1.5 m');
    nodes.advance(1_000);
    nodes.whileCut(db, (most, alone) => {
      for (const client of [most, alone, alone])
        for (const line of ['HINCRBY h n 1', 'HINCRBYFLOAT h new 0.1', 'ZINCRBY z 2 m']) client.call(line);
    });
    expect(nodes.replies(db, 'HMGET h n new')).toEqual(['13 0.3']);
    expect(nodes.replies(db, 'ZSCORE z m')).toEqual(['7.5']);
  });

  it.each(['HDEL h a b c', 'DEL h', 'PEXPIRE h -1'])('%s removes what its node has seen, and no more', deletion => {
    const nodes = new CrdtNodes();
    nodes.client('n1', `SELECT ${db}`, 'HSET h a 1 b 1 c 1');
    nodes.advance(1_000);
    nodes.whileCut(db, (most, alone) => {
      alone.call('HSET h a 2');
      alone.call('HINCRBY h b 5');
      nodes.advance(20);
      most.call(deletion);
    });
    expect(nodes.replies(db, 'HMGET h a b c')).toEqual(['2 5 $-1']);
  });

  it('a member that is added again outlives a removal that has not seen that', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', `SELECT ${db}`, 'SADD s x', 'ZADD z 1 x');
    nodes.advance(1_000);
    nodes.whileCut(db, (most, alone) => {
      expect([alone.call('SADD s x'), alone.call('ZADD z 1 x')]).toEqual([':0', ':0']);
      nodes.advance(20);
      expect([most.call('SREM s x'), most.call('ZREM z x')]).toEqual([':1', ':1']);
    });
    expect(nodes.replies(db, 'EXISTS s z')).toEqual([':2']);
  });

  it('the type that was written last is shown, and the next write deletes the other', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(db, (most, alone) => {
      most.call('HSET k f v');
      nodes.advance(20);
      alone.call('SADD k x');
    });
    expect(nodes.replies(db, 'TYPE k')).toEqual(['+set']);
    const client = nodes.client('n1', `SELECT ${db}`, 'SADD k y', 'SREM k x y');
    nodes.advance(1_000);
    expect(nodes.replies(db, 'EXISTS k')).toEqual([':0']);
    expect(plain(client.call('COTERIE CONFLICTS k'))).toContain('field f length :1 value v');
  });

  it('a removal deletes the hidden type, too', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(db, (most, alone) => {
      most.call('HSET k f v');
      nodes.advance(20);
      alone.call('SADD k x');
    });
    const client = nodes.at('n1', db);
    expect([client.call('SREM k x'), client.call('TYPE k')]).toEqual([':1', '+none']);
  });

  it('a string hides fields of the same key, and DEL deletes both', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(db, (most, alone) => {
      most.call('SET k text');
      alone.call('HSET k f v');
    });
    expect(nodes.replies(db, 'GET k')).toEqual(['text']);
    expect(nodes.replies(db, 'KEYS *')).toEqual(['k']);
    nodes.at('n2', db).call('DEL k');
    nodes.advance(1_000);
    expect(nodes.replies(db, 'EXISTS k')).toEqual([':0']);
  });

  it('only the changes are replicated, also after the partition', SLOW, () => {
    const nodes = new CrdtNodes();
    const client = nodes.client('n1', `SELECT ${db}`, `HSET h ${pairs(2_000)}`);
    nodes.advance(1_000);
    expect(nodes.bytesSentBy(() => client.call('HSET h f7 new'))).toBeLessThan(1_000);
    nodes.disconnect('n3');
    client.call('HSET h f8 new');
    const bytes = nodes.bytesSentBy(() => {
      nodes.connect('n3');
      nodes.advance(3_000);
    });
    // The records of the hash have 120,000.
    expect(bytes).toBeLessThan(30_000);
    expect(nodes.replies(db, 'HMGET h f7 f8')).toEqual(['new new']);
  });
});

describe.each([0, 1, 2])('collections in database %i', db => {
  it('are reached through any of five nodes, also by commands on several keys', SLOW, () => {
    const nodes = new CrdtNodes(5);
    for (const name of nodes.nodes.keys()) {
      const client = nodes.client(name, `SELECT ${db}`, 'FLUSHDB', 'SADD a 1 2 3', 'SADD b 2 3 4', 'PEXPIRE b 90000');
      expect(plain(client.call('SINTER a b'))).toBe('2 3');
      expect(client.call('SMOVE a b 1')).toBe(':1');
      expect(client.call('ZUNIONSTORE z 2 a b')).toBe(':4');
      expect(plain(client.call('ZRANGE z 0 -1 WITHSCORES'))).toBe('1 1 4 1 2 2 3 2');
      expect(client.call('RENAME b c')).toBe('+OK');
      expect(['TYPE c', 'TTL c', 'EXISTS a b c', 'GET c', 'MGET c'].map(line => client.call(line))).toEqual([
        '+set',
        ':90',
        ':2',
        '-WRONGTYPE Operation against a key holding the wrong kind of value',
        '*1 $-1',
      ]);
      expect(plain(client.call('SCAN 0 COUNT 100 TYPE zset'))).toBe('0 z');
    }
  });

  it("publish their keyspace events once, and invalidate a tracking client's cache", () => {
    const nodes = new CrdtNodes(4);
    for (const node of nodes.nodes.values()) node.keyspaceEvents.select('Kgh');
    const subscriber = nodes.client('n2', `SUBSCRIBE __keyspace@${db}__:h`);
    const writer = nodes.client('n1', `SELECT ${db}`, 'HSET h a 1');
    nodes.advance(1_000);
    const reader = nodes.client('n4', `SELECT ${db}`, 'HELLO 3', 'CLIENT TRACKING on', 'HGET h a');
    writer.call('HDEL h a');
    nodes.advance(1_000);
    expect(subscriber.received().match(/\b(?:hset|hdel|del)\b/g)).toEqual(['hset', 'hdel', 'del']);
    expect(plain(reader.received())).toBe('>2 invalidate h');
  });

  it('leave nothing behind when they are deleted', SLOW, () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', `SELECT ${db}`, `HSET h ${pairs(300)}`, 'HINCRBY h n 1', 'EXPIRE h 100', 'PERSIST h', 'DEL h');
    nodes.advance(60_000);
    expect(nodes.recordCount(db)).toBe(0);
  });

  it('survive a restart of all nodes from their disks', () => {
    const nodes = CrdtNodes.onDisks();
    nodes.client('n1', `SELECT ${db}`, 'HSET h a 1 b 2', 'HDEL h a', 'EXPIRE h 1000', 'ZINCRBY z 2.5 m');
    nodes.restartAll();
    expect(nodes.replies(db, 'HGETALL h')).toEqual(['b 2']);
    expect(nodes.replies(db, 'ZSCORE z m')).toEqual(['2.5']);
    expect(Number(nodes.at('n2', db).call('TTL h').slice(1))).toBeGreaterThan(900);
  });
});

it('a field that is added during RENAME stays under the old name', () => {
  const nodes = new CrdtNodes();
  // The first owner reads the key before the other client's write arrives.
  const [first, second] = nodes.ownersOf('a', 1) as [string, string];
  const renamer = nodes.client(first, 'SELECT 1', 'HSET a old 1');
  const writer = nodes.at(second, 1);
  renamer.send('RENAME a b');
  expect([writer.call('HSET a new 1'), renamer.received()]).toEqual([':1', '+OK']);
  expect([nodes.replies(1, 'HKEYS a'), nodes.replies(1, 'HKEYS b')]).toEqual([['new'], ['old']]);
});

it('COTERIE EXPLAIN shows which replica lacks a field', () => {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'HSET h a 1');
  const digests = (): ReadonlySet<string> => new Set(plain(client.call('COTERIE EXPLAIN h')).match(/digest \w+/g));
  expect(digests().size).toBe(1);
  nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== 0;
  client.call('HSET h b 2');
  expect(digests().size).toBe(2);
  expect(plain(client.call('COTERIE EXPLAIN h'))).toMatch(/type hash elements :2 .*type hash elements :1|:1 .*:2/);
});
