// @module-tag slow
// @module-tag heavy

import { expect, it } from 'vitest';
import { startCoterie } from '../cli/coterie-process.ts';
import { until } from '../support/until.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

const VALUE = Buffer.alloc(100_000_000, 'a value of 100 MB');

it('A strong keyspace takes a value of 100 MB through any node', async () => {
  const cluster = await startCluster(4);
  const clients = cluster.clients(3);
  for (const [index, client] of clients.entries()) {
    await until('the keyspace serves', async () => (await client.set('small', index)) === 'OK');
    VALUE[0] = index;
    expect(await client.set('large', VALUE, 'EX', 3_600)).toBe('OK');
    expect((await clients.at(index - 1)!.getBuffer('large'))?.equals(VALUE)).toBe(true);
  }
});

it('A value of 100 MB survives a crash, and is restored from a backup', async () => {
  const cluster = await startCluster(1, ON_DISK);
  const [node, client] = [cluster.nodes[0]!, cluster.client(0, 3)];
  await until('the keyspace serves', async () => (await client.set('small', 1)) === 'OK');
  expect(await client.set('large', VALUE)).toBe('OK');
  await node.end('SIGKILL');
  node.start();
  await until('the node has loaded its data', async () => (await client.strlen('large')) === VALUE.length);
  const backup = await cluster.backUp('monday');
  await client.del('large');
  expect((await startCoterie(['restore', '-p', String(node.port), '--from', backup]).ended).status).toBe(0);
  expect((await client.getBuffer('large'))?.equals(VALUE)).toBe(true);
});
