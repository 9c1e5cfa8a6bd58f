import { join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { TestCluster } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

const DATABASES = [0, 1, 2, 3];

it('A member of 0.5.0 is refused with instructions, and has its data once it is upgraded', async () => {
  const dir = temporaryDir();
  const cluster = await TestCluster.create(2, name => ['--data-dir', join(dir, name)]);
  onTestFinished(() => cluster.stop());
  for (const node of cluster.nodes) {
    node.program = extractRelease('0.5.0');
    node.start();
  }
  await cluster.untilWhole();
  const clients = DATABASES.map(db => cluster.client(1, db));
  for (const client of clients) await until('the key is written', async () => (await client.set('k', 'v')) === 'OK');
  const restart = async (index: number, program: string): Promise<void> => {
    const node = cluster.nodes[index]!;
    await node.end('SIGTERM');
    node.program = program;
    node.start();
  };

  await restart(0, inject('program'));
  for (const node of cluster.nodes)
    await until(`${node.name} says how to upgrade`, () => node.output.includes('upgrade all nodes to 0.6.0 before'));

  // The log of the strong keyspace has no entry of 0.6.0 yet.
  await restart(1, extractRelease('0.6.0'));
  await cluster.untilWhole();
  for (const db of DATABASES)
    for (const client of [cluster.client(0, db), cluster.client(1, db)]) {
      await until(`database ${db} has the key`, async () => (await client.get('k')) === 'v');
      expect(await client.set('other', 'v')).toBe('OK');
    }
});
