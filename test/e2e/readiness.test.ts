// @module-tag slow

import { expect, it } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { until } from '../support/until.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

it('after a power cut that one of three nodes does not survive, the others serve clients and still lack data', async () => {
  const cluster = await startCluster(3, ON_DISK);
  await Promise.all(cluster.nodes.map(node => node.end('SIGKILL')));

  const survivors = cluster.nodes.slice(0, 2);
  const status = async (port: number, flag: string) => (await coterie(['status', '-p', String(port), flag])).status;
  for (const node of survivors) node.start();
  for (const { name, port } of survivors) {
    await until(`${name} serves clients`, async () => (await status(port, '--serving')) === 0);
    expect(await status(port, '--ready')).toBe(1);
  }
});
