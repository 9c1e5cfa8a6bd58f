// @module-tag slow
// @module-tag heavy

import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, inject, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

const VALUE = Buffer.alloc(100_000_000, 'a value of 100 MB');

it('A strong keyspace takes a value of 100 MB through any node', async () => {
  const cluster = await TestCluster.start(4);
  onTestFinished(() => cluster.stop());
  const clients = cluster.nodes.map((_, index) => cluster.client(index, 3));
  for (const [index, client] of clients.entries()) {
    await until('the keyspace serves', async () => (await client.set('small', index)) === 'OK');
    VALUE[0] = index;
    expect(await client.set('large', VALUE, 'EX', 3_600)).toBe('OK');
    expect((await clients.at(index - 1)!.getBuffer('large'))?.equals(VALUE)).toBe(true);
  }
});

it('A value of 100 MB survives a crash, and is restored from a backup', async () => {
  const directory = temporaryDirectory();
  const cluster = await TestCluster.start(1, ['--data-dir', join(directory, 'n1'), '--backup-dir', directory]);
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });
  const [node, client] = [cluster.nodes[0]!, cluster.client(0, 3)];
  await until('the keyspace serves', async () => (await client.set('small', 1)) === 'OK');
  expect(await client.set('large', VALUE)).toBe('OK');
  await node.end('SIGKILL');
  node.start();
  await until('the node has loaded its data', async () => (await client.strlen('large')) === VALUE.length);
  await client.call('COTERIE', 'BACKUP', 'monday');
  await client.del('large');
  const restore = ['restore', '-p', String(node.port), '--from', join(directory, 'monday', 'n1')];
  await promisify(execFile)(process.execPath, [inject('program'), ...restore]);
  expect((await client.getBuffer('large'))?.equals(VALUE)).toBe(true);
});
