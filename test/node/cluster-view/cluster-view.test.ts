import { describe, expect, it } from 'vitest';
import type { ClusterEndpoint } from '../../../src/commands/ports/cluster.ts';
import { sum } from '../../../src/lib/sum.ts';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { plain } from '../../records/crdt/crdt-nodes.ts';
import { ShardedNodes } from '../../strong/shards/sharded-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { Client, LinkedNodes } from '../linked-nodes.ts';

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`).sort();
const REPLICA_PORTS = [101, 102];
const COUNT_KEYS = `EVAL "return #redis.call('KEYS', '*') + redis.call('DBSIZE')" 0`;

class RedisView extends ShardedNodes {
  constructor(shards: number, count = 3) {
    super({ shards }, count, { redisView: { replicaPorts: REPLICA_PORTS } });
    this.advance(5_000);
    this.fill();
  }

  get #first(): string {
    return [...this.nodes.keys()][0]!;
  }

  fill(): void {
    expect(this.client(this.#first, 'COTERIE STANDALONE').call(`MSET ${KEYS.join(' v ')} v`)).toBe('+OK');
    this.advance(200);
  }

  get masters(): readonly ClusterEndpoint[] {
    return this.nodes
      .get(this.#first)!
      .clusterView.endpoints()
      .filter(({ master, slots }) => master === undefined && slots.length > 0);
  }

  on({ name, client }: ClusterEndpoint): Client {
    return new Client(this, name, { replicaPort: REPLICA_PORTS.find(port => port === client.port) });
  }

  onMasters(line: string): readonly string[] {
    return this.masters.map(master => this.on(master).call(line));
  }

  expectEachKeyOnce(): void {
    expect(this.masters.flatMap(master => scan(this.on(master))).sort()).toEqual(KEYS);
    expect(
      this.onMasters('KEYS *')
        .flatMap(reply => plain(reply).split(' '))
        .sort(),
    ).toEqual(KEYS);
    expect(total(this.onMasters('DBSIZE'))).toBe(KEYS.length);
    expect(total(this.onMasters('INFO keyspace'), /keys=(\d+)/)).toBe(KEYS.length);
    const maps = [...this.nodes.keys()].map(name => this.client(name).call('CLUSTER SLOTS'));
    expect(new Set(maps).size).toBe(1);
  }
}

function scan(client: Client, cursor = '0'): readonly string[] {
  const [next, ...keys] = plain(client.call(`SCAN ${cursor} COUNT 7`)).split(' ');
  return next === '0' ? keys : [...keys, ...scan(client, next)];
}

const total = (replies: readonly string[], pattern = /^:(\d+)/) =>
  sum(replies.map(each => Number(pattern.exec(each)![1])));
const keyOf = ({ slots }: ClusterEndpoint) => hashTagOf(slots[0]!.first);
const movedTo = ({ slots, client }: ClusterEndpoint) => `-MOVED ${slots[0]!.first} ${client.host}:${client.port}`;

describe('With cluster-view redis', () => {
  it('the masters have each key once, and flush only their own', () => {
    const nodes = new RedisView(3);
    expect(nodes.masters.map(({ replicas }) => replicas.length)).toEqual([2, 2, 2]);
    nodes.expectEachKeyOnce();
    const [, ...others] = nodes.onMasters('DBSIZE');
    for (const flush of ['FLUSHDB', 'FLUSHALL']) {
      expect(nodes.on(nodes.masters[0]!).call(flush)).toBe('+OK');
      expect(nodes.onMasters('DBSIZE')).toEqual([':0', ...others]);
      expect(nodes.onMasters('RANDOMKEY')[0]).toBe('$-1');
      nodes.fill();
    }
  });

  it('that holds after a resharding and a failover, and for a node without slots', SLOW, () => {
    const nodes = new RedisView(1, 4);
    const idle = nodes.nodes
      .get('n1')!
      .clusterView.endpoints()
      .find(({ slots }) => slots.length === 0)!;
    expect(nodes.on(idle).pipeline(['FLUSHALL', 'DBSIZE', 'KEYS *'])).toBe('+OK :0 *0');
    nodes.expectEachKeyOnce();
    nodes.reshard(6);
    nodes.advance(10_000);
    expect(nodes.masters).toHaveLength(4);
    nodes.expectEachKeyOnce();
    expect(nodes.onMasters(COUNT_KEYS).join()).toContain('this one leads 2');
    const key = keyOf(nodes.masters[0]!);
    nodes.stop('n1');
    expect(nodes.client('n2').call(`GET ${key}`)).toBe('$-1');
    nodes.advance(30_000);
    expect(nodes.masters).toHaveLength(3);
    expect(nodes.client('n2').call('CLUSTER NODES')).not.toContain('fail');
    nodes.expectEachKeyOnce();
  });

  it('redirects other slots, and all but the reads after READONLY on a replica', SLOW, () => {
    const nodes = new RedisView(2);
    const [a, b] = nodes.masters as [ClusterEndpoint, ClusterEndpoint];
    const client = nodes.on(a);
    expect(client.pipeline([a, b, a].map(each => `INCR ${keyOf(each)}`))).toBe(`:1 ${movedTo(b)} :2`);
    expect(client.call('MGET a b')).toMatch(/^-CROSSSLOT/);
    expect(client.pipeline(['MULTI', `INCR ${keyOf(b)}`, 'EXEC'])).toContain(`${movedTo(b)} -EXECABORT`);
    for (const replica of a.replicas.map(each => nodes.on(each))) {
      const lines = [`GET ${keyOf(a)}`, 'READONLY', `GET ${keyOf(a)}`, `INCR ${keyOf(a)}`, `GET ${keyOf(b)}`];
      expect(replica.pipeline(lines)).toBe(`${movedTo(a)} +OK $1 2 ${movedTo(a)} ${movedTo(b)}`);
      expect(replica.call('FLUSHALL')).toMatch(/^-READONLY/);
      expect(replica.call('CLUSTER NODES')).toContain(`myself,slave ${a.clusterNodeId}`);
      expect(replica.call('INFO')).toMatch(/redis_mode:cluster.*role:slave.*master_repl_offset:[1-9]/);
    }
    expect(client.call(`CLUSTER REPLICAS ${b.clusterNodeId}`)).toMatch(/^\*2 /);
  });

  it.for([1, 2])('a script without keys writes only through their master, with %i shards', SLOW, shards => {
    const nodes = new RedisView(shards, 4);
    const endpoints = nodes.nodes.get('n1')!.clusterView.endpoints();
    const append = `EVAL "for _, k in ipairs(redis.call('KEYS', '*')) do redis.call('APPEND', k, '!') end" 0`;
    for (const endpoint of endpoints) nodes.on(endpoint).call(append);
    expect(plain(nodes.client('n1', 'COTERIE STANDALONE').call(`MGET ${KEYS.join(' ')}`))).toMatch(/^(v! ?)+$/);
    const [master] = nodes.masters as [ClusterEndpoint];
    const replica = nodes.on(master.replicas[0]!);
    expect(replica.call(append)).toMatch(/^-READONLY/);
    expect(replica.call(COUNT_KEYS)).toBe(nodes.on(master).call(COUNT_KEYS));
    for (const each of endpoints.filter(({ master }) => master === undefined))
      expect(nodes.on(each).call('FUNCTION DELETE l')).toBe('+OK');
  });

  it('finishes a transaction whose slot has moved, and a script sees no key that its shard does not own', SLOW, () => {
    const nodes = new RedisView(3);
    const last = nodes.masters.find(({ shards }) => shards[0] === 2)!;
    const client = nodes.on(last);
    client.pipeline(['MULTI', `GET ${keyOf(last)}`]);
    expect(total(nodes.onMasters(COUNT_KEYS))).toBe(2 * KEYS.length);
    for (const name of nodes.nodes.keys()) {
      const { machine } = nodes.keyspaceOf(name).shards.root.group;
      const leftover = { type: 'string', value: Buffer.from('v'), expiryAtMs: NEVER, version: 1 } as const;
      machine.databases.at(0).restore(last.slots[0]!.first, Buffer.from(keyOf(last)), leftover);
    }
    const root = nodes.on(nodes.masters.find(({ shards }) => shards[0] === 0)!);
    expect(total([root.call(COUNT_KEYS)])).toBe(2 * total([root.call('DBSIZE')]));
    expect(root.call(`EVAL "return redis.call('SET', ARGV[1], 1)" 0 ${keyOf(last)}`)).toContain('non local key');
    nodes.advance(5_000);
    nodes.reshard(2);
    nodes.advance(3_000);
    expect(client.pipeline([`INCR ${keyOf(last)}`, 'EXEC', `GET ${keyOf(last)}`])).toMatch(
      /^\+QUEUED \*2 \$-1 :1 -MOVED/,
    );
  });

  it('every master takes the same change of functions, and reports only its own events and subscribers', SLOW, () => {
    const nodes = new RedisView(2);
    const load = (value: number) =>
      `FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function() return ${value} end)"`;
    expect(nodes.onMasters(load(1))).toEqual(['$1 l', '$1 l']);
    expect(nodes.onMasters(load(2))[0]).toContain('already exists');
    expect(nodes.onMasters('FCALL f 0')).toEqual([':1', ':1']);
    expect(nodes.onMasters('FUNCTION DELETE l')).toEqual(['+OK', '+OK']);

    nodes.onMasters('CONFIG SET notify-keyspace-events KEA');
    const listeners = nodes.masters.map(master => nodes.on(master));
    for (const listener of listeners) listener.pipeline(['SUBSCRIBE c', 'PSUBSCRIBE __key*']);
    nodes.fill();
    expect(listeners.flatMap(each => each.received().match(/k\d+/g)).sort()).toEqual([...KEYS, ...KEYS].sort());
    const replica = nodes.masters[0]!.replicas[0]!;
    nodes.on(replica).call('SUBSCRIBE c d');
    expect(plain(nodes.on(replica).call('PUBSUB CHANNELS'))).toBe('c d');
    expect(total(nodes.onMasters('PUBSUB NUMSUB c'), /:(\d+)/)).toBe(2);
  });
});

