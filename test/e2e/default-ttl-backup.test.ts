// @module-tag slow
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { TestCluster } from './test-cluster.ts';

const CONFIG = `
request-timeout: 10s
keyspaces:
  - { db: 0, name: quorum, policy: quorum, ttl: 1h }
  - { db: 1, name: strong, policy: strong, ttl: 1h }
`;

it('persistent keys come back from a backup without the default TTL of their keyspace', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'coterie-ttl-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const config = join(directory, 'coterie.yaml');
  writeFileSync(config, CONFIG);
  const cluster = await TestCluster.start(1, ['--config', config, '--data-dir', join(directory, 'n1')]);
  onTestFinished(() => cluster.stop());
  const clients = [0, 1].map(db => cluster.client(0, db));
  for (const client of clients)
    await client.pipeline().set('string', 'v').hset('hash', 'f', 'v').persist('string').persist('hash').exec();
  const backup = (await clients[0]!.call('COTERIE', 'BACKUP', 'one')) as string;
  for (const client of clients) await client.del('string', 'hash');

  const { status, stderr } = await coterie(['restore', '-p', String(cluster.nodes[0]!.port), '--from', backup]);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  for (const client of clients) expect([await client.ttl('string'), await client.ttl('hash')]).toEqual([-1, -1]);
});
