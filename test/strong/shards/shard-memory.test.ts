// @module-tag heavy
import { describe, expect, it, vi } from 'vitest';
import { sum } from '../../../src/lib/sum.ts';
import { RESTORE_PREFIX } from '../../../src/protocol/redis/key-limits.ts';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { internalRequest } from '../../../src/strong/machine/requests/internal-request.ts';
import { commandOf, WANT_SHARDS } from '../../../src/strong/machine/shards/shard-commands.ts';
import { ALL_SLOTS } from '../../../src/strong/machine/shards/shard-map.ts';
import { keysIn } from '../../../src/strong/machine/shards/slot-keys.ts';
import { DEFAULT_LOG_LIMITS } from '../../../src/strong/member/log-limits.ts';
import { SLOW } from '../../support/long.ts';
import { MOVES, ShardedNodes, STAYS } from './sharded-nodes.ts';

const LIMIT = 400_000;
const VALUE = 'x'.repeat(1_000);

/** @returns the errors. */
function repeat(nodes: ShardedNodes, count: number, lineOf: (i: number) => string): readonly string[] {
  const client = nodes.client('n1');
  return Array.from({ length: count }, (_, i) => client.call(lineOf(i))).filter(reply => reply.startsWith('-'));
}

describe('A sharded keyspace', () => {
  it.for([3, 4])('gives one of %i full nodes its shards back after a restart', SLOW, count => {
    const nodes = new ShardedNodes({ shards: count, maxMemoryBytes: LIMIT }, count);
    nodes.advance(5_000);
    repeat(nodes, 150, i => `SET k${i} ${VALUE.repeat(4)}`);
    const maxMemoryBytes = nodes.keyspaceOf('n3').describe().usedBytes - 4_000;
    nodes.stop('n3');
    nodes.start('n3');
    nodes.connect('n3');
    nodes.advanceUntil(() => nodes.nodes.get('n3')!.cluster !== undefined);
    Object.defineProperty(nodes.keyspaceOf('n3').policy, 'maxMemoryBytes', { value: maxMemoryBytes });
    const hasVacancy = (): boolean => nodes.client('n3').call('COTERIE GROUPS').includes('vacancy');
    nodes.advanceUntil(hasVacancy);
    nodes.advance(15_000);
    expect(hasVacancy()).toBe(false);
    expect(nodes.keyspaceOf('n3').shards.all.filter(({ group }) => group.isVoter)).toHaveLength(3);
  });

  it('evicts nothing for a moving slot with many small keys and a large one', SLOW, () => {
    const nodes = new ShardedNodes({ maxMemoryBytes: 10 * LIMIT, evictionPolicy: 'allkeys-lru' }, 1);
    const client = nodes.client('n1', `EVAL "for i = 1, 9000 do redis.call('SET', KEYS[1] .. i, 1) end" 1 ${MOVES}`);
    const { key } = [...keysIn(nodes.keyspaceOf('n1').group.machine.databases.at(0), ALL_SLOTS)].at(-1)!;
    client.call(`DEL ${key}`);
    repeat(nodes, 25, () => `RPUSH ${key} ${VALUE.repeat(100)}`);
    repeat(nodes, 50, i => `SET ${STAYS}${i} ${VALUE}`);
    nodes.reshard(2);
    nodes.advance(1_000);
    expect(client.call('DBSIZE')).toBe(':9050');
  });

  it.each(['noeviction', 'allkeys-lru'] as const)('shares maxmemory among its shards under %s', evictionPolicy => {
    const nodes = new ShardedNodes({ shards: 3, maxMemoryBytes: LIMIT, evictionPolicy }, 1);
    const client = nodes.client('n1');
    for (const tag of [MOVES, '']) {
      const replies = Array.from({ length: 150 }, (_, i) => {
        nodes.advance(20);
        return client.call(`SET ${tag}k${i} ${'x'.repeat(3_000)}`);
      });
      nodes.advance(200);
      expect(replies.some(reply => reply.startsWith('-OOM'))).toBe(evictionPolicy === 'noeviction');
      expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeGreaterThan(0.85 * LIMIT);
      expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeLessThan(1.02 * LIMIT);
    }
  });

  it.each(['allkeys-lru', 'volatile-lru'] as const)(
    'makes room in all shards for a large key that is in use, under %s',
    SLOW,
    evictionPolicy => {
      const nodes = new ShardedNodes({ shards: 6, maxMemoryBytes: LIMIT, evictionPolicy }, 1);
      expect(repeat(nodes, 500, i => `SET k${i} ${VALUE} EX 9000`)).toEqual([]);
      expect(repeat(nodes, 1, () => `SET large ${VALUE.repeat(150)}`)).toEqual([]);
      expect(repeat(nodes, 1_000, i => (i % 2 === 0 ? 'GET large' : `SET more${i} ${VALUE} EX 9000`))).toEqual([]);
      expect(nodes.client('n1').call('STRLEN large')).toBe(':150000');
      expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeLessThan(LIMIT);
    },
  );

  it.for([1, 3])('keeps a shard of keys in constant use while others have unread ones, on %i nodes', SLOW, count => {
    const nodes = new ShardedNodes({ shards: 3, maxMemoryBytes: LIMIT, evictionPolicy: 'allkeys-lru' }, count);
    nodes.advance(5_000);
    const hot = Array.from({ length: 100 }, (_, i) => `${STAYS}${i}`);
    const client = nodes.client('n1', `MSET ${hot.join(` ${VALUE} `)} ${VALUE}`);
    const { shards } = nodes.keyspaceOf('n1').commands.describeShards();
    const cold = shards.slice(1).map(({ slots }) => hashTagOf(slots[0]!.first));
    const write = (from: number, to: number, meanwhile: () => void): void => {
      for (let i = from; i < to; i++) {
        expect(client.call(`SET ${cold[i % 2]}${i} ${VALUE.repeat(10)}`)).toBe('+OK');
        nodes.advance(20);
        if (i % 5 === 0) meanwhile();
      }
    };
    write(0, 150, () => client.call(`MGET ${hot.join(' ')}`));
    expect(client.call(`EXISTS ${hot.join(' ')}`)).toBe(':100');
    expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeLessThan(1.05 * LIMIT);
    // Once they are no longer read, they make room too.
    write(150, 450, () => {});
    expect(Number(client.call(`EXISTS ${hot.join(' ')}`).slice(1))).toBeLessThan(50);
  });

  it('keeps a shard of keys in constant use if its leader is full before those of the other shards', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 4, maxMemoryBytes: LIMIT, evictionPolicy: 'allkeys-lfu' }, 4);
    nodes.advance(5_000);
    const hot = Array.from({ length: 140 }, (_, i) => `${STAYS}${i}`);
    const client = nodes.client('n1', `MSET ${hot.join(` ${VALUE} `)} ${VALUE}`);
    const { shards } = nodes.keyspaceOf('n1').commands.describeShards();
    const cold = shards.slice(1).map(({ slots }) => hashTagOf(slots[0]!.first));
    for (let i = 0; i < 200; i++) {
      expect(client.call(`SET ${cold[i % 3]}${i} ${VALUE.repeat(5)}`)).toBe('+OK');
      nodes.advance(20);
      if (i % 5 === 0) client.call(`MGET ${hot.join(' ')}`);
    }
    expect(client.call(`EXISTS ${hot.join(' ')}`)).toBe(':140');
    nodes.advance(3_000);
    expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeLessThan(1.05 * LIMIT);
  });

  it('keeps keys that are read through another node if a follower is full first', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 2, maxMemoryBytes: 1.3 * LIMIT, evictionPolicy: 'allkeys-lru' });
    nodes.advance(5_000);
    const follower = [...nodes.nodes.keys()].find(
      name => !nodes.keyspaceOf(name).shards.all.some(({ group }) => group.leads),
    )!;
    Object.defineProperty(nodes.keyspaceOf(follower).policy, 'maxMemoryBytes', { value: LIMIT });
    const hot = Array.from({ length: 100 }, (_, i) => `hot${i}`);
    const client = nodes.client(follower === 'n1' ? 'n2' : 'n1', `MSET ${hot.join(` ${VALUE} `)} ${VALUE}`);
    for (let i = 0; i < 100; i++) {
      expect(client.call(`SET cold${i} ${VALUE.repeat(5)}`)).toBe('+OK');
      client.call(`MGET ${hot.join(' ')}`);
      nodes.advance(100);
    }
    expect(nodes.keyspaceOf(follower).describe().evictedKeys).toBeGreaterThan(20);
    expect(client.call(`EXISTS ${hot.join(' ')}`)).toBe(':100');
  });

  it.each(['allkeys-lru', 'noeviction'] as const)('counts a moving slot once under %s', SLOW, evictionPolicy => {
    const nodes = new ShardedNodes({ maxMemoryBytes: 10 * LIMIT, evictionPolicy });
    repeat(nodes, 25, () => `RPUSH ${MOVES} ${VALUE.repeat(100)}`);
    repeat(nodes, 50, i => `SET k${i} ${VALUE}`);
    const client = nodes.client('n2');
    nodes.areSlow = true;
    nodes.reshard(3, () => client.send(`SET ${STAYS} v`));
    expect(client.received()).not.toContain('OOM');
    expect(nodes.client('n1').call('DBSIZE')).toBe(':52');
  });

  it('makes room in other shards for one whose own keys must not be evicted', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 2, maxMemoryBytes: LIMIT, evictionPolicy: 'allkeys-lru' });
    const key = `${RESTORE_PREFIX}${MOVES}`;
    const client = nodes.client('n1', `SET ${key} "" EX 9000`);
    repeat(nodes, 40, i => `SET ${STAYS}${i} ${VALUE.repeat(10)}`);
    nodes.areSlow = true;
    for (let i = 0; i < 30; i++) {
      nodes.client('n2').send(`SET ${STAYS}more${i} ${VALUE.repeat(10)}`);
      client.send(`APPEND ${key} ${VALUE.repeat(5)}`);
      nodes.advance(20);
    }
    nodes.advance(2_000);
    expect(client.received()).not.toContain('OOM');
    expect(client.call(`STRLEN ${key}`)).toBe(':150000');
    expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeLessThan(1.05 * LIMIT);
  });

  it('limits the keys without a TTL, although some shard always has a new one with a TTL', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 6, maxMemoryBytes: LIMIT, evictionPolicy: 'volatile-lru' });
    nodes.advance(5_000);
    const clients = [...nodes.nodes.keys()].map(name => nodes.client(name));
    nodes.areSlow = true;
    for (let i = 0; i < 900; i++) {
      clients[i % 3]!.send(i % 4 === 0 ? `LPUSH jobs ${VALUE.repeat(5)}` : `SET k${i} v EX 9000`);
      if (i % 3 === 0) nodes.advance(20);
    }
    nodes.advance(3_000);
    expect(nodes.keyspaceOf('n1').describe().usedBytes).toBeLessThan(1.3 * LIMIT);
  });

  it('refuses too few shards for its data, and finds a way back from a shrink that has filled nodes', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 3, replicas: 1, maxMemoryBytes: 20 << 20 });
    nodes.advance(5_000);
    const client = nodes.client('n1');
    expect(repeat(nodes, 51, i => `SETRANGE ${hashTagOf(i * 321)} 1000000 x`)).toEqual([]);
    nodes.advance(1_000);
    expect(client.call('COTERIE RESHARD 0 1')).toMatch(/^-ERR a node would hold about \d+ MiB/);
    // As if the data had grown after the check.
    nodes.keyspaceOf('n1').shards.root.batcher.submit(internalRequest('write', 0, commandOf(WANT_SHARDS, 1)));
    nodes.advanceUntil(() => client.call('COTERIE SHARDS 0').includes('no memory for more slots'));
    nodes.reshard(6);
    expect(client.call('DBSIZE')).toBe(':51');
  });

  it('replaces a dead voter only on a node that has the memory', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 4, maxMemoryBytes: LIMIT, durability: 'sync', replaceVoterAfterMs: 0 }, 4);
    nodes.advance(5_000);
    expect(repeat(nodes, 100, i => `SET k${i} ${VALUE.repeat(4)}`)).toEqual([]);
    nodes.advance(1_000);
    nodes.stop('n4');
    nodes.advance(15_000);
    expect(repeat(nodes, 10, i => `SET small${i} v`)).toEqual([]);
    expect(nodes.client('n2').call('COTERIE SHARDS 0')).toMatch(/no node has 0.\d MiB free for a replica of shard \d/);
    nodes.client('n1', 'FLUSHDB');
    nodes.advanceUntil(() =>
      nodes
        .keyspaceOf('n1')
        .commands.describeShards()
        .shards.every(({ voters }) => !voters.includes('n4')),
    );
    expect(nodes.client('n2').call('COTERIE SHARDS 0')).not.toContain('no node has');
  });

  it('keeps the only replica of a shard on a leaving node until another has the memory', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 3, replicas: 1, maxMemoryBytes: LIMIT, evictionPolicy: 'volatile-lru' });
    nodes.advance(5_000);
    expect(repeat(nodes, 150, i => `SET k${i} ${VALUE.repeat(5)} EX 9000`)).toEqual([]);
    nodes.advance(1_000);
    const client = nodes.client('n1');
    expect(nodes.client('n2').call('COTERIE NODE LEAVE')).toBe('+OK');
    nodes.advance(15_000);
    expect(client.call('DBSIZE')).toBe(':150');
    expect(client.call('COTERIE SHARDS 0')).toContain('no node has');
    client.call('FLUSHDB');
    nodes.advanceUntil(() => nodes.nodes.get('n2')!.member.hasLeft);
  });

  it('holds back the parts of MGETs while another shard does not respond', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 2 }, 1);
    const client = nodes.client('n1', `SETRANGE ${STAYS} 4000000 x`);
    const [fast, slow] = nodes.keyspaceOf('n1').shards.all;
    vi.spyOn(slow!.reads, 'read').mockImplementation((_, done) => done({ status: 'not-applied' }));
    const before = fast!.reads.localCount;
    for (let i = 0; i < 40; i++) {
      client.send(`MGET ${STAYS} ${MOVES}`);
      nodes.advance(20);
    }
    expect(fast!.reads.localCount - before).toBe(9);
  });

  it('keeps no more log than one shard would', SLOW, () => {
    const nodes = new ShardedNodes({ shards: 6 });
    repeat(nodes, 300, i => `SET k${i % 50} ${VALUE.repeat(100)}`);
    nodes.advance(3_000);
    for (const { server } of nodes.nodes.values())
      expect(sum(server.groups().map(({ logBytes }) => logBytes))).toBeLessThan(DEFAULT_LOG_LIMITS.compactAfter);
  });
});

