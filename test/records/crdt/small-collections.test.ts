import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { fieldMapKeyOf, isFieldMapKey } from '../../../src/lib/field-key.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { FieldMaps } from '../../../src/storage/field-maps.ts';
import { MAX_MAP_BYTES, MAX_MAPPED_FIELDS } from '../../../src/storage/records/field-map.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, pairs, plain } from './crdt-nodes.ts';

/** Long enough for anti-entropy and two rounds of tombstone collection. */
const COLLECTED_MS = 40_000;

/** The numbers of records, with tombstones, that the nodes have in database 0. */
function recordCounts(nodes: CrdtNodes): readonly number[] {
  return [...new Set([...nodes.nodes.values()].map(node => storedKeyspace(node, 0)!.store.accounts.recordCount))];
}

describe('A small collection in an eventual keyspace', () => {
  it('is one record with its TTL, whichever nodes write it, and keeps the order of its fields', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h z 1 y 2 x 3', 'EXPIRE h 100');
    nodes.client('n2', 'HDEL h z', 'HSET h y 4 z 5');
    nodes.client('n3', 'SADD s a b', 'ZADD z 1 a');
    expect([recordCounts(nodes), nodes.replies(0, 'DBSIZE')]).toEqual([[3], [':3']]);
    expect([nodes.replies(0, 'HGETALL h'), nodes.replies(0, 'TTL h')]).toEqual([['y 4 x 3 z 5'], [':100']]);
  });

  it.each(['DEL h', 'PEXPIRE h 100', 'HDEL h a b'])('leaves nothing behind after %s', SLOW, line => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h a 1 b 2', line);
    nodes.advance(COLLECTED_MS);
    expect([recordCounts(nodes), nodes.replies(0, 'DBSIZE')]).toEqual([[0], [':0']]);
  });

  it('stays one record through concurrent writes, which merge field by field', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h old 1 both 1');
    nodes.whileCut(0, (most, alone) => {
      alone.call('HSET h both loser unseen 1');
      nodes.advance(20);
      for (const line of ['DEL h', 'HSET h both winner']) most.call(line);
    });
    expect(nodes.sortedReplies(0, 'HGETALL h')).toEqual(['1 both unseen winner']);
    expect(nodes.client('n1').call('COTERIE CONFLICTS h')).toContain('loser');
    // The other is the tombstone of a string that the DEL may not have seen.
    expect(recordCounts(nodes)).toEqual([2]);
  });

  it.each([
    ['many fields', `HSET h ${pairs(MAX_MAPPED_FIELDS)}`, MAX_MAPPED_FIELDS + 2],
    ['a long value', `HSET h long ${'x'.repeat(MAX_MAP_BYTES)}`, 3],
    ['an increment', 'HINCRBY h a 1', 2],
    ['an expiry of a field', 'HEXPIRE h 1000 FIELDS 1 a', 2],
  ])('becomes a record per field with %s, and keeps its TTL', SLOW, (_, line, fields) => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h a 1 b 2', 'PEXPIREAT h 2000000000000', line);
    nodes.advance(COLLECTED_MS);
    const replies = ['HLEN h', 'HGET h b', 'PEXPIRETIME h', 'DBSIZE'].flatMap(each => nodes.replies(0, each));
    expect([recordCounts(nodes), replies]).toEqual([[fields + 1], [`:${fields}`, '2', ':2000000000000', ':1']]);
  });

  it('is promoted on one side of a partition while the other changes and deletes its fields', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h kept 1 changed 1 deleted 1 sum 10');
    nodes.whileCut(0, (most, alone) => {
      most.call('HINCRBY h sum 1');
      for (const line of ['HSET h changed 2 new 1', 'HDEL h deleted']) alone.call(line);
    });
    expect(nodes.replies(0, 'HMGET h kept changed new sum')).toEqual(['1 2 1 11']);
    expect(nodes.replies(0, 'HLEN h')).toEqual([':4']);
  });

  it('is found by a quorum read through a node that has missed it', () => {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h a 1 b 1');
    nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== 0;
    nodes.client('n1', 'HDEL h a', 'HSET h c 1', 'SADD s a');
    nodes.lost = () => false;
    const client = nodes.client('n3', 'COTERIE CONSISTENCY READ quorum');
    expect([client.call('HEXISTS h a'), plain(client.call('HKEYS h')), client.call('SCARD s')]).toEqual([
      ':0',
      'b c',
      ':1',
    ]);
  });

  it("does not show a quorum read a field that only a replica's promoted map still has", () => {
    const nodes = new CrdtNodes();
    nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== 0;
    nodes.client('n1', 'HSET h token secret', 'HINCRBY h visits 1', 'HDEL h token');
    nodes.lost = () => false;
    expect(plain(nodes.client('n3', 'COTERIE CONSISTENCY READ quorum').call('HKEYS h'))).toBe('visits');
  });

  it('leaves no promoted map while a member is down, if it is created then', () => {
    const nodes = new CrdtNodes();
    nodes.crash('n3');
    nodes.advance(5_000);
    nodes.client('n1', 'HSET h a 1', 'HINCRBY h b 1');
    expect(storedKeyspace(nodes.node('n1'), 0)!.store.accounts).toMatchObject({ keyCount: 2, tombstoneCount: 0 });
  });

  it('comes back from the disks, promoted or not', () => {
    const nodes = CrdtNodes.onDisks();
    const client = nodes.client('n1');
    for (const line of ['HSET h a 1 b 2', 'HDEL h a', 'HSET p a 1 b 2', 'HINCRBY p b 1', 'HDEL p a']) {
      client.call(line);
      nodes.advance(100);
    }
    nodes.restartAll();
    expect(['HGETALL h', 'HGETALL p', 'DBSIZE'].flatMap(line => nodes.replies(0, line))).toEqual(['b 2', 'b 3', ':2']);
  });

  it('has a record per field in a sloppy keyspace', () => {
    const nodes = new CrdtNodes(3, { keyspaces: [{ ...EVENTUAL, sloppy: true }] });
    nodes.client('n1', 'HSET h a 1 b 2');
    expect(recordCounts(nodes)).toEqual([2]);
  });
});

