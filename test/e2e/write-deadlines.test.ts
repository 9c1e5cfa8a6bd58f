import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startCoterie } from '../cli/coterie-process.ts';
import { rdbOf } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { deliverLate, proxyTo } from './request-proxy.ts';
import { sharedCluster } from './test-cluster.ts';

const cluster = sharedCluster(1);

it('A batch that a hung node holds has no effect once an interrupted import has ended', SLOW, async () => {
  const [{ port }, dump] = [cluster, join(cluster.directory, 'dump.rdb')];
  writeFileSync(dump, rdbOf('imported'));
  const interrupt = async (db: number): Promise<void> => {
    const client = cluster.client(0, db);
    await until('the keyspace serves', async () => (await client.set('k', 'before')) === 'OK');
    const held = Promise.withResolvers<() => Promise<void>>();
    const proxy = await proxyTo(port, 'imported', (batch, node) => held.resolve(() => deliverLate(batch, node)));
    const importer = startCoterie(['import', '-p', String(proxy), '--map', `0=${db}`, dump]);
    const resume = await held.promise;
    const status = await importer.end('SIGINT');
    await client.set('k', 'later');
    await resume();
    expect([db, status, await client.get('k')]).toEqual([db, 130, 'later']);
  };
  await Promise.all([0, 1, 2, 3].map(interrupt));
});
