import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { KeyTracking } from '../../../src/node/feeds/key-tracking.ts';
import { Session } from '../../../src/node/sessions/session.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { type Client, LinkedNodes } from '../linked-nodes.ts';

const DATABASES = [0, 1, 2, 3];
const ALL = '>2 $10 invalidate _';

const nodesOf = (count: number) => new LinkedNodes({ keyspaces: [EVENTUAL, QUORUM, MIRROR, STRONG] }, undefined, count);
const invalidated = (key: string): string => `>2 $10 invalidate *1 $${key.length} ${key}`;

function tracker(nodes: LinkedNodes, name: string, db: number, options = ''): Client {
  const client = nodes.client(name, 'HELLO 3', `SELECT ${db}`);
  expect(client.call(`CLIENT TRACKING ON ${options}`)).toBe('+OK');
  return client;
}

function received(nodes: LinkedNodes, client: Client, ms = 600): string {
  nodes.advance(ms);
  return client.received();
}

describe.each(DATABASES)('A client that tracks keys in database %d', db => {
  it('gets one invalidation for a key that it has read, whichever of five nodes it and the writer use', () => {
    const nodes = nodesOf(5);
    const names = [...nodes.nodes.keys()];
    const clients = names.map(name => tracker(nodes, name, db));
    for (const name of names) {
      for (const client of clients) client.call('GET k');
      nodes.client(name, `SELECT ${db}`, 'SET other 1', 'SET k 1', 'SET k 2');
      nodes.advance(600);
      expect(clients.map(client => client.received())).toEqual(names.map(() => invalidated('k')));
    }
  });

  it.each(['DEL k', 'PEXPIRE k 100000', 'INCR k'])('is notified of %s', SLOW, line => {
    const nodes = nodesOf(3);
    const writer = nodes.client('n1', `SELECT ${db}`, 'SET k 1');
    nodes.advance(600);
    const client = tracker(nodes, 'n2', db);
    client.call('MGET j k');
    writer.call(line);
    expect(received(nodes, client)).toBe(invalidated('k'));
  });

  it('is notified of an expiry, and of FLUSHDB', () => {
    const nodes = nodesOf(5);
    const writer = nodes.client('n1', `SELECT ${db}`, 'SET k 1 PX 2000');
    nodes.advance(600);
    const clients = [...nodes.nodes.keys()].map(name => tracker(nodes, name, db));
    for (const client of clients) expect(client.call('GET k')).toBe('$1 1');
    nodes.advance(3_000);
    for (const client of clients) expect(client.received()).toBe(invalidated('k'));
    writer.call('FLUSHDB');
    nodes.advance(600);
    for (const client of clients) expect(client.received()).toContain(ALL);
  });

  it('is notified with BCAST of all keys with its prefixes, and with NOLOOP not of its own writes', () => {
    const nodes = nodesOf(3);
    const client = tracker(nodes, 'n2', db, 'BCAST PREFIX a: PREFIX b: NOLOOP');
    nodes.client('n1', `SELECT ${db}`, 'SET a:1 x', 'SET c:1 x');
    expect(received(nodes, client)).toBe(invalidated('a:1'));
    expect(client.call('SET b:1 x') + received(nodes, client)).toBe('+OK');
  });
});