describe('A shard whose snapshot stalls', () => {
  const MEGABYTE = VALUE.repeat(1_000);

  /** n3 has received 14 of 20 MB, and is disconnected again. */
  function stalled(shards: number) {
    const nodes = new ShardedNodes({ shards, durability: 'sync' });
    nodes.disconnect('n3');
    nodes.advance(10_000);
    expect(repeat(nodes, 20, i => `SET ${STAYS}${i} ${MEGABYTE}`)).toEqual([]);
    let received = 0;
    const reconnect = (upToBytes: number): void => {
      nodes.lost = ({ to, bytes }) => {
        if (to === 'n3') received += bytes.length;
        return to === 'n3' && received > upToBytes;
      };
      nodes.connect('n3');
    };
    reconnect(14e6);
    nodes.advanceUntil(() => received > 14e6);
    nodes.disconnect('n3');
    const catchUp = (toBytes: number): number => {
      reconnect(Number.POSITIVE_INFINITY);
      nodes.advanceUntil(() => nodes.keyspaceOf('n3').group.machine.databases.usedBytes > toBytes);
      return received;
    };
    return { nodes, catchUp };
  }

  it('keeps the log that the transfer needs to resume', SLOW, () => {
    const { nodes, catchUp } = stalled(4);
    expect(repeat(nodes, 3, i => `SET ${STAYS}late${i} ${MEGABYTE}`)).toEqual([]);
    nodes.advance(20_000);
    expect(catchUp(23e6)).toBeLessThan(30e6);
  });

  it('keeps no more than its share of the log limit, and then sends a new snapshot', SLOW, () => {
    const shards = 16;
    const { nodes, catchUp } = stalled(shards);
    nodes.advance(10_000);
    expect(repeat(nodes, 25, i => `SET ${STAYS}${i} ${MEGABYTE}`)).toEqual([]);
    nodes.advance(1_000);
    for (const name of ['n1', 'n2'])
      expect(nodes.keyspaceOf(name).group.raft!.log.bytes).toBeLessThan(DEFAULT_LOG_LIMITS.maxBytes / shards);
    expect(catchUp(25e6)).toBeGreaterThan(14e6 + 25e6);
  });
});
