import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { hasRedisCli, REDIS_CLI } from '../commands/redis-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

const MAX_BYTES = 1 << 20;
/** Most values are stored in the slab, and every tenth outside it. */
const valueAt = (i: number): string => `${i} `.padEnd(i % 10 === 0 ? 50_000 : 6_000, 'x');
const KEYS = 500;

/** Writes five times `maxmemory`. @returns the error replies. */
async function fill(client: Redis, from: number): Promise<readonly string[]> {
  const errors: string[] = [];
  for (let first = from; first < from + KEYS; first += 10) {
    const sets = Array.from({ length: 10 }, (_, i) => client.set(`k${(first + i) % KEYS}`, valueAt(first + i)));
    for (const result of await Promise.allSettled(sets))
      if (result.status === 'rejected') errors.push(result.reason.message);
  }
  return errors;
}

async function infoOf(client: Redis, field: string): Promise<string> {
  return new RegExp(`^${field}:(.*)\r$`, 'm').exec(await client.info())![1]!;
}

// `npm run bench -- cache-soak` is the long version, which also watches resident memory.
describe('Three nodes as a cache', { ...SLOW, timeout: 120_000 }, () => {
  const cluster = sharedCluster(3, ['--maxmemory', '1mb', '--maxmemory-policy', 'allkeys-lru']);
  it.for([0, 3])('shows hot keys to redis-cli in database %d, once CONFIG SET has chosen LFU', async (db, { skip }) => {
    if (!hasRedisCli()) skip();
    const client = cluster.client(0, db);
    const setting = `db${db}.maxmemory-policy`;
    await expect(client.config('SET', setting, 'lru')).rejects.toThrow('argument must be noeviction, allkeys-lru');
    await client.mset('hot', '1', 'cold', '1');
    await expect(client.call('OBJECT', 'FREQ', 'hot')).rejects.toThrow('An LFU maxmemory policy is not selected');
    await client.config('SET', setting, 'allkeys-lfu');
    await client.config('RESETSTAT');
    await Promise.all([...Array.from({ length: 200 }, () => client.get('hot')), client.mget('hot', 'none', 'nil')]);
    expect([await infoOf(client, 'keyspace_hits'), await infoOf(client, 'keyspace_misses')]).toEqual(['201', '2']);
    const flags = ['-p', String(cluster.port), '-n', String(db), '--hotkeys'];
    const { stdout } = await promisify(execFile)(REDIS_CLI, flags);
    expect(stdout.match(/hot key found with counter: \d+\tkeyname: .*/g)).toEqual([expect.stringContaining('hot"')]);
    await client.config('SET', setting, '');
    expect(await infoOf(client, `keyspace_${db}`)).toContain('maxmemory_policy=allkeys-lru');
  });

  it('take ten times maxmemory in each kind of keyspace, while one is killed half-way and restarted', async () => {
    const clients = [0, 1, 2, 3].map(db => cluster.client(0, db));
    for (const client of clients) expect(await fill(client, 0)).toEqual([]);
    await cluster.nodes[2]!.end('SIGKILL');
    await cluster.untilWhole(['n3']);
    await until('a leader', async () => (await clients[3]!.set('elected', '1').catch(() => '')) === 'OK');
    for (const client of clients) expect(await fill(client, KEYS)).toEqual([]);
    await cluster.start([cluster.nodes[2]!]);
    for (const [db, client] of clients.entries()) {
      await until('convergence', async () => (await client.call('COTERIE', 'CONVERGED', db).catch(() => -1)) === 0);
      const [, used, evicted] = /used_bytes=(\d+).*evicted_keys=(\d+)/.exec(await infoOf(client, `keyspace_${db}`))!;
      expect(Number(used)).toBeLessThanOrEqual(MAX_BYTES);
      // A node counts the evictions that it decides, and with `coordinator: first` each decides some.
      const other = /evicted_keys=(\d+)/.exec(await infoOf(cluster.client(1), `keyspace_${db}`))![1];
      expect(Number(evicted) + (db < 2 ? Number(other) : 0)).toBeGreaterThan(KEYS);
      const values = await cluster.client(2, db).mget(Array.from({ length: KEYS }, (_, i) => `k${i}`));
      expect(values.filter((value, i) => value !== null && value !== valueAt(KEYS + i))).toHaveLength(0);
      expect(values.filter(value => value !== null).length).toBeGreaterThan(KEYS / 10);
    }
  });
});
