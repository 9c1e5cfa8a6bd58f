// @module-tag heavy
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ClockHand } from '../../src/engine-host/clock-hand.ts';
import { VICTIMS_PER_STEP } from '../../src/engine-host/eviction.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { DEFAULT_ANTI_ENTROPY } from '../../src/node/options/node-options.ts';
import type { EvictionPolicy } from '../../src/protocol/redis/eviction-policy.ts';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { INTERNAL_INDEX } from '../../src/types/dataset/databases.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { DELTA } from '../mirror/mirror-nodes.ts';
import { executeAlone } from '../node/execute-alone.ts';
import { CrdtNodes, pairs } from '../records/crdt/crdt-nodes.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';

const MIRROR: KeyspacePolicy = { ...EVENTUAL, db: 2, name: 'mirror', policy: 'mirror', replicas: 'all' };
const KINDS = [EVENTUAL, QUORUM, MIRROR, STRONG];
const LIMIT = 100_000;
const VALUE = 'x'.repeat(1_000);

/** A cluster with one cache, and a client of n1. */
class Cache {
  readonly nodes: CrdtNodes;
  client: ReturnType<CrdtNodes['at']>;
  readonly #db: number;

  constructor(
    kind: KeyspacePolicy,
    evictionPolicy: EvictionPolicy,
    more: Partial<KeyspacePolicy> = {},
    count = 3,
    maxSlabPages?: number,
  ) {
    const keyspaces = [{ ...kind, maxMemoryBytes: LIMIT, evictionPolicy, ...more }];
    this.nodes = new CrdtNodes(count, { keyspaces, defaultKeyspace: kind.db, maxSlabPages });
    this.client = this.nodes.at('n1', kind.db);
    this.#db = kind.db;
  }

  /** Sends `count` commands, 250 a second, and returns the distinct replies. */
  run(count: number, lineOf: (i: number) => string, between = (): void => {}): readonly string[] {
    const replies = new Set<string>();
    for (let i = 0; i < count; i++) {
      replies.add(this.client.call(lineOf(i)));
      if (i % 10 < 9) continue;
      between();
      this.nodes.advance(40);
    }
    this.nodes.advance(400);
    return [...replies];
  }

  fill(count: number, options = ''): readonly string[] {
    return this.run(count, i => `SET k${i} ${VALUE} ${options}`);
  }

