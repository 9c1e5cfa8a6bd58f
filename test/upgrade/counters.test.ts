import { expect, inject, it } from 'vitest';
import { ON_DISK, startCluster, untilConverged } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

const DATABASES = [0, 2];

it('Counters of 0.8.0 keep their values and TTLs during and after a rolling upgrade', async () => {
  const cluster = await startCluster(2, ON_DISK, { program: extractRelease('0.8.0') });
  let turns = 0;

  async function writeThroughBoth(): Promise<void> {
    for (const index of [0, 1]) {
      turns++;
      for (const db of DATABASES) {
        const client = cluster.client(index, db);
        if (turns === 1) await client.set('set', 100, 'EX', 9_000);
        expect([await client.incr('lasting'), await client.incr('set')]).toEqual([turns, 100 + turns]);
        expect(await client.hincrby('hash', 'field', 1)).toBe(turns);
        await client.pfadd('log', turns);
        expect(await client.pfcount('log')).toBe(turns);
        await client.pexpire('window', 1);
        await until('the window has ended', async () => (await client.exists('window')) === 0);
        expect([await client.incr('window'), await client.ttl('window')]).toEqual([1, -1]);
        await client.expire('window', 9_000);
        await client.del('drained');
        expect(await client.incr('drained')).toBe(1);
        await untilConverged(client, db);
        const other = cluster.client(1 - index, db);
        expect(await other.mget('lasting', 'window', 'drained')).toEqual([String(turns), '1', '1']);
        for (const key of ['set', 'window']) expect(await other.ttl(key), key).toBeGreaterThan(0);
      }
    }
  }

  await writeThroughBoth();
  for (const node of cluster.nodes) {
    expect(await node.end('SIGTERM'), node.output).toBe(0);
    node.program = inject('program');
    await cluster.start([node]);
    await writeThroughBoth();
  }
  for (const { output } of cluster.nodes) expect(output).not.toMatch(/malformed|cannot (be )?read/i);
});
