import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { workMeter } from '../../../src/lib/time-slices.ts';
import { Node } from '../../../src/node/node.ts';
import { Session } from '../../../src/node/sessions/session.ts';
import { CollectionCache } from '../../../src/records/crdt/collection-cache.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { DELETED } from '../../../src/storage/records/record.ts';
import { executeAlone } from '../../node/execute-alone.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, pairs } from './crdt-nodes.ts';

const KEYS = Array.from({ length: 6 }, (_, i) => `{tag}${i}`);
const FIELDS = 2_000;

/** Counts the fields that coordinators delete: in all, and the most within one tick or one call of a session. */
function countDeletions(): { total: number; mostAtOnce: number } {
  const counts = { total: 0, mostAtOnce: 0 };
  const { setExpiry } = RecordStore.prototype;
  plant(RecordStore.prototype, 'setExpiry', {
    value(this: RecordStore, ...args: Parameters<typeof setExpiry>) {
      if (args[3] === DELETED) counts.total++;
      return setExpiry.apply(this, args);
    },
  });
  const measured = <A extends unknown[], R>(method: (...args: A) => R) => ({
    value(this: unknown, ...args: A): R {
      const before = counts.total;
      const result = method.apply(this, args);
      counts.mostAtOnce = Math.max(counts.mostAtOnce, counts.total - before);
      return result;
    },
  });
  plant(Node.prototype, 'tick', measured(Node.prototype.tick));
  plant(Session.prototype, 'execute', measured(Session.prototype.execute));
  plant(Session.prototype, 'resume', measured(Session.prototype.resume));
  return counts;
}

/** Counts the fields that are put into caches. */
function countLoads(): { fields: number } {
  const counts = { fields: 0 };
  const { put } = CollectionCache.prototype;
  plant(CollectionCache.prototype, 'put', {
    value(this: CollectionCache, ...args: Parameters<typeof put>) {
      counts.fields += args[1].length;
      put.apply(this, args);
    },
  });
  return counts;
}

/** The name of a node that is no replica of `KEYS`. */
function nonReplicaIn(nodes: CrdtNodes, db: number): string {
  return [...nodes.nodes.keys()][nodes.fieldCounts(db, KEYS[0]!).indexOf(0)]!;
}

describe.each([0, 2])('one event-loop iteration in database %i deletes only some of many large collections', db => {
  it.each([
    { what: 'expire together', lines: KEYS.map(key => `PEXPIRE ${key} 100`) },
    { what: 'one DEL names', lines: [`DEL ${KEYS.join(' ')}`] },
    { what: 'one MSET replaces', lines: [`MSET ${KEYS.join(' v ')} v`] },
  ])('that $what', SLOW, ({ lines }) => {
    const nodes = new CrdtNodes(1);
    const client = nodes.client('n1', `SELECT ${db}`, ...KEYS.map(key => `HSET ${key} ${pairs(FIELDS)}`));
    const deletions = countDeletions();
    for (const line of lines) client.call(line);
    nodes.advance(30_000);
    expect(deletions.total).toBeGreaterThanOrEqual(KEYS.length * FIELDS);
    expect(deletions.mostAtOnce).toBeLessThan(2 * FIELDS);
  });
});

it('a mirror does not search collections whose expiry is not stable yet', SLOW, () => {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'SELECT 2', ...KEYS.map(key => `HSET ${key} ${pairs(FIELDS)}`));
  nodes.advance(1_000);
  nodes.disconnect('n3');
  for (const key of KEYS) client.call(`PEXPIRE ${key} 100`);
  nodes.advance(1_000);
  const { units } = workMeter;
  nodes.advance(10_000);
  expect(workMeter.units - units).toBeLessThan(FIELDS);
});

it(
  'a pipeline of range deletions at a quorum empties only one large collection in each event-loop iteration',
  SLOW,
  () => {
    const nodes = new CrdtNodes();
    const members = Array.from({ length: FIELDS }, (_, i) => `${i} m${i}`).join(' ');
    // In different slots, or each would wait for the one before.
    const keys = KEYS.map((_, i) => `key${i}`);
    const client = nodes.client('n1', 'SELECT 1', ...keys.map(key => `ZADD ${key} ${members}`));
    const deletions = countDeletions();
    for (const key of keys) client.send(`ZREMRANGEBYRANK ${key} 0 -1`);
    nodes.settle();
    expect(deletions.total).toBeLessThan(2 * FIELDS);
    nodes.advance(2_000);
    expect(deletions.total).toBe(KEYS.length * FIELDS);
  },
);

it('one event-loop iteration creates only some of many large collections whose reads complete together', SLOW, () => {
  const nodes = new CrdtNodes(3);
  const clients = KEYS.map(() => nodes.at('n1', 1));
  for (const [i, key] of KEYS.entries()) clients[i]!.send(`HSET ${key} ${pairs(FIELDS)}`);
  nodes.settle();
  expect(KEYS.filter(key => nodes.fieldCounts(1, key)[0] !== 0)).toHaveLength(1);
  nodes.advance(1_000);
  expect(clients.map(client => client.received())).toEqual(KEYS.map(() => `:${FIELDS}`));
});