  at(name: string) {
    return this.nodes.nodes
      .get(name)!
      .server.keyspaces()
      .find(({ db }) => db === this.#db)!;
  }

  count(prefix: string, from: number, to: number): number {
    const keys = Array.from({ length: to - from }, (_, i) => `${prefix}${from + i}`);
    return Number(this.client.call(`EXISTS ${keys.join(' ')}`).slice(1));
  }
}

describe.each(KINDS)('a $name keyspace without maxmemory, at the capacity of its slab', SLOW, kind => {
  const atCapacity = (policy: EvictionPolicy): Cache => new Cache(kind, policy, { maxMemoryBytes: 0 }, 3, 40);

  it('evicts', SLOW, () => {
    const cache = atCapacity('allkeys-lru');
    expect(cache.fill(2_000)).toEqual(['+OK']);
    expect(cache.at('n1').evictedKeys).toBeGreaterThan(0);
    expect(cache.at('n1').filledPages).toBeLessThan(44);
  });

  it('refuses writes under noeviction, until keys are deleted', () => {
    const cache = atCapacity('noeviction');
    expect(new Set(cache.fill(1_500).map(reply => reply.split(' ')[0]))).toEqual(new Set(['+OK', '-OOM']));
    expect(cache.run(300, i => `DEL k${i}`)).toEqual([':1']);
    expect(cache.fill(1)).toEqual(['+OK']);
  });
});

describe.each(KINDS)('a full $name keyspace', kind => {
  it('accepts ten times its limit, and all replicas keep the same, most recent keys', () => {
    const cache = new Cache(kind, 'allkeys-lru');
    expect(cache.fill(1_000)).toEqual(['+OK']);
    const sizes = ['n1', 'n2', 'n3'].map(name => cache.at(name));
    for (const { usedBytes } of sizes) expect(usedBytes).toBeLessThanOrEqual(LIMIT);
    expect(new Set(sizes.map(({ keys }) => keys)).size).toBe(1);
    expect(sizes[0]!.keys).toBeGreaterThan(55);
    expect(sizes[0]!.evictedKeys).toBeGreaterThan(500);
    expect([cache.count('k', 0, 500), cache.count('k', 998, 1_000)]).toEqual([0, 2]);
    expect(cache.client.call(`SET huge ${'x'.repeat(LIMIT)}`)).toMatch(/^-OOM/);
  });

  it('keeps the keys that clients read at another node', SLOW, () => {
    const cache = new Cache(kind, 'allkeys-lru');
    const leader = cache.nodes.nodes.get('n1')!.server.groups()[0]?.leader;
    const reader = cache.nodes.at(leader === 'n3' ? 'n2' : 'n3', kind.db);
    cache.run(5, i => `SET hot${i} ${VALUE}`);
    // The reader's node reports hits once its own replica is half full.
    cache.run(50, i => `SET cold${i} ${VALUE}`);
    cache.run(
      250,
      i => `SET k${i} ${VALUE}`,
      () => reader.call('MGET hot0 hot1 hot2 hot3 hot4'),
    );
    expect(cache.count('hot', 0, 5)).toBe(5);
  });

  it('evicts only keys with an expiry under a volatile policy, and then refuses writes', SLOW, () => {
    const cache = new Cache(kind, 'volatile-lru');
    cache.run(30, i => `SET kept${i} ${VALUE}`);
    expect(cache.fill(150, 'EX 1000')).toEqual(['+OK']);
    expect(cache.run(100, i => `SET more${i} ${VALUE}`)).toEqual(['+OK', expect.stringMatching(/^-OOM/)]);
    expect(cache.count('kept', 0, 30)).toBe(30);
  });

  it('keeps accepting writes while a node is down, which returns without its old values', SLOW, () => {
    const cache = new Cache(kind, 'allkeys-lru');
    cache.run(20, i => `SET old${i} before`);
    cache.nodes.disconnect('n3');
    cache.nodes.advance(8_000);
    cache.run(20, i => `SET old${i} after`);
    expect(cache.fill(1_500)).toEqual(['+OK']);
    expect(cache.at('n1').usedBytes).toBeLessThanOrEqual(LIMIT);
    expect(cache.at('n1').keys).toBeGreaterThan(70);
    cache.nodes.connect('n3');
    cache.nodes.advance(12_000);
    expect(cache.nodes.replies(kind.db, 'MGET old0 old7 old19')).toEqual(['$-1 $-1 $-1']);
    expect(cache.at('n3').keys).toBe(cache.at('n1').keys);
  });

  it('publishes each eviction once, and invalidates tracked keys', SLOW, () => {
    const cache = new Cache(kind, 'allkeys-random');
    cache.client.call('CONFIG SET notify-keyspace-events Ee');
    const subscriber = cache.nodes.client('n2', `SUBSCRIBE __keyevent@${kind.db}__:evicted`);
    cache.client.call(`SET tracked ${VALUE}`);
    cache.nodes.advance(400);
    const tracker = cache.nodes.client('n3', 'HELLO 3', 'CLIENT TRACKING ON', 'GET tracked');
    cache.fill(300);
    const evicted = subscriber.received().match(/\b(k\d+|tracked)\b/g)!;
    expect(new Set(evicted).size).toBe(301 - cache.at('n1').keys);
    // Two replicas may choose the same key before they hear of each other.
    expect(evicted.length).toBeLessThan(1.05 * new Set(evicted).size);
    expect(tracker.received()).toContain('invalidate *1 $7 tracked');
  });

  it('rejects every command that creates a key if it cannot evict', () => {
    const cache = new Cache(kind, 'noeviction');
    // Records need more memory than their values, so this exceeds the limit.
    expect(cache.run(1, () => `MSET ${Array.from({ length: 97 }, (_, i) => `{k}${i} ${VALUE}`).join(' ')}`)).toEqual([
      '+OK',
    ]);
    const lines = [
      'SET a 1',
      'INCR b',
      'DECRBY c 2',
      'INCRBYFLOAT d 0.5',
      'HINCRBY e f 1',
      'SADD f m',
      'ZINCRBY g 1 m',
    ];
    expect(lines.filter(line => !cache.client.call(line).startsWith('-OOM'))).toEqual([]);
    expect([cache.client.call('EXPIRE {k}0 100'), cache.client.call('DEL {k}1')]).toEqual([':1', ':1']);
  });

  it('gives keys without an expiry the default TTL', () => {
    const { client } = new Cache(kind, 'noeviction', { ttlMs: 100_000 });
    const ttlAfter = (line: string): number => {
      expect(client.call(line)).not.toMatch(/^-/);
      return Math.round(Number(client.call(`TTL ${line.split(' ')[1]}`).slice(1)) / 10) * 10 || -1;
    };
    const lines = ['SET a 1', 'MSET b 1', 'INCR c', 'HSET d f 1', 'SET e 1 KEEPTTL', 'SET f 1 EX 500', 'INCR f'];
    expect(lines.map(ttlAfter)).toEqual([100, 100, 100, 100, 100, 500, 500]);
    expect(['PERSIST c', 'INCR c', 'PERSIST d', 'HSET d g 1'].map(ttlAfter)).toEqual([-1, -1, -1, -1]);
    expect(ttlAfter('SET c 1 KEEPTTL')).toBe(-1);
  });
});

describe.each([EVENTUAL, MIRROR])('a volatile policy in a $name keyspace', SLOW, kind => {
  it('spares keys without a TTL whose names belonged to collections with one', () => {
    const cache = new Cache(kind, 'volatile-random');
    const { client } = cache;
    for (const line of ['HSET string f v', 'EXPIRE string 500', 'DEL string', 'SET string v']) client.call(line);
    for (const line of ['HSET hash f v', 'PEXPIRE hash 20']) client.call(line);
    cache.nodes.advance(100);
    client.call('HSET hash g v');
    expect(cache.fill(250, 'EX 1000')).toEqual(['+OK']);
    expect([client.call('EXISTS string'), client.call('EXISTS hash')]).toEqual([':1', ':1']);
  });

  it('spares a collection without a TTL that has the name of a string that has just expired', () => {
    const cache = new Cache(kind, 'volatile-random');
    const { client } = cache;
    cache.nodes.advance(1_000);
    // No tick runs from here on, so active expiry has not dropped the strings when eviction finds them.
    for (let i = 0; i < 10; i++) client.call(`SET name${i} ${VALUE} PXAT 1`);
    for (let i = 0; i < 10; i++) expect(client.call(`HSET name${i} f v`)).toBe(':1');
    for (let i = 0; i < 100; i++) client.call(`SET kept${i} ${VALUE}`);
    expect(cache.count('name', 0, 10)).toBe(10);
  });

  it('spares keys that were persisted while the evicting node was away', () => {
    const cache = new Cache(kind, 'volatile-lru');
    cache.run(50, i => `SET kept${i} ${VALUE} EX 1000`);
    cache.nodes.disconnect('n3');
    expect(cache.run(50, i => `PERSIST kept${i}`)).toEqual([':1']);
    // The node that is cut off has clients of its own, and then receives the writes that it has missed.
    const alone = cache.nodes.at('n3', kind.db);
    for (let i = 0; i < 60; i++) {
      alone.call(`SET alone${i} ${VALUE} EX 1000`);
      cache.nodes.advance(20);
    }
    expect(cache.fill(150, 'EX 1000')).toEqual(['+OK']);
    cache.nodes.connect('n3');
    cache.nodes.advance(3_000);
    expect(cache.count('kept', 0, 50)).toBe(50);
    expect(cache.at('n3').usedBytes).toBeLessThanOrEqual(LIMIT);
    for (let i = 0; i < 30; i++) expect(alone.call(`SET later${i} ${VALUE} EX 1000`)).toBe('+OK');
  });

  it('evicts at one of two nodes that had caught up before the other went down', () => {
    const cache = new Cache(kind, 'volatile-lru', {}, 2);
    cache.nodes.advance(10_000);
    cache.nodes.disconnect('n2');
    expect(cache.fill(150, 'EX 1000')).toEqual(['+OK']);
  });

  it('evicts again soon after a partition, however long the anti-entropy interval is', () => {
    const keyspaces = [{ ...kind, maxMemoryBytes: LIMIT, evictionPolicy: 'volatile-lru' } as const];
    const nodes = new CrdtNodes(5, {
      keyspaces,
      defaultKeyspace: kind.db,
      antiEntropy: { ...DEFAULT_ANTI_ENTROPY, intervalMs: 3_600_000 },
    });
    // All nodes lose the majority, but n1 and n2 keep their link.
    for (const name of ['n3', 'n4', 'n5']) nodes.disconnect(name);
    nodes.advance(400);
    for (const name of ['n3', 'n4', 'n5']) nodes.connect(name);
    nodes.advance(3_000);
    // No tick runs, so no other node evicts in its place.
    const client = nodes.at('n1', kind.db);
    for (let i = 0; i < 150; i++) expect(client.call(`SET {a}${i} ${VALUE} EX 1000`)).toBe('+OK');
  });

  it('does not wait forever to catch up with a member that has no link to it', SLOW, () => {
    const cache = new Cache(kind, 'volatile-lru');
    const { nodes } = cache;
    nodes.disconnect('n1');
    nodes.advance(100);
    nodes.connect('n1');
    nodes.broken.add('n3>n1');
    nodes.nodes.get('n3')!.linkDown('n1');
    nodes.advance(33_000);
    for (let i = 0; i < 150; i++) expect(cache.client.call(`SET k${i} ${VALUE} EX 1000`)).toBe('+OK');
  });

  it('spares keys that were persisted while it was paused, and makes writes wait until it has caught up', () => {
    const cache = new Cache(kind, 'volatile-lru');
    const { nodes } = cache;
    cache.run(50, i => `SET kept${i} ${VALUE} EX 1000`);
    nodes.advance(5_000);
    const resumed = nodes.at('n3', kind.db);
    const ticks = vi.spyOn(nodes.nodes.get('n3')!, 'tick').mockImplementation(() => {});
    nodes.lost = ({ to }) => to === 'n3';
    expect(cache.run(50, i => `PERSIST kept${i}`)).toEqual([':1']);
    nodes.advance(2_000);
    ticks.mockRestore();
    nodes.lost = () => false;
    for (let i = 0; i < 100; i++) {
      const set = `SET k${i} ${VALUE} EX 1000`.split(' ').map(word => Buffer.from(word));
      while (!executeAlone(resumed.session, set)) nodes.advance(20);
      nodes.settle();
    }
    nodes.advance(5_000);
    expect(new Set(resumed.received().split(' '))).toEqual(new Set(['+OK']));
    expect(cache.count('kept', 0, 50)).toBe(50);
  });

  it('spares keys that were persisted across a partition until their writes arrive, however slowly', () => {
    const cache = new Cache(kind, 'volatile-lru', kind === MIRROR ? {} : { replicas: 5 }, 5);
    const { nodes } = cache;
    cache.run(50, i => `SET kept${i} ${VALUE} EX 1000`);
    const minority = ['n4', 'n5'];
    for (const name of minority) nodes.disconnect(name);
    for (const link of ['n4>n5', 'n5>n4']) nodes.broken.delete(link);
    nodes.link('n4', 'n5');
    expect(cache.run(50, i => `PERSIST kept${i}`)).toEqual([':1']);
    const away = nodes.at('n4', kind.db);
    for (let i = 0; i < 60; i++) away.call(`SET away${i} ${VALUE} EX 1000`);
    nodes.advance(400);
    // Only membership gossip crosses at first, so the two nodes hear from each other sooner than from the rest.
    for (const name of minority) nodes.connect(name);
    nodes.lost = ({ from, to, bytes }) => bytes[0] !== 0 && minority.includes(from) !== minority.includes(to);
    nodes.advance(1_000);
    nodes.lost = () => false;
    nodes.advance(12_000);
    expect(cache.count('kept', 0, 50)).toBe(50);
    for (let i = 0; i < 30; i++) expect(away.call(`SET later${i} ${VALUE} EX 1000`)).toBe('+OK');
  });
});

describe.each([EVENTUAL, MIRROR])('a CRDT collection in a full $name keyspace', SLOW, kind => {
  it.each(kind === MIRROR ? ['down'] : ['up', 'down'])('is evicted whole while another node is %s', SLOW, others => {
    const cache = new Cache(kind, 'allkeys-lru');
    if (others === 'down') cache.nodes.disconnect('n3');
    const lengths = new Set<string>();
    // Each hash gets its fields in two steps, so a flush by age cuts through some.
    const lineOf = (i: number): string => (i % 2 === 0 ? `HSET h${i} first ${VALUE}` : `HSET h${i - 21} ${pairs(2)}`);
    const replies = cache.run(900, lineOf, () => {
      const { keys } = cache.at('n1');
      for (let i = 0; keys > 0 && i < 900; i += 30) lengths.add(cache.client.call(`HLEN h${i}`));
    });
    expect(replies.toSorted()).toEqual([':1', ':2']);
    expect(cache.at('n1').evictedKeys).toBeGreaterThan(300);
    expect(cache.at('n1').usedBytes).toBeLessThanOrEqual(LIMIT);
    expect([...lengths].toSorted()).toEqual([':0', ':1', ':3']);
  });

  it('is evicted whole by a partitioned node that has missed a field', () => {
    const cache = new Cache(kind, 'allkeys-lru');
    cache.run(10, i => `HSET h${i} ${pairs(2)}`);
    cache.nodes.whileCut(kind.db, (_most, alone) => {
      cache.run(10, i => `HSET h${i} missed v`);
      for (let i = 0; i < 200; i++) {
        alone.call(`SET k${i} ${VALUE}`);
        cache.nodes.advance(20);
      }
    });
    expect(cache.run(10, i => `HLEN h${i}`)).toEqual([':0']);
  });
});

describe.each([EVENTUAL, MIRROR])('an expired counter in a full $name keyspace', SLOW, kind => {
  it('stays expired if eviction by age removes its first increment', () => {
    const cache = new Cache(kind, 'allkeys-lru');
    const { client, nodes } = cache;
    nodes.disconnect('n3');
    cache.run(500, i => `SET tombstone${i} 1 PX 1`);
    cache.fill(100);
    for (const line of ['INCR counter', 'PEXPIRE counter 1000']) client.call(line);
    cache.fill(40);
    expect(nodes.at('n2', kind.db).call('INCR counter')).toBe(':2');
    nodes.advance(1_000);
    const replies = cache.run(200, i => (i % 2 === 0 ? `SET later${i} ${VALUE}` : 'EXISTS counter'));
    expect(replies).toEqual(['+OK', ':0']);
  });
});

describe.each([EVENTUAL, MIRROR])('a full $name keyspace whose tombstones cannot be collected', kind => {
  it.each(['INCR k%', 'SADD k% member'])('keeps most of its keys: %s', SLOW, line => {
    const cache = new Cache(kind, 'allkeys-lru');
    cache.nodes.disconnect('n3');
    cache.nodes.advance(8_000);
    let [most, leastShare] = [0, 1];
    const observe = (): void => {
      const { keys } = cache.at('n1');
      most = Math.max(most, keys);
      leastShare = Math.min(leastShare, keys / most);
    };
    cache.run(900, i => line.replace('%', `${i}`), observe);
    expect(most).toBeLessThan(750);
    expect(leastShare).toBeGreaterThan(0.5);
  });
});

it('A mirror shows no part of a key whose first write arrives after its eviction by age', SLOW, () => {
  const cache = new Cache(MIRROR, 'allkeys-lru');
  const away = cache.nodes.at('n3', MIRROR.db);
  cache.nodes.disconnect('n3');
  for (const line of ['HSET user name ann', 'SET quota 100']) away.call(line);
  cache.nodes.advance(8_000);
  cache.fill(1_500);
  for (const line of ['HSET user role admin', 'DECR quota', 'SET whole v']) away.call(line);
  // n3 never learns of the eviction.
  cache.nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] === MessageType.mirror && bytes[2] === DELTA;
  cache.nodes.connect('n3');
  cache.nodes.advance(5_000);
  expect(['whole', 'user', 'quota'].map(key => cache.client.call(`EXISTS ${key}`))).toEqual([':1', ':0', ':0']);
});

