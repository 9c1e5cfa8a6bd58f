// @module-tag slow
// @module-tag heavy

import type { ChainableCommander } from 'ioredis';
import { beforeEach, describe, expect, it } from 'vitest';
import { isLong, LONG_ONLY } from '../support/long.ts';
import { until } from '../support/until.ts';
import { ON_DISK, sharedCluster } from './test-cluster.ts';

const DB = 3;

const FLUSH_PREFIX = `
  local cursor, deleted = '0', 0
  repeat
    local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', 1000)
    cursor = page[1]
    for _, key in ipairs(page[2]) do deleted = deleted + redis.call('DEL', key) end
  until cursor == '0'
  return deleted`;

async function errorsOf(commands: ChainableCommander): Promise<readonly string[]> {
  return (await commands.exec())!.flatMap(([error]) => error?.message ?? []);
}

describe('Three nodes with a strong keyspace on disk', () => {
  const cluster = sharedCluster(3, ['--redelivery-window', '2s', ON_DISK]);
  const configure = (setting: string, value: string): Promise<unknown> =>
    Promise.all([0, 1, 2].map(node => cluster.client(node).config('SET', setting, value)));

  beforeEach(async () => {
    await configure('maxmemory', '0');
    await configure('maxmemory-policy', 'noeviction');
    await cluster.client(0, DB).flushdb();
  });

  it('run all of a transaction or none of it while memory fills up', async () => {
    const client = cluster.client(1, DB);
    const jobs = Array.from({ length: 1_500 }, (_, i) => `job${i}`);
    await client.rpush('todo', ...jobs);
    await configure('maxmemory', '1mb');
    const moves = jobs.map(job => errorsOf(client.multi().lrem('todo', 1, job).set(job, 'x'.repeat(1_000))));
    const outcomes = await Promise.allSettled(moves);
    const texts = outcomes.flatMap(outcome => (outcome.status === 'rejected' ? outcome.reason.message : outcome.value));
    expect(outcomes.filter(({ status }) => status === 'rejected').length).toBeGreaterThan(0);
    expect(texts.filter(text => !text.startsWith('OOM'))).toEqual([]);
    expect((await client.llen('todo')) + (await client.exists(...jobs))).toBe(jobs.length);
  });

  it('slow down a burst of large values and large replies, and reject nothing', async () => {
    // Either count of replies of 4 MiB exceeds every queue of a node.
    const reads = isLong ? 300 : 80;
    const client = cluster.client(2, DB);
    const value = Buffer.alloc(512 << 10, 'v');
    const sets = client.pipeline();
    for (let i = 0; i < 400; i++) sets.set(`k${i % 8}`, value);
    expect(await errorsOf(sets)).toEqual([]);
    await client.setrange('large', 4 << 20, 'x');
    const lengths = Array.from({ length: reads }, async (_, i) => {
      const [count, { length }] = await Promise.all([client.incr('n'), client.getBuffer('large').then(each => each!)]);
      return count - i + length;
    });
    expect(new Set(await Promise.all(lengths))).toEqual(new Set([(4 << 20) + 2]));
  });

  it('reply in order to a mixed pipeline with errors and large values while memory fills up', async () => {
    const client = cluster.client(2, DB);
    await configure('maxmemory', '2mb');
    const pipeline = client.pipeline();
    const values = Array.from({ length: 3_000 }, (_, i) => `v${i}`.padEnd(i % 100 === 0 ? 40_000 : 1_000));
    for (const [i, value] of values.entries()) pipeline.exists(`k${i}`).set(`k${i}`, value).llen(`k${i}`).get(`k${i}`);
    const replies = (await pipeline.exec())!.map(([error, reply]) => error?.message.split(' ')[0] ?? reply);
    const expected = values.flatMap((value, i) =>
      replies[4 * i + 1] === 'OK' ? [0, 'OK', 'WRONGTYPE', value] : [0, 'OOM', 0, null],
    );
    expect(replies).toEqual(expected);
    expect([replies[1], replies.at(-3)]).toEqual(['OK', 'OOM']);
  });

  // `long-scripts.test.ts` has fewer keys.
  it('let a script delete 200,000 keys by their prefix, and end an endless loop', LONG_ONLY, async () => {
    const client = cluster.client(1, DB);
    for (let from = 0; from < 200_000; from += 10_000)
      await client.mset(Array.from({ length: 10_000 }, (_, i) => [`page:${from + i}`, 'x']).flat());
    expect(await client.eval(FLUSH_PREFIX, 0, 'page:*')).toBe(200_000);
    await expect(client.eval('while true do end', 0)).rejects.toThrow('the script takes too long');
    expect(await cluster.client(2, DB).dbsize()).toBe(0);
  });

  it('keep a growing string and its copy apart, however much spare capacity it has', async () => {
    const commands = cluster.client(1, DB).pipeline().setrange('a', 17_000, 'x').setrange('a', 20_200, 'x');
    for (let i = 0; i < 200; i++)
      commands.copy('a', 'b', 'REPLACE').append('a', 'AA').append('b', 'BB').getrange('a', -2, -1);
    const ends = (await commands.exec())!.map(([, reply]) => reply).filter(reply => typeof reply === 'string');
    expect(new Set(ends)).toEqual(new Set(['AA']));
  });

  it('make writes wait for eviction if all keys of a volatile cache have been read', async () => {
    await configure('maxmemory-policy', 'volatile-lru');
    await configure('maxmemory', '8mb');
    const client = cluster.client(0, DB);
    const fill = client.pipeline();
    for (let i = 0; i < 40_000; i++) fill.set(`k${i}`, 'x'.repeat(50), 'EX', 9_000);
    for (let i = 0; i < 120_000; i++) fill.get(`k${i % 40_000}`);
    for (let i = 0; i < 60; i++) fill.set(`large${i}`, Buffer.alloc(300_000), 'EX', 9_000);
    expect(await errorsOf(fill)).toEqual([]);
  });

  it('deliver each job once while the node of the workers stops gracefully', async () => {
    const other = cluster.client(0, DB);
    const jobs = Array.from({ length: 2_000 }, (_, i) => `${i}`);
    await other.rpush('jobs', ...jobs);
    const done: string[] = [];
    const work = async (): Promise<void> => {
      const worker = cluster.client(2, DB);
      worker.options.retryStrategy = () => null;
      for (;;) done.push((await worker.blpop('jobs', 0))![1]);
    };
    // This one sends no further command, so only its window confirms the job.
    done.push((await cluster.client(2, DB).blpop('jobs', 0))![1]);
    const workers = Promise.allSettled(Array.from({ length: 8 }, work));
    await until('jobs are being delivered', () => done.length > 50);
    expect(await cluster.nodes[2]!.end('SIGTERM')).toBe(0);
    await workers;
    await cluster.start([cluster.nodes[2]!]);
    // Once the job of a later crash is back, any job of the first process would be back too.
    await other.rpush('marker', 'm');
    await cluster.client(1, DB).blpop('marker', 0);
    await cluster.nodes[1]!.end('SIGKILL');
    await until('the marker is back', async () => (await other.llen('marker').catch(() => 0)) === 1);
    expect([...done, ...(await other.lrange('jobs', 0, -1))].sort()).toEqual(jobs.sort());
  });
});
