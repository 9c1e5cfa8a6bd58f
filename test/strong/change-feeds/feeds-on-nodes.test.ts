// @module-tag slow

import { expect, it, vi } from 'vitest';
import { RequestQueue } from '../../../src/strong/keyspace/request-queue.ts';
import { Outbox } from '../../../src/strong/machine/change-feeds/outbox.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { metricOf } from '../../node/metrics/scraped.ts';
import { plain } from '../../records/crdt/crdt-nodes.ts';
import { plant } from '../../support/plant.ts';
import { MOVES, ShardedNodes, STAYS } from '../shards/sharded-nodes.ts';

/** Each as `event subject`. */
function eventsIn(client: Client, stream: string): readonly string[] {
  const entries = plain(client.call(`XRANGE ${stream} - +`)).split(/ ?\d+-\d+ event /);
  return entries.slice(1).map(entry => entry.replace(/ (key|slots)/, ''));
}

/** Two shards, each with one voter on its own node. */
function twoShards(durability: 'none' | 'sync') {
  const nodes = new ShardedNodes({ shards: 2, replicas: 1, durability });
  nodes.advance(10_000);
  const { shards } = nodes.keyspaceOf('n1').commands.describeShards();
  const voters = shards.map(({ voters }) => voters[0]!);
  const restart = (shard: number, meanwhile = () => {}) => {
    nodes.advance(1_000);
    nodes.stop(voters[shard]!);
    meanwhile();
    nodes.bringBack(voters[shard]!);
    nodes.advance(10_000);
  };
  return { nodes, voters, restart };
}

it('defining or deleting a feed needs its prefix and its stream', () => {
  const nodes = new ShardedNodes({}, 1);
  nodes.client('n1', 'ACL SETUSER app on nopass +@all %R~app:* ~feed ~all', 'COTERIE SETFEED all MAXLEN 9');
  const app = nodes.client('n1', 'AUTH app x');
  for (const args of ['SETFEED feed MAXLEN 9 PREFIX app', 'SETFEED app:feed MAXLEN 9 PREFIX app:', 'DELFEED all'])
    expect(app.call(`COTERIE ${args}`)).toMatch(/^-NOPERM/);
  expect(app.call('COTERIE SETFEED all MAXLEN 9 PREFIX app:')).toMatch(/^-NOPERM/);
  expect(app.call('COTERIE SETFEED feed MAXLEN 9 PREFIX app:')).toBe('+OK');
});

it('SETFEED refuses a key of the application in any shard, and reveals it only to those who may use it', () => {
  const nodes = new ShardedNodes({ shards: 2 }, 1);
  const client = nodes.client('n1', 'ACL SETUSER app on nopass +@all ~app:*', 'SELECT 2');
  const app = nodes.client('n1', 'AUTH app x', 'SELECT 2');
  for (const key of [STAYS, MOVES]) {
    client.pipeline([`XADD ${key} * order 1`, `XADD ${key} * order 2`, `SET ${key}text v`]);
    expect(client.pipeline([`COTERIE SETFEED ${key} MAXLEN 1`, `XLEN ${key}`])).toMatch(/^-ERR .* no feed wrote.* :2$/);
    expect(client.call(`COTERIE SETFEED ${key}text MAXLEN 1`)).toMatch(/^-WRONGTYPE/);
    expect(app.call(`COTERIE SETFEED ${key} MAXLEN 1 PREFIX app:`)).toMatch(/^-NOPERM/);
  }
  expect(client.pipeline(['COTERIE FEEDS', `DEL ${MOVES}`, `COTERIE SETFEED ${MOVES} MAXLEN 1`])).toBe('*0 :1 +OK');
});

it('a refused SETFEED that has waited for earlier commands leaves no queue to be retried', () => {
  const nodes = new ShardedNodes({ shards: 2 });
  expect(nodes.client('n1').pipeline(['SET s x', 'COTERIE SETFEED s MAXLEN 10'])).toMatch(/^\+OK -WRONGTYPE/);
  nodes.advance(100);
  const retry = vi.spyOn(RequestQueue.prototype, 'retry');
  nodes.advance(100);
  expect(retry).not.toHaveBeenCalled();
});