describe('a node that receives more collections than it can hold', SLOW, () => {
  const limit = { maxMemoryBytes: 25 * LIMIT, evictionPolicy: 'allkeys-lru' } as const;
  const fields = Array.from({ length: 100 }, (_, i) => `f${i} ${VALUE.repeat(10)}`).join(' ');

  it.each(['joins', 'leaves'])('evicts none of which it has only a part, while a node %s', SLOW, change => {
    const isJoin = change === 'joins';
    const cache = new Cache(
      EVENTUAL,
      'allkeys-random',
      isJoin ? { maxMemoryBytes: 0 } : { ...limit, replicas: 1 },
      isJoin ? 1 : 2,
    );
    const { nodes } = cache;
    cache.run(12, i => `HSET h${i} ${fields}`);
    nodes.areSlow = true;
    if (isJoin) {
      nodes.add('n2', { keyspaces: [{ ...EVENTUAL, ...limit }] });
      nodes.connect('n2');
    } else cache.client.call('COTERIE NODE LEAVE n2');
    nodes.advance(15_000);
    expect(nodes.nodes.get('n1')!.cluster!.topology.members).toHaveLength(isJoin ? 2 : 1);
    expect(cache.run(12, i => `HLEN h${i}`).toSorted()).toEqual([':0', ':100']);
  });
});

