import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { sendRaw } from '../support/clients.ts';
import { isLong, SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster, untilConverged } from './test-cluster.ts';

const COUNT = "redis.call('set', KEYS[1], 0, 'PX', 900000, 'NX') return redis.call('incr', KEYS[1])";

const cluster = sharedCluster(3, ['--maxmemory', '64mb']);

it.each([0, 1])('simultaneous scripts through all nodes count exactly in database %i', async db => {
  const calls = cluster.clients(db).flatMap(client => Array.from({ length: 50 }, () => client.eval(COUNT, 1, 'hits')));
  expect(new Set(await Promise.all(calls))).toEqual(new Set(calls.map((_, i) => i + 1)));
});

it.each([0, 1])('one of three simultaneous SET NX wins in database %i', async db => {
  const clients = cluster.clients(db);
  for (let round = 0; round < 30; round++) {
    const replies = await Promise.all(clients.map(client => client.set(`lock:${round}`, 'mine', 'NX')));
    expect(replies.filter(reply => reply === 'OK')).toHaveLength(1);
  }
});

it('commands on several slots, scripts that publish and SCRIPT LOAD work through any node', async () => {
  const [a, b, c] = cluster.clients(0) as [Redis, Redis, Redis];
  await Promise.all([a.pfadd('monday', 'x', 'y'), b.pfadd('tuesday', 'y', 'z'), c.setbit('active', 3, 1)]);
  expect([await c.pfmerge('week', 'monday', 'tuesday'), await a.pfcount('week', 'monday')]).toEqual(['OK', 3]);
  expect(await b.bitop('OR', 'anyone', 'active', 'absent')).toBe(1);
  const sha = String(await a.script('LOAD', `return redis.call('publish', 'news', 'm') --${'x'.repeat(200_000)}`));
  await c.subscribe('news');
  expect(await b.evalsha(sha, 1, 'k')).toBe(1);
  await c.unsubscribe();
});

it('the messages of scripts on one key arrive in commit order, through all nodes at once', async () => {
  const subscriber = cluster.client(1, 0);
  const heard: number[] = [];
  subscriber.on('message', (_, message) => heard.push(Number(message)));
  await subscriber.subscribe('counted');
  const script = "redis.call('publish', 'counted', redis.call('incr', KEYS[1]))";
  await Promise.all(
    cluster.clients(0).flatMap(client => Array.from({ length: 20 }, () => client.eval(script, 1, 'count'))),
  );
  await expect.poll(() => heard).toEqual(Array.from({ length: 60 }, (_, i) => i + 1));
  await subscriber.unsubscribe();
});

it('a MULTI on several slots may exceed the limits of a transaction', async () => {
  const keys = Array.from({ length: 1_500 }, (_, i) => `{many}${i}`);
  const replies = await cluster.client(1, 0).multi().incr('beside').incr(keys[0]!).del(keys).incr(keys[0]!).exec();
  expect(replies).toEqual(new Array(4).fill([null, 1]));
});

it("a command at the first owner does not overtake its connection's large write", async () => {
  const client = cluster.client(1, 0);
  const value = Buffer.alloc(75_000);
  for (let i = 0; i < 50; i++) {
    const key = `overtaken:${i}`;
    const replies = await client.pipeline().set(key, 'a').set(key, value).set(key, value).append(key, '!').exec();
    expect(replies![3]).toEqual([null, value.length + 1]);
    await client.del(key);
  }
});

it('a read sees a large write at the first owner after more writes than a session tracks', SLOW, async () => {
  const client = cluster.client(1, 0);
  const keys = Array.from({ length: 600 }, (_, i) => `evicted:${i}`);
  const bytes = 70_000;
  for (let round = 0; round < 6; round++) {
    await client.pipeline(keys.map(key => ['set', key, 'a'])).exec();
    const writes = keys.map(key => ['setbit', key, bytes * 8 - 1, 1]);
    const replies = await client.pipeline([...writes, ...keys.map(key => ['strlen', key])]).exec();
    expect(new Set(replies!.slice(keys.length).map(([error, length]) => error ?? length))).toEqual(new Set([bytes]));
    await client.del(keys);
  }
});