it('a feed belongs to one database', () => {
  const client = new ShardedNodes({}, 1).client('n1', 'SELECT 2', 'COTERIE SETFEED feed MAXLEN 9', 'SELECT 0');
  expect(client.pipeline(['COTERIE FEEDS', 'SET a 1', 'MOVE a 2', 'FLUSHDB', 'SWAPDB 0 1'])).toBe('*0 +OK :1 +OK +OK');
  expect(client.call('SWAPDB 0 2')).toMatch(/^-ERR .* change feed/);
  client.pipeline(['FLUSHALL', 'SELECT 2']);
  expect(eventsIn(client, 'feed')).toEqual(['rescan', 'write a', 'flush 0-16383']);
});

it('a cache reports each eviction, and never evicts the stream', () => {
  const nodes = new ShardedNodes({ maxMemoryBytes: 1 << 20, evictionPolicy: 'allkeys-random' });
  const client = nodes.client('n2', 'COTERIE SETFEED feed MAXLEN 1000 EVENTS e');
  const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
  for (const key of keys) client.call(`SETRANGE ${key} 50000 v`);
  nodes.advance(1_000);
  const evicted = keys.filter(key => client.call(`EXISTS ${key}`) === ':0').map(key => `evicted ${key}`);
  expect(evicted.length).toBeGreaterThan(200);
  expect(eventsIn(client, 'feed').toSorted()).toEqual([...evicted, 'rescan'].sort());
});

it.each([1, 3])('a stream leaves half of a cache with %i shards to the keys', shards => {
  const nodes = new ShardedNodes({ shards, maxMemoryBytes: 4 << 20, evictionPolicy: 'allkeys-lru' }, 1);
  const client = nodes.client('n1', 'COTERIE SETFEED feed MAXLEN 1000000');
  for (let i = 0; i < 1_500; i++) {
    expect(client.call(`SET ${'k'.repeat(4_000)}${i} v`)).toBe('+OK');
    if (i % 10 === 0) nodes.advance(100);
  }
  const [keys, entries] = ['DBSIZE', 'XLEN feed'].map(line => Number(client.call(line).slice(1)));
  expect(keys).toBeGreaterThan(100);
  expect(entries).toBeGreaterThan(300);
  expect(entries).toBeLessThan(700);
});

it.each([1, 3])('under noeviction with %i shards, a stream makes way for the keys, and tells its readers', shards => {
  const nodes = new ShardedNodes({ shards, maxMemoryBytes: 2 << 20, evictionPolicy: 'noeviction' }, 1);
  const client = nodes.client('n1', 'COTERIE SETFEED feed MAXLEN 1000000');
  const write = (count: number, lineOf: (i: number) => string): number => {
    for (let i = 0; i < count; i++) {
      expect(client.call(lineOf(i))).toMatch(/^:/);
      if (i % 10 === 0) nodes.advance(100);
    }
    return Number(client.call('XLEN feed').slice(1));
  };
  const entries = write(300, () => `INCR ${'k'.repeat(10_000)}`);
  expect(entries).toBeGreaterThan(50);
  expect(eventsIn(client, 'feed')[0]).toBe('rescan');
  expect(write(150, i => `SETRANGE k${i} 10000 v`) - 150).toBeLessThan(entries / 2);
});