describe('eviction', () => {
  it.each([STRONG, QUORUM])('under allkeys-lrm in $name keeps what is written, and not what is read', SLOW, policy => {
    const cache = new Cache(policy, 'allkeys-lrm', {}, 1);
    cache.run(10, i => `SET read${i} ${VALUE}`);
    cache.run(10, i => `SET written${i} ${VALUE}`);
    cache.run(900, i => [`SET k${i} ${VALUE}`, `GET read${i % 10}`, `SET written${i % 10} ${VALUE} XX`][i % 3]!);
    expect([cache.count('read', 0, 10), cache.count('written', 0, 10)]).toEqual([0, 10]);
  });

  it('under volatile-ttl takes the keys that expire first', SLOW, () => {
    const cache = new Cache(STRONG, 'volatile-ttl', {}, 1);
    cache.run(40, i => `SET late${i} ${VALUE} EX 9000`);
    cache.run(300, i => `SET k${i} ${VALUE} EX ${1_000 + i}`);
    expect([cache.count('late', 0, 40), cache.count('k', 0, 200)]).toEqual([40, 0]);
  });

  it(
    'keeps a strong keyspace near its limit under a volatile policy if only a stream of small keys expires',
    SLOW,
    () => {
      const cache = new Cache(STRONG, 'volatile-lru');
      const clients = ['n1', 'n2', 'n3'].flatMap(name => [0, 1, 2].map(() => cache.nodes.at(name, STRONG.db)));
      // Messages take a turn, so new keys with an expiry arrive before the last ones are evicted.
      cache.nodes.areSlow = true;
      for (let i = 0; i < 400; i++) {
        const client = clients[i % clients.length]!;
        client.session.resume();
        client.received();
        client.send(`SET kept${i} ${VALUE}`);
        client.send(`SET k${i} 1 EX 1000`);
        if (i % 10 === 0) cache.nodes.advance(20);
        else cache.nodes.settle();
      }
      expect(cache.at('n1').usedBytes).toBeGreaterThan(0.9 * LIMIT);
      expect(cache.at('n1').usedBytes).toBeLessThan(1.5 * LIMIT);
    },
  );

  it('makes a client of a mirror wait for the collection of tombstones under a volatile policy', SLOW, () => {
    const cache = new Cache(MIRROR, 'volatile-lru');
    const clients = ['n1', 'n2', 'n3'].map(name => cache.nodes.at(name, MIRROR.db));
    let waits = 0;
    for (let i = 0; i < 3_000; i++) {
      const set = `SET k${i} v EX 9000`.split(' ').map(word => Buffer.from(word));
      for (; !executeAlone(clients[i % 3]!.session, set); waits++) cache.nodes.advance(100);
      if (i % 10 === 9) cache.nodes.advance(20);
    }
    expect(new Set(clients.flatMap(client => client.received().split(' ')))).toEqual(new Set(['+OK']));
    expect(waits).toBeGreaterThan(0);
    expect(cache.at('n1').usedBytes).toBeLessThan(1.25 * LIMIT);
  });

  it('takes a CRDT collection that is in constant use if nothing else frees memory', SLOW, () => {
    const cache = new Cache(EVENTUAL, 'allkeys-lru', { maxMemoryBytes: 10 * LIMIT }, 1);
    let peakBytes = 0;
    for (let i = 0; i < 150; i++) {
      const fields = Array.from({ length: 100 }, (_, j) => `f${i}.${j} ${'x'.repeat(50)}`);
      expect(cache.client.call(`HSET hot ${fields.join(' ')}`)).toBe(':100');
      peakBytes = Math.max(peakBytes, cache.at('n1').usedBytes);
    }
    expect(peakBytes).toBeLessThan(12 * LIMIT);
  });

  it('takes large collections from all databases of a strong keyspace', SLOW, () => {
    const cache = new Cache(STRONG, 'allkeys-lfu', { lastDb: 5 }, 1);
    const lineOf = (i: number): string =>
      i % 2 === 0 ? `SELECT ${3 + (i % 3)}` : `RPUSH k${i} ${`${VALUE} `.repeat(8)}`;
    expect(cache.run(200, lineOf)).toEqual(['+OK', ':8']);
    expect(cache.at('n1').keys).toBeGreaterThan(4);
    expect(cache.at('n1').keys).toBeLessThan(13);
  });

  it('spares the undo and delivery records of blocking pops, and the checkpoint of an import', SLOW, () => {
    const cache = new Cache(STRONG, 'allkeys-random', {}, 1);
    const { machine } = (cache.nodes.nodes.get('n1')!.cluster!.databaseOf(3) as StrongKeyspace).group;
    const internal = machine.databases.at(INTERNAL_INDEX);
    internal.put(Buffer.from('undo'), Buffer.from(VALUE), 0);
    cache.client.call('HSET coterie:unconfirmed record/1/900000 x');
    cache.client.call('SET coterie:import-checkpoint x');
    cache.fill(400);
    const spared = cache.client.call('EXISTS coterie:unconfirmed coterie:import-checkpoint');
    expect([internal.store.accounts.keyCount, spared]).toEqual([1, ':2']);
  });

  it.each(['allkeys-random', 'volatile-ttl'] as const)(
    'spares the temporary keys of a restore under %s, up to half of the limit',
    SLOW,
    policy => {
      const cache = new Cache(STRONG, policy, {}, 1);
      cache.client.call('SET coterie-restore:small x EX 3600');
      cache.client.call(`SET coterie-restore:large ${'x'.repeat(0.6 * LIMIT)} EX 3600`);
      cache.fill(400, 'EX 7200');
      expect(['small', 'large'].map(name => cache.client.call(`EXISTS coterie-restore:${name}`))).toEqual([':1', ':0']);
    },
  );

  it.each<[string, Partial<KeyspacePolicy>]>([
    ['without a limit', { maxMemoryBytes: 0 }],
    ['with noeviction', { maxMemoryBytes: 100 * LIMIT, evictionPolicy: 'noeviction' }],
  ])('works in short steps in a strong keyspace after a bulk load %s', SLOW, (_, duringLoad) => {
    const cache = new Cache(STRONG, 'allkeys-lru', {}, 1);
    const { policy } = cache.nodes.nodes.get('n1')!.cluster!.databaseOf(STRONG.db)!;
    const configure = (settings: object) => Object.defineProperties(policy, Object.getOwnPropertyDescriptors(settings));
    cache.fill(1);
    configure(duringLoad);
    cache.run(6, i => `MSET ${Array.from({ length: 1_000 }, (_, j) => `${i}:${j} v`).join(' ')}`);
    const choose = vi.spyOn(ClockHand.prototype, 'choose');
    onTestFinished(() => choose.mockRestore());
    configure({ maxMemoryBytes: LIMIT, evictionPolicy: 'allkeys-lru' });
    cache.nodes.advance(1_000);
    expect(cache.at('n1').keys).toBeLessThan(2_000);
    expect(Math.max(...choose.mock.results.map(({ value }) => value.length))).toBeLessThan(1.1 * VICTIMS_PER_STEP);
  });

  it('is done by a follower if only that has a limit', SLOW, () => {
    const nodes = new CrdtNodes(3, { keyspaces: [STRONG], defaultKeyspace: 3 });
    const name = nodes.nodes.get('n1')!.server.groups()[0]!.leader === 'n1' ? 'n2' : 'n1';
    const { policy } = nodes.nodes.get(name)!.cluster!.databaseOf(3)!;
    Object.defineProperties(policy, { maxMemoryBytes: { value: LIMIT }, evictionPolicy: { value: 'allkeys-lru' } });
    const client = nodes.at('n3', 3);
    for (let i = 0; i < 300; i++) expect(client.call(`SET k${i} ${VALUE}`)).toBe('+OK');
    nodes.advance(2_000);
    expect(nodes.nodes.get(name)!.server.keyspaces()[0]!.usedBytes).toBeLessThanOrEqual(LIMIT);
  });

  it('lets a queue that never evicts grow at the expense of a cache, within maxmemory-total', SLOW, () => {
    const keyspaces = [{ ...EVENTUAL, evictionPolicy: 'allkeys-lru' } as const, STRONG];
    const nodes = new CrdtNodes(1, { keyspaces, maxMemoryTotalBytes: () => 2 * LIMIT });
    const write = (db: number, count: number): string[] => {
      const client = nodes.at('n1', db);
      const replies = Array.from({ length: count }, (_, i) => {
        nodes.advance(20);
        return client.call(`SET k${i} ${VALUE}`).split(' ')[0]!;
      });
      nodes.advance(100);
      return [...new Set(replies)];
    };
    const used = (): number[] =>
      nodes.nodes
        .get('n1')!
        .server.keyspaces()
        .map(({ usedBytes }) => usedBytes);
    expect(write(0, 400)).toEqual(['+OK']);
    expect(used()[0]).toBeGreaterThan(1.7 * LIMIT);
    expect(write(3, 130)).toEqual(['+OK']);
    expect(used()[0]! + used()[1]!).toBeLessThanOrEqual(2 * LIMIT);
    expect(write(3, 250)).toEqual(['+OK', '-OOM']);
  });

  it('stays within maxmemory-total while a volatile cache cannot shrink, because its node is cut off', SLOW, () => {
    const keyspaces = [{ ...EVENTUAL, evictionPolicy: 'volatile-lru' } as const, MIRROR];
    const nodes = new CrdtNodes(3, { keyspaces, maxMemoryTotalBytes: () => LIMIT });
    const write = (db: number): void => {
      const client = nodes.at('n1', db);
      for (let i = 0; i < 70; i++) {
        client.call(`SET k${i} ${VALUE} EX 1000`);
        nodes.advance(20);
      }
    };
    write(EVENTUAL.db);
    nodes.disconnect('n1');
    write(MIRROR.db);
    const [cache, other] = nodes.nodes.get('n1')!.server.keyspaces();
    expect(cache!.keys).toBe(70);
    expect(other!.keys).toBeGreaterThan(0);
    expect(cache!.usedBytes + other!.usedBytes).toBeLessThan(1.02 * LIMIT);
  });
});