describe('A client that tracks keys', () => {
  it('in RESP2 receives invalidations on another connection', () => {
    const nodes = nodesOf(3);
    const listener = nodes.client('n2', 'SUBSCRIBE __redis__:invalidate');
    const client = nodes.client('n2', `CLIENT TRACKING ON REDIRECT ${listener.id}`, 'GET k');
    nodes.client('n1', 'SET k 1');
    expect(received(nodes, listener)).toBe('*3 $7 message $20 __redis__:invalidate *1 $1 k');
    expect(client.received()).toBe('');
  });

  it('is notified when that connection has gone', () => {
    const nodes = nodesOf(3);
    const listener = nodes.client('n2');
    const client = tracker(nodes, 'n2', 0, `REDIRECT ${listener.id}`);
    client.call('GET k');
    nodes.nodes.get('n2')!.clients.close(listener.id);
    nodes.client('n1', 'SET k 1');
    expect(received(nodes, client)).toBe(`>2 $21 tracking-redir-broken :${listener.id}`);
    expect(client.call('CLIENT INFO')).toContain(' flags=tR ');
  });

  it.each(['has sent QUIT', 'closes before it got the invalidation'])('is notified when that connection %s', how => {
    const nodes = nodesOf(3);
    const listener = nodes.client('n2', 'SUBSCRIBE __redis__:invalidate');
    const client = tracker(nodes, 'n2', 0, `REDIRECT ${listener.id}`);
    client.call('GET k');
    if (how === 'has sent QUIT') listener.call('QUIT');
    nodes.client('n1', 'SET k 1');
    nodes.advance(600);
    if (how !== 'has sent QUIT') nodes.nodes.get('n2')!.clients.close(listener.id);
    expect(received(nodes, client)).toBe(`>2 $21 tracking-redir-broken :${listener.id}`);
  });

  it.each([0, 3])('chooses them with OPTIN or OPTOUT, also for a transaction in database %d', db => {
    const nodes = nodesOf(3);
    const [optIn, optOut] = [tracker(nodes, 'n2', db, 'OPTIN'), tracker(nodes, 'n3', db, 'OPTOUT')];
    for (const line of ['MULTI', 'GET a', 'GET b', 'EXEC', 'GET c']) {
      if (line === 'MULTI') expect(optIn.call('CLIENT CACHING YES') + optOut.call('CLIENT CACHING NO')).toBe('+OK+OK');
      for (const client of [optIn, optOut]) client.call(line);
    }
    nodes.client('n1', `SELECT ${db}`, 'SET a 1', 'SET b 1', 'SET c 1');
    expect(received(nodes, optIn)).toBe(`${invalidated('a')} ${invalidated('b')}`);
    expect(optOut.received()).toBe(invalidated('c'));
  });

  it.each([
    [['MULTI', 'CLIENT TRACKING ON', 'GET k', 'EXEC']],
    [['CLIENT TRACKING ON OPTIN', 'MULTI', 'CLIENT CACHING YES', 'GET k', 'EXEC']],
    [['CLIENT TRACKING ON OPTOUT', 'CLIENT CACHING NO', 'NO-SUCH-COMMAND', 'GET k']],
    [['CLIENT TRACKING ON', 'MULTI', 'SET k 1', 'GET k', 'EXEC']],
  ])('is notified of a key that it has read by %j', SLOW, lines => {
    const nodes = nodesOf(3);
    const client = nodes.client('n2', 'HELLO 3');
    for (const line of lines) client.call(line);
    received(nodes, client);
    nodes.client('n1', 'SET k 2');
    expect(received(nodes, client)).toBe(invalidated('k'));
  });

  it('is notified of collections, of the keys of a script, and while it is blocked', () => {
    const nodes = nodesOf(3);
    const client = tracker(nodes, 'n2', 3);
    for (const line of ['HGET h f', `EVAL_RO "return redis.call('GET', KEYS[1])" 1 k`, 'BLPOP l 0']) client.call(line);
    nodes.client('n1', 'SELECT 3', 'HSET h f 1', `EVAL "redis.call('SET', 'k', 1)" 0`);
    expect(received(nodes, client)).toBe(`${invalidated('h')} ${invalidated('k')}`);
  });

  it('is notified with BCAST only of keys that its user may read', SLOW, () => {
    const nodes = nodesOf(3);
    const writer = nodes.client('n1', 'ACL SETUSER ann on nopass ~ann:* db=0 +@all');
    const client = tracker(nodes, 'n2', 0, 'BCAST');
    client.call('AUTH ann x');
    for (const line of ['SET bob:1 x', 'SET ann:1 x', 'SELECT 1', 'SET ann:2 x']) writer.call(line);
    expect(received(nodes, client)).toBe(invalidated('ann:1'));
  });

  it('evicts the oldest above tracking-table-max-keys', () => {
    const client = tracker(nodesOf(3), 'n2', 3);
    for (const line of ['CONFIG SET tracking-table-max-keys 2', 'GET a', 'GET b']) client.call(line);
    expect(client.call('GET c')).toBe(`_ ${invalidated('a')}`);
    expect(client.call('INFO')).toMatch(/tracking_clients:1 .* tracking_total_keys:2 tracking_total_items:2 /);
  });

  it('drops all of them when its node may have missed a change', SLOW, () => {
    const nodes = nodesOf(5);
    const client = tracker(nodes, 'n2', 0);
    nodes.disconnect('n5');
    expect(client.received()).toBe(ALL);
    nodes.connect('n5');
    expect(received(nodes, client, 1_100)).toBe(ALL);
    expect(received(nodes, client, 10_000)).toBe('');
  });

  it.each(['CLIENT TRACKING OFF', 'RESET'])('costs the other nodes nothing soon after %s', SLOW, line => {
    const nodes = nodesOf(5);
    tracker(nodes, 'n2', 0).call(line);
    nodes.advance(5_100);
    expect([...nodes.nodes.values()].filter(({ clients }) => clients.tracking.feed.hasListeners)).toEqual([]);
  });
});

