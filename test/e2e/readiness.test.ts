// @module-tag slow

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

it('after a power cut that one of three nodes does not survive, the others serve clients and still lack data', async () => {
  const folder = temporaryDirectory();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const cluster = await TestCluster.start(3, name => ['--data-dir', join(folder, name)]);
  onTestFinished(() => cluster.stop());
  await Promise.all(cluster.nodes.map(node => node.end('SIGKILL')));

  const survivors = cluster.nodes.slice(0, 2);
  const status = async (port: number, flag: string) => (await coterie(['status', '-p', String(port), flag])).status;
  for (const node of survivors) node.start();
  for (const { name, port } of survivors) {
    await until(`${name} serves clients`, async () => (await status(port, '--serving')) === 0);
    expect(await status(port, '--ready')).toBe(1);
  }
});