it.each([0, 1])('changes to a large bitmap are replicated without the rest of it in database %i', SLOW, async db => {
  const clients = cluster.clients(db);
  const bytes = 1_200_000;
  const converged = () => untilConverged(clients[0]!, db);
  const written = (): number =>
    cluster.nodes.reduce(
      (sum, { pid }) => sum + Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))![1]),
      0,
    );
  await clients[0]!.setbit('bitmap', 8 * bytes - 1, 1);
  await converged();
  const before = written();
  await Promise.all(Array.from({ length: 30 }, (_, i) => clients[i % 3]!.setbit('bitmap', i * 300_001, 1)));
  await converged();
  // Whole values would be 60 copies. Anti-entropy may send a few.
  expect((written() - before) / bytes).toBeLessThan(20);
  expect(await Promise.all(clients.map(client => client.bitcount('bitmap')))).toEqual([31, 31, 31]);
  await clients[0]!.del('bitmap');
});

describe.each(isLong ? [0, 1, 2] : [1, 2])('in database %i', SLOW, db => {
  it('a transaction with large values reaches all nodes', async () => {
    const clients = cluster.clients(db);
    const value = Buffer.alloc(3 << 20, 'abc');
    for (const [i, client] of clients.entries()) {
      const [a, b] = [`{large${i}}a`, `{large${i}}b`];
      await client.multi().set(a, value).setrange(a, 1, 'X').hset(b, 'f', value).exec();
      const reader = clients[(i + 1) % 3]!;
      await until('the transaction has arrived', async () => (await reader.hstrlen(b, 'f')) === value.length);
      expect([await reader.getrange(a, 0, 3), (await reader.hgetBuffer(b, 'f'))!.equals(value)]).toEqual([
        'aXca',
        true,
      ]);
      await client.del(a, b);
    }
  });

  it('the transactions of a client that leaves run whole or not at all', async () => {
    const pair = 'MULTI\r\nINCR {gone}a\r\nAPPEND {gone}b x\r\nEXEC\r\n';
    const socket = sendRaw(cluster.nodes[1]!.port, `SELECT ${db}\r\n${pair.repeat(500)}`);
    await once(socket, 'data');
    socket.destroy();
    const client = cluster.client(0, db);
    await until('a transaction has run', async () => (await client.exists('{gone}a')) === 1);
    const script = "return redis.call('get', KEYS[1]) - redis.call('strlen', KEYS[2])";
    expect(await client.eval(script, 2, '{gone}a', '{gone}b')).toBe(0);
  });

  it.each(['destroy', 'resetAndDestroy'] as const)(
    'a transaction that waits for its reader goes on after %s',
    async leave => {
      const client = cluster.client(1, db);
      await client.set('reply', Buffer.alloc(100_000));
      const socket = connect(cluster.nodes[1]!.port, '127.0.0.1').on('error', () => {});
      socket.write(
        `SELECT ${db}\r\nCLIENT SETNAME gone\r\nMULTI\r\nSET first:${leave} 1\r\n${'MGET reply other\r\n'.repeat(300)}SET last:${leave} 1\r\nEXEC\r\nSET after:${leave} 1\r\n`,
      );
      await until('the transaction has begun', async () => (await client.exists(`first:${leave}`)) === 1);
      expect(await client.exists(`last:${leave}`)).toBe(0);
      socket[leave]();
      await until('all commands have run', async () => (await client.exists(`last:${leave}`, `after:${leave}`)) === 2);
      await until('the connection is closed', async () => !String(await client.client('LIST')).includes('name=gone'));
    },
  );

  it('a script that would fill the memory changes nothing', async () => {
    const client = cluster.client(2, db);
    const fill = "for i = 1, 80 do redis.call('setrange', KEYS[1] .. i, 1048576, 'x') end";
    await expect(client.eval(fill, 1, '{full}')).rejects.toThrow(/OOM/);
    expect(await client.exists('{full}1')).toBe(0);
  });
});