it.each([
  ['keeps its events', Number.POSITIVE_INFINITY, ['a', 'b', 'c'].map(key => `write ${STAYS}${key}`)],
  ['that overflows reports a rescan', 0, ['rescan', `write ${STAYS}c`]],
])("while the stream's shard is down, an outbox %s", (_, maxBytes, events) => {
  const { nodes, voters, restart } = twoShards('sync');
  const client = nodes.client(voters[0]!, `COTERIE SETFEED ${MOVES} MAXLEN 99`);
  const { add } = Outbox.prototype;
  const limited: typeof add = function (this: Outbox, chunk, mapVersion) {
    add.call(this, chunk, mapVersion, maxBytes);
  };
  plant(Outbox.prototype, 'add', { value: limited });
  restart(1, () => {
    for (const key of 'abc') expect(client.call(`SET ${STAYS}${key} v`)).toBe('+OK');
    nodes.advance(10_000);
  });
  expect(eventsIn(client, MOVES)).toEqual(['rescan', 'rescan', ...events]);
});

it.each([0, 1])('a feed goes on after shard %i has lost its data, and reports a rescan', lost => {
  const { nodes, voters, restart } = twoShards('none');
  const [key, stream] = lost === 0 ? [STAYS, MOVES] : [MOVES, STAYS];
  const client = nodes.client(voters[1 - lost]!, `COTERIE SETFEED ${stream} MAXLEN 99`);
  for (let i = 0; i < 5; i++) client.call(`INCR ${key}`);
  restart(lost);
  expect(client.call(`COTERIE GROUPS BOOTSTRAP 0/${lost}`)).toBe('+OK');
  nodes.advance(5_000);
  client.call(`SET ${key}new v`);
  nodes.advance(1_000);
  expect(eventsIn(client, stream).slice(-3)).toEqual([`write ${key}`, 'rescan', `write ${key}new`]);
});

it("the metrics show a feed's length, its slowest group, and events that wait in an outbox", () => {
  const { nodes, voters, restart } = twoShards('sync');
  const metric = (shard: number, name: string) =>
    metricOf(nodes.nodes.get(voters[shard]!)!, `feed_${name}{db="0",feed="${MOVES}"}`);
  const client = nodes.client(voters[0]!, `COTERIE SETFEED ${MOVES} MAXLEN 99`);
  client.pipeline([`XGROUP CREATE ${MOVES} slow 0`, `XREADGROUP GROUP slow c COUNT 1 STREAMS ${MOVES} >`]);
  restart(1, () => {
    client.call(`SET ${STAYS} v`);
    nodes.advance(10_000);
    expect(metric(0, 'outbox_age_seconds')).toBeGreaterThanOrEqual(10);
  });
  client.call(`XGROUP CREATE ${MOVES} current $`);
  expect([metric(0, 'outbox_age_seconds'), metric(0, 'length')]).toEqual([0, undefined]);
  expect([metric(1, 'length'), metric(1, 'lag_entries')]).toEqual([3, 2]);
  expect(metric(1, 'bytes')).toBeGreaterThan(100);
});

it('a backlog of several deliveries is forwarded within one tick', () => {
  const nodes = new ShardedNodes({ shards: 2 }, 1);
  const client = nodes.client('n1', `COTERIE SETFEED ${STAYS} MAXLEN 9999`);
  for (let i = 0; i < 400; i++) client.call(`INCR ${MOVES}${'k'.repeat(50_000)}`);
  nodes.advance(100);
  expect(client.call(`XLEN ${STAYS}`)).toBe(':402');
});

it('a deleted feed leaves no outbox behind, and its successor misses nothing', () => {
  const nodes = new ShardedNodes({ shards: 2 }, 1);
  const client = nodes.client('n1');
  const internalKeys = [];
  for (let round = 0; round < 3; round++) {
    client.pipeline([`COTERIE SETFEED ${STAYS} MAXLEN 1`, `SET ${MOVES}${round} v`]);
    nodes.advance(500);
    expect(eventsIn(client, STAYS)).toEqual(['rescan', `write ${MOVES}${round}`]);
    client.call(`COTERIE DELFEED ${STAYS}`);
    const { all } = nodes.keyspaceOf('n1').shards;
    internalKeys.push(all.map(({ group }) => group.machine.databases.internal!.store.accounts.keyCount));
  }
  expect(internalKeys[2]).toEqual(internalKeys[0]);
});