describe.each([EVENTUAL, MIRROR])('a $name cache with a member whose disk is full', SLOW, kind => {
  function withFullDisk(evictionPolicy: EvictionPolicy): Cache {
    const cache = new Cache(kind, evictionPolicy, { durability: 'batched' });
    cache.nodes.drives.get('n3')!.isFull = true;
    return cache;
  }

  it('frees the memory of expired values on that member too', () => {
    const cache = withFullDisk('noeviction');
    expect(cache.fill(60, 'EX 3')).toEqual(['+OK']);
    expect(cache.at('n3').usedBytes).toBeGreaterThan(LIMIT / 2);
    cache.nodes.advance(5_000);
    expect(cache.at('n3').usedBytes).toBeLessThan(LIMIT / 5);
  });

  it('evicts expired collections, which cannot be collected', () => {
    const cache = withFullDisk('volatile-lru');
    cache.run(16, i => (i % 2 === 0 ? `HSET h${i} f ${VALUE.repeat(10)}` : `EXPIRE h${i - 1} 3`));
    cache.nodes.advance(8_000);
    expect(cache.client.call(`SET new ${VALUE.repeat(30)}`)).toBe('+OK');
    cache.nodes.advance(500);
    expect(cache.at('n1').usedBytes).toBeLessThan(LIMIT);
  });

  it('accepts writes after deletions that the member cannot take', () => {
    const cache = withFullDisk('noeviction');
    expect(cache.fill(120).at(-1)).toMatch(/^-OOM/);
    cache.nodes.advance(2_000);
    const { durability } = cache.nodes.nodes.get('n3')!.cluster!.databases.get(kind.db)!;
    vi.spyOn(durability, 'hasBufferSpace', 'get').mockReturnValue(false);
    cache.run(60, i => `DEL k${i}`);
    expect(cache.client.call(`SET new ${VALUE.repeat(10)}`)).toBe('+OK');
  });

  it('makes clients wait for the collection of tombstones only once', SLOW, () => {
    const { nodes, client } = withFullDisk('volatile-lru');
    let waitedMs = 0;
    for (let i = 0; i < 1_000; i++) {
      // Rewriting an evicted key removes its tombstone, but is no sign that collection works.
      const set = `SET ${i % 5 > 0 ? `k${i} ${VALUE}` : `k${i / 5} v`} EX 9000`
        .split(' ')
        .map(word => Buffer.from(word));
      for (; !executeAlone(client.session, set); waitedMs += 100) nodes.advance(100);
      nodes.advance(20);
    }
    expect(waitedMs).toBeLessThan(31_000);
    expect(client.received()).toContain('-OOM');
    nodes.drives.get('n3')!.isFull = false;
    nodes.advance(20_000);
    expect(client.call(`SET k ${VALUE} EX 9000`)).toBe('+OK');
  });
});