describe('In the default view', () => {
  it('cluster_state fails without a majority, and not before', () => {
    const nodes = new ShardedNodes();
    const states = ['n1', 'n2'].map(name => {
      nodes.stop(name);
      nodes.advance(15_000);
      return /cluster_state:(\w+)/.exec(nodes.client('n3').call('CLUSTER INFO'))![1];
    });
    expect(states).toEqual(['ok', 'fail']);
  });

  it('a node without a cluster sends no empty map', () => {
    const client = new LinkedNodes({ expectNodes: 3, alone: false }, undefined, 1).client('n1');
    for (const name of ['SLOTS', 'SHARDS', 'NODES']) expect(client.call(`CLUSTER ${name}`)).toMatch(/^-CLUSTERDOWN/);
  });

  it.for([
    ['CLUSTER SLOTS', /^-MOVED/],
    ['PING', /^-UNAVAILABLE/],
  ] as const)('after %s, a node that has left replies %s', SLOW, ([first, error]) => {
    const nodes = new LinkedNodes({}, undefined, 4);
    nodes.client('n1', first);
    expect(nodes.client('n4').call('COTERIE NODE LEAVE n4')).toBe('+OK');
    for (let i = 0; i < 100 && !nodes.nodes.get('n4')!.member.hasLeft; i++) nodes.advance(500);
    expect(nodes.client('n4').call('GET k')).toMatch(error);
    expect(nodes.client('n4').call('CLUSTER NODES')).toMatch(/^-UNAVAILABLE/);
  });

  it('a node warns once when a cluster client scans', () => {
    const nodes = new LinkedNodes();
    const warnings = () => nodes.logged.filter(line => line.includes('cluster-view')).length;
    nodes.client('n1', 'SCAN 0');
    expect(warnings()).toBe(0);
    nodes.client('n1', 'CLUSTER SLOTS', 'SCAN 0', 'DBSIZE');
    expect(warnings()).toBe(1);
  });

  it.for([0, 3])('GETKEYSINSLOT lists only that slot of database %i', db => {
    const keys = [...Array.from({ length: 300 }, (_, i) => hashTagOf(5) + i), hashTagOf(4), hashTagOf(6)];
    const client = new LinkedNodes().client('n1', `SELECT ${db}`, `MSET ${keys.join(' v ')} v`);
    const counts = ['5 1000', '5 2', '3 9', '5 -1'].map(
      args => client.call(`CLUSTER GETKEYSINSLOT ${args}`).split(' ')[0],
    );
    expect(counts).toEqual(['*300', '*2', '*0', '-ERR']);
  });

  it('a single node takes ADDSLOTSRANGE, and MEET names join', () => {
    const client = new ShardedNodes({}, 1).client('n1');
    expect(client.call('CLUSTER ADDSLOTSRANGE 0 16383')).toBe('+OK');
    expect(client.call('CLUSTER ADDSLOTS 16384')).toBe('-ERR Invalid or out of range slot');
    expect(client.call('CLUSTER MEET n2 1')).toContain('--join');
  });
});

it('A node is a master as soon as it leads', () => {
  const nodes = new RedisView(1);
  const { name } = nodes.masters[0]!.replicas[0]!;
  const client = nodes.client(name);
  client.send('CLUSTER FAILOVER');
  nodes.advanceUntil(() => nodes.keyspaceOf(name).group.leads);
  expect(nodes.client(name).call('ROLE')).toContain('master');
});

it("CLUSTER FAILOVER gives a replica's node the shards of its master, and no other", () => {
  const nodes = new RedisView(3);
  const [master, ...others] = nodes.masters;
  const replica = master!.replicas[0]!;
  expect(nodes.on(master!).call('CLUSTER FAILOVER')).toBe('-ERR You should send CLUSTER FAILOVER to a replica');
  expect(nodes.on(replica).call('CLUSTER FAILOVER')).toBe('+OK');
  nodes.advance(2_000);
  const leaderOf = (shard: number) => nodes.masters.find(({ shards }) => shards.includes(shard))!.name;
  expect(leaderOf(master!.shards[0]!)).toBe(replica.name);
  for (const { name, shards } of others) expect(leaderOf(shards[0]!)).toBe(name);
  nodes.expectEachKeyOnce();
});