it('small writes that queue behind a large one all run at the next tick', () => {
  const nodes = new CrdtNodes(1);
  const client = nodes.client('n1', `SADD s ${pairs(500)}`);
  const others = Array.from({ length: 300 }, () => nodes.client('n1'));
  nodes.advance(100);
  client.send(`HSET h ${pairs(FIELDS)}`);
  for (const other of others) other.send('SPOP s');
  expect(nodes.fieldCounts(0, 's')).toEqual([1_000]);
  nodes.advance(20);
  expect(nodes.fieldCounts(0, 's')).toEqual([700]);
});

describe('the coordinator of a forwarded command', () => {
  it('starts one large deletion in each tick, however many arrive together', SLOW, () => {
    const nodes = new CrdtNodes(4);
    nodes.client('n1', 'SELECT 1', ...KEYS.map(key => `HSET ${key} ${pairs(FIELDS)}`));
    const client = nodes.at(nonReplicaIn(nodes, 1), 1);
    const deletions = countDeletions();
    client.send(`DEL ${KEYS.join(' ')}`);
    nodes.settle();
    expect(deletions.total).toBe(0);
    nodes.advance(1_000);
    expect([client.received(), deletions.mostAtOnce]).toEqual([`:${KEYS.length}`, FIELDS]);
  });

  it.each(['DEL KEY', 'SET KEY v', 'PEXPIRE KEY -1', 'ZREMRANGEBYRANK KEY 0 -1'])(
    'gets time for the fields of %s',
    SLOW,
    line => {
      const nodes = new CrdtNodes(4);
      const members = Array.from({ length: 5_000 }, (_, i) => `${i} m${i}`).join(' ');
      nodes.client('n1', 'SELECT 1', `ZADD ${KEYS[0]} ${members}`);
      const client = nodes.at(nonReplicaIn(nodes, 1), 1);
      // The replicas take longer than `request-timeout`, but not longer than their coordinator allows.
      const acknowledgements: readonly number[] = [MessageType.replicated, MessageType.batchedWrites];
      nodes.hold(({ bytes }) => acknowledgements.includes(bytes[0]!));
      client.send(line.replace('KEY', KEYS[0]!));
      nodes.advance(800);
      expect(client.received()).toBe('');
      nodes.release();
      nodes.advance(100);
      expect(client.received()).toMatch(/^(:1|:5000|\+OK)$/);
    },
  );
});

describe('a large collection that is not cached', () => {
  it.each([
    'HGET h f7',
    'HSET h f7 v',
    'HDEL h f7 none',
    'HINCRBY h n 1',
    'HLEN h',
    'SADD h x',
    'GET h',
    `EVAL "return redis.call('HLEN', KEYS[1])" 1 h`,
  ])('is not loaded for %s', SLOW, line => {
    const nodes = new CrdtNodes();
    nodes.client('n1', `HSET h ${pairs(FIELDS)}`);
    const loads = countLoads();
    nodes.client('n2', line);
    expect(loads.fields).toBeLessThan(line === 'GET h' ? 520 : 5);
  });

  it('gives the same replies and events as a cached one', SLOW, () => {
    const random = new SeededRandom(1);
    const field = (): string => String(random.uint32() % 4);
    const long = 'x'.repeat(9_000);
    const forms = [
      ...[
        `HSET K ? ${long} ? 1`,
        'HSETNX K ? 2',
        'HDEL K ? ? ?',
        'HMGET K ? ?',
        'HINCRBY K ? 1',
        'HLEN K',
        'HSTRLEN K ?',
      ],
      ...[
        `ZADD K 1 ${long} 2 ?`,
        'ZADD K GT CH ? ?',
        `ZREM K ? ? ${long}`,
        'ZINCRBY K 1 ?',
        'ZMSCORE K ? ?',
        'ZCARD K',
      ],
      ...['GEOADD K CH 1 ? ?', 'GEODIST K ? ?', 'GEOPOS K ?', 'EXISTS K'],
    ];
    const lines = Array.from({ length: 1_500 }, () => forms[random.uint32() % forms.length]!.replaceAll('?', field));
    const run = (beforeEach: (cache: CollectionCache, load: () => void) => void): readonly string[] => {
      const nodes = new CrdtNodes(1);
      const node = nodes.nodes.get('n1')!;
      node.keyspaceEvents.select('KAn');
      const [client, subscriber] = [nodes.client('n1'), nodes.client('n1', 'SUBSCRIBE __keyspace@0__:K')];
      return lines.map(line => {
        beforeEach(storedKeyspace(node, 0)!.collections.cache, () => client.call('HKEYS K'));
        return `${client.call(line)} ${subscriber.received()}`;
      });
    };
    expect(run(cache => cache.drop(Buffer.from('K')))).toEqual(run((_, load) => load()));
  });
});

it('a full cache evicts the collection that was used least recently, and keeps the others', SLOW, () => {
  const nodes = new CrdtNodes(1);
  const client = nodes.client('n1', `HSET hot ${pairs(FIELDS)}`);
  const loads = countLoads();
  const value = Buffer.alloc(4 << 20);
  for (let i = 0; i < 16; i++) {
    executeAlone(client.session, [...['HSET', `cold${i}`, 'f'].map(word => Buffer.from(word)), value]);
    client.call('HRANDFIELD hot');
  }
  expect(loads.fields).toBeLessThan(FIELDS);
});
