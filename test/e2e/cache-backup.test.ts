// @module-tag slow

import { expect, it } from 'vitest';
import { failure } from '../cli/coterie-process.ts';
import { ON_DISK, sharedCluster, withConfig } from './test-cluster.ts';

const CONFIG = `
request-timeout: 10s
keyspaces:
  - { db: 0, name: quorum, policy: quorum, ttl: 1h }
  - { db: 1, name: strong, policy: strong, ttl: 1h }
`;

const cluster = sharedCluster(1, [withConfig(CONFIG), ON_DISK]);

/** Backs up the node and deletes all keys. @returns the function that restores them. */
async function backUpAndFlush(name: string): Promise<() => Promise<object>> {
  const backup = await cluster.backUp(name);
  await cluster.client(0).flushall();
  return () => cluster.cli('restore', '--from', backup);
}

it('persistent keys come back from a backup without the default TTL of their keyspace', async () => {
  const clients = [0, 1].map(db => cluster.client(0, db));
  for (const client of clients)
    await client.pipeline().set('string', 'v').hset('hash', 'f', 'v').persist('string').persist('hash').exec();
  const restore = await backUpAndFlush('persistent');
  expect(await restore()).toMatchObject({ status: 0, stderr: '' });
  for (const client of clients) expect([await client.ttl('string'), await client.ttl('hash')]).toEqual([-1, -1]);
});

it('a hash with expiring fields that is evicted while it is restored is reported, and never appears in part', async () => {
  const client = cluster.client(0, 1);
  const fields = Array.from({ length: 10_000 }, (_, i) => [`field ${i}`, 'v'.repeat(100)]);
  await client.call('HSETEX', 'large', 'EX', 3_600, 'FIELDS', fields.length, ...fields.flat());
  const restore = await backUpAndFlush('evicted');
  await client.config('SET', 'maxmemory-policy', 'allkeys-random', 'maxmemory', '1100kb');
  expect(await restore()).toMatchObject(failure('not restored'));
  expect(await client.exists('large')).toBe(0);
});
