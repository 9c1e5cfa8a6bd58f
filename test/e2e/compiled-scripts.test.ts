// @module-tag slow
import type { Redis } from 'ioredis';
import { beforeAll, expect, it } from 'vitest';
import { infoField } from '../support/clients.ts';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

const DB = 3;
const APPEND = `
  local length = redis.call('rpush', KEYS[1], cjson.encode({id = redis.call('incr', KEYS[2]), data = ARGV[1]}))
  while ARGV[1] == 'endless' do redis.call('ping') end
  return length`;

const cluster = sharedCluster(3, ({ name }) => ['--compile-scripts', name === 'n3' ? 'no' : 'yes']);
let clients: readonly Redis[];

beforeAll(async () => {
  clients = [0, 1, 2].map(node => cluster.client(node, DB));
  for (let i = 0; i < 100; i++) await append(i % 3, 'warm-up', 'x');
});

function append(node: number, list: string, data: string): Promise<unknown> {
  return clients[node]!.eval(APPEND, 2, list, `${list}:id`, data);
}

async function counted(node: number, field: 'runs' | 'fallbacks'): Promise<number> {
  return Number(await infoField(clients[node]!, `compiled_script_${field}`));
}

it('nodes with and without compiled scripts keep equal data, with deep pipelines and large values', async () => {
  const values = Array.from({ length: 6_000 }, (_, i) => 'x'.repeat(i % 1_000 === 500 ? 1 << 20 : i % 100));
  const lengths = await Promise.all(values.map(value => append(0, 'jobs', value)));
  expect(lengths).toEqual(values.map((_, i) => i + 1));
  for (const node of [0, 1, 2]) {
    const jobs = await clients[node]!.lrange('jobs', 0, -1);
    expect(jobs.map(job => JSON.parse(job))).toEqual(values.map((data, i) => ({ id: i + 1, data })));
  }
  expect(await counted(1, 'runs')).toBeGreaterThan(5_900);
  expect(await counted(1, 'fallbacks')).toBe(6);
  expect(await counted(2, 'runs')).toBe(0);
});

it('a rate limiter that makes its members unique with math.random admits its limit, on all replicas', async () => {
  const limiter = `
    if redis.call('zcard', KEYS[1]) >= 100 then return 0 end
    redis.call('zadd', KEYS[1], 1, math.random())
    return 1`;
  const admitted = await Promise.all(Array.from({ length: 300 }, (_, i) => clients[i % 3]!.eval(limiter, 1, 'window')));
  expect(admitted.filter(Boolean)).toHaveLength(100);
  const [first, ...others] = await Promise.all(clients.map(client => client.zrange('window', '0', '-1')));
  expect(others).toEqual([first, first]);
});

it("a compiled script has its caller's permissions", async () => {
  const admin = clients[0]!;
  await admin.acl('SETUSER', 'limited', 'on', '>secret', '~*', '+@all', '-rpush');
  const limited = cluster.client(0, DB);
  await limited.auth('limited', 'secret');
  await expect(limited.eval(APPEND, 2, 'denied', 'denied:id', 'x')).rejects.toThrow(
    /no permissions to run the 'rpush'/,
  );
  expect([await admin.get('denied:id'), await admin.llen('denied')]).toEqual(['1', 0]);
});

it('a compiled script can be killed after its client has left', async () => {
  for (const node of [0, 1, 2]) await clients[node]!.config('SET', 'busy-reply-threshold', '100');
  const fallbacks = await counted(0, 'fallbacks');
  const leaving = cluster.client(0, DB);
  const lost = leaving.eval(APPEND, 2, 'killed', 'killed:id', 'endless').catch(() => {});
  await until('the script has left the compiled tier', async () => (await counted(0, 'fallbacks')) > fallbacks);
  leaving.disconnect();
  await lost;
  expect(await clients[0]!.call('COTERIE', 'KILLSCRIPT')).toBe('OK');
  for (const node of [0, 1, 2])
    await until('the keyspace is free', async () => (await clients[node]!.llen('killed')) === 1);
});