describe('The largest small collection', () => {
  const members = (length: number): string =>
    Array.from({ length: MAX_MAPPED_FIELDS }, (_, i) => String(i).padStart(length, '0')).join(' ');
  const LONG = MAX_MAP_BYTES / MAX_MAPPED_FIELDS - 1;

  it.for([
    [2, 'DEL', ''],
    [LONG, 'DEL', ''],
    [LONG, 'SREM', members(LONG)],
    [LONG, 'EXPIRE', '1000'],
    [LONG, 'PEXPIRE', '1'],
  ] as const)('of members with %d bytes hardly grows through %s, while a member is down', ([length, name, args]) => {
    const nodes = new CrdtNodes();
    const client = nodes.client('n1', `SADD s ${members(length)}`);
    const mapBytes = (): number => {
      const { store } = storedKeyspace(nodes.node('n2'), 0)!;
      const mapKey = fieldMapKeyOf(Buffer.from('s'));
      return store.records.valueLength(store.find(slotOf(Buffer.from('s')), store.hashOf(mapKey), mapKey));
    };
    const before = mapBytes();
    nodes.crash('n3');
    expect(client.call(`${name} s ${args}`.trim())).toMatch(/^:[1-9]/);
    nodes.advance(1_000);
    expect(storedKeyspace(nodes.node('n2'), 0)!.store.accounts.recordCount).toBeLessThanOrEqual(2);
    expect(mapBytes() - before).toBeLessThan(40);
  });

  it('stays one record if concurrent writes exceed the limit, until the next write', () => {
    const nodes = new CrdtNodes();
    nodes.whileCut(0, (most, alone) => {
      most.call(`SADD s ${members(2)}`);
      alone.call(`SADD s ${members(3)}`);
    });
    expect([recordCounts(nodes), nodes.replies(0, 'SCARD s')]).toEqual([[1], [`:${2 * MAX_MAPPED_FIELDS}`]]);
    nodes.client('n1', 'SADD s more');
    expect(recordCounts(nodes)).toEqual([2 * MAX_MAPPED_FIELDS + 2]);
  });

  it('stays one record with a TTL, but not with a register for each of many lifetimes', SLOW, () => {
    const nodes = new CrdtNodes();
    const client = nodes.client('n1', `HSET h ${pairs(MAX_MAPPED_FIELDS)}`, 'EXPIRE h 1000', 'HSET h f1 new');
    expect(recordCounts(nodes)).toEqual([1]);
    const { fieldMaps } = storedKeyspace(nodes.node('n1'), 0)!.store;
    const key = Buffer.from('limiter');
    for (let i = 0; i < MAX_MAPPED_FIELDS + 8; i++) {
      client.pipeline(['HSET limiter a 1', 'PEXPIRE limiter 900']);
      nodes.advance(1_000);
      expect(fieldMaps.fieldsOf(slotOf(key), key)?.length ?? 0).toBeLessThanOrEqual(MAX_MAPPED_FIELDS + 2);
    }
  });

  it('is not promoted by a deletion or its TTL after the keyspace has become sloppy', () => {
    const keyspaces: KeyspacePolicy[] = [{ ...EVENTUAL, durability: 'sync' }];
    const nodes = new CrdtNodes(3, { keyspaces });
    nodes.client('n1', 'HSET h a 1 b 2');
    keyspaces[0] = { ...keyspaces[0]!, sloppy: true };
    nodes.restartAll();
    nodes.client('n1', 'HDEL h a', 'EXPIRE h 1000');
    expect([recordCounts(nodes), nodes.replies(0, 'HGETALL h')]).toEqual([[1], ['b 2']]);
    nodes.client('n1', 'HSET h c 3');
    expect(recordCounts(nodes)).toEqual([5]);
  });

  it.for([
    ['HDEL h a', 'b 2'],
    ['DEL h', ''],
  ])('is promoted by %s if that needs a fallback replica', ([line, fields]) => {
    const keyspaces: KeyspacePolicy[] = [{ ...EVENTUAL, durability: 'sync', replicas: 2 }];
    const nodes = new CrdtNodes(3, { keyspaces });
    const owners = storedKeyspace(nodes.node('n1'), 0)!.placement.replicasOf(slotOf(Buffer.from('h')));
    const [stays, away] = owners.map(({ name }) => name);
    nodes.client(stays!, 'HSET h a 1 b 2');
    keyspaces[0] = { ...keyspaces[0]!, sloppy: true, write: 2 };
    nodes.restartAll();
    nodes.kill(away!);
    nodes.advance(10_000);
    expect(nodes.client(stays!).call(line!)).toBe(':1');
    nodes.start(away!);
    nodes.connect(away!);
    nodes.advance(10_000);
    expect(nodes.replies(0, 'HGETALL h')).toEqual([fields]);
  });

  it.for(['HEXPIRE h 100 FIELDS 1 f1', 'HINCRBY h n 1', 'HSET h more 1'])(
    'is charged for its promotion by %s',
    line => {
      const key = `{h}${'k'.repeat(1_000)}`;
      const nodes = new CrdtNodes(1, { keyspaces: [{ ...EVENTUAL, maxMemoryBytes: 50_000 }] });
      const client = nodes.client('n1', `HSET ${key} ${pairs(MAX_MAPPED_FIELDS)}`, `SET filler ${'v'.repeat(25_000)}`);
      expect(client.pipeline(['MULTI', 'SET {h} 1', line.replace(' h ', ` ${key} `), 'EXEC'])).toContain('-OOM ');
      expect([recordCounts(nodes), client.call(`HSET ${key} f1 new`)]).toEqual([[2], ':0']);
    },
  );

  it('is not promoted by an expiry while memory is full', () => {
    const nodes = new CrdtNodes(1, { keyspaces: [{ ...EVENTUAL, maxMemoryBytes: 20_000 }] });
    const client = nodes.client('n1', 'HSET h a 1 b 2', 'HSET promoted a 1', 'HINCRBY promoted b 1');
    for (let i = 0; client.call(`SET k${i} 1`) === '+OK'; i++);
    expect(client.call('HEXPIRE h 100 FIELDS 1 a')).toMatch(/^-OOM /);
    expect(client.call('HTTL h FIELDS 1 a')).toBe('*1 :-1');
    expect(client.pipeline(['HEXPIRE promoted 100 FIELDS 1 a', 'EXPIRE h 100', 'HDEL h a'])).toBe('*1 :1 :1 :1');
  });
});

describe('A field that is deleted after its map was promoted', () => {
  /** n1 fails to remove the map, while all replicas hold the field's tombstone. */
  function afterCollection(): readonly string[] {
    const nodes = new CrdtNodes();
    nodes.client('n1', 'HSET h gone 1', 'HINCRBY h sum 1', 'HDEL h gone');
    const [store] = [...nodes.nodes.values()].map(node => storedKeyspace(node, 0)!.store);
    const { remove } = store!;
    store!.remove = (slot, hash, key) => !isFieldMapKey(key) && remove.call(store, slot, hash, key);
    nodes.advance(COLLECTED_MS);
    nodes.crash('n2');
    nodes.start('n2');
    nodes.connect('n2');
    nodes.advance(5_000);
    return nodes.replies(0, 'HKEYS h');
  }

  it('does not return from that map when a replica is rebuilt', SLOW, () => {
    expect(afterCollection()).toEqual(['sum']);
  });

  it('returns if its tombstone is collected before the map', SLOW, () => {
    plant(FieldMaps.prototype, 'mayOutlive', { value: () => false });
    expect(afterCollection()).not.toEqual(['sum']);
  });
});
