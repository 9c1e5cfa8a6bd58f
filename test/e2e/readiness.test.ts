// @module-tag slow

import { expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

it('after a power cut that one of three nodes does not survive, the others serve clients and still lack data', async () => {
  const cluster = await startCluster(3, ON_DISK);
  await Promise.all(cluster.nodes.map(node => node.end('SIGKILL')));

  const survivors = cluster.nodes.slice(0, 2);
  for (const node of survivors) node.start();
  for (const node of survivors) {
    await until(`${node.name} serves clients`, async () => (await node.cli('status', '--serving')).status === 0);
    expect(await node.cli('status', '--ready')).toMatchObject({ status: 1 });
  }
});