/** A client that caches what it reads until it is invalidated. */
class Cache {
  readonly values = new Map<string, string>();
  readonly #client: Client;
  readonly #asked: string[] = [];

  constructor(client: Client) {
    this.#client = client;
  }

  want(key: string): void {
    if (!this.values.has(key) && this.#client.send(`GET ${key}`)) this.#asked.push(key);
  }

  listen(): void {
    const replies = this.#client.received().matchAll(/>2 \$10 invalidate (?:_|\*1 \$\d+ (\S+))|(\$\d+ \S+|_)|-[A-Z]+/g);
    for (const [whole, key, value] of replies) {
      if (key !== undefined) this.values.delete(key);
      else if (whole === ALL) this.values.clear();
      else if (value === undefined) this.#asked.shift();
      else this.values.set(this.#asked.shift()!, value);
    }
  }
}

/**
 * Clients of five nodes write and read few keys, while a node is partitioned for a time. @returns cached values that
 * are stale.
 */
function staleAfter(seed: number): readonly string[] {
  const random = new SeededRandom(seed);
  const below = (bound: number): number => random.uint32() % bound;
  const db = DATABASES[seed % DATABASES.length]!;
  const nodes = nodesOf(5);
  const names = [...nodes.nodes.keys()];
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  const writers = names.map(name => nodes.client(name, `SELECT ${db}`));
  const caches = names.map(name => new Cache(tracker(nodes, name, db)));
  const away = names[below(5)]!;
  nodes.areSlow = true;
  for (let turn = 0; turn < 700; turn++) {
    if (turn === 20) nodes.disconnect(away);
    if (turn === 60) nodes.connect(away);
    // Each key has its last write at another time.
    const key = keys[Math.floor(turn / 10) + below(2)];
    if (key !== undefined) writers[below(5)]!.send(`SET ${key} ${turn}`);
    for (const cache of caches) cache.listen();
    if (turn < 150) for (const cache of caches) for (const each of keys) cache.want(each);
    nodes.advance(20);
  }
  nodes.areSlow = false;
  const reader = nodes.client('n1', 'HELLO 3', `SELECT ${db}`);
  expect(caches.some(({ values }) => values.size > 0)).toBe(true);
  return caches.flatMap(({ values }) =>
    [...values].filter(([key, value]) => reader.call(`GET ${key}`) !== value).map(String),
  );
}

describe('Caches of clients', () => {
  const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];
  const isCaught = (): boolean => SEEDS.some(seed => staleAfter(seed).length > 0);

  it.each(SEEDS)('have no stale value in the end: seed %d', SLOW, seed => expect(staleAfter(seed)).toEqual([]));

  it('keep one if an invalidation overtakes a reply (planted)', SLOW, () => {
    plant(Session.prototype, 'whenReplied', { value: (action: () => void) => action() });
    expect(isCaught()).toBe(true);
  });

  it('keep one if a node does not notice a partition or its end (planted)', SLOW, () => {
    plant(KeyTracking.prototype, 'linkDown', { value: () => {} });
    expect(isCaught()).toBe(true);
  });
});
