// @module-tag heavy
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

const DATABASES = [0, 1, 2, 3];

it('A node that starts from an old copy of its directory sets it aside and rebuilds', SLOW, async () => {
  const cluster = await startCluster(3, ON_DISK);
  const [node, own, copy] = [cluster.nodes[2]!, cluster.nodes[2]!.dir, join(cluster.directory, 'copy')];
  const inAll = async (index: number, reply: unknown, command: string, ...args: string[]): Promise<void> => {
    for (const client of DATABASES.map(db => cluster.client(index, db)))
      await until(`${command} ${args} gives ${reply}`, async () => (await client.call(command, ...args)) === reply);
  };
  await inAll(2, 'OK', 'SET', 'deleted', 'v');
  await node.end('SIGTERM');
  cpSync(own, copy, { recursive: true });
  await cluster.start([node]);
  await inAll(2, 0, 'DEL', 'deleted');
  await inAll(2, 'OK', 'SET', 'later', 'v');
  await node.end('SIGTERM');
  rmSync(own, { recursive: true });
  renameSync(copy, own);

  node.start();
  await until('the store is set aside', () => node.output.includes('moved it aside'));
  await cluster.untilWhole();
  await inAll(2, 'v', 'GET', 'later');
  await inAll(2, null, 'GET', 'deleted');
});
