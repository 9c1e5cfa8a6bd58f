// @module-tag slow
// @module-tag heavy

import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { isLong } from '../support/long.ts';
import { until } from '../support/until.ts';
import { nodesSeenBy, ON_DISK, startCluster, untilConverged } from './test-cluster.ts';

it.each(['with a data-dir that was emptied', ...(isLong ? ['in memory'] : [])])(
  'a node that bootstrapped alone, was joined, and restarts without --join never runs a second cluster: it exits with instructions, or has rejoined (%s)',
  async where => {
    const cluster = await startCluster(1, where === 'in memory' ? [] : ON_DISK);
    await cluster.client(0, 1).set('k', 'v');
    const n2 = await cluster.add('n2');
    await cluster.untilWhole();
    const survivor = cluster.client(1, 1);
    await until('n2 owns the key, too', async () => (await nodesSeenBy(survivor)).get('n2')?.get('ring') === 'member');
    await untilConverged(survivor, 1);
    const n1 = cluster.nodes[0]!;
    await n1.end('SIGKILL');
    rmSync(n1.dir, { recursive: true, force: true });
    n1.start();
    // On a busy machine n2 may dial it before its first tick, in which it would bootstrap.
    const isBack = () => n1.output.includes('"returning":true');
    await until('it exits or is back', () => n1.exitCode !== null || isBack());
    if (!isBack()) {
      const seed = `127.0.0.1:${n2.busPort}`;
      const message = `n1 is a member of the cluster of n2, but runs in another one: start n1 with --join ${seed}`;
      expect(n1.exitCode).toBe(1);
      expect(n1.output.trimEnd().split('\n').at(-1)).toBe(`coterie: ${message}`);
      n1.start(['--join', seed]);
    }
    await cluster.untilWhole();
    expect(await cluster.client(0, 1).get('k')).toBe('v');
  },
);

it('a node with its cluster on disk keeps running, and logs it, when another cluster claims it as a member', async () => {
  const cluster = await startCluster(1, ON_DISK);
  const n2 = await cluster.add('n2');
  await cluster.untilWhole();
  n2.signal('SIGSTOP');
  const n1 = cluster.nodes[0]!;
  await n1.end('SIGKILL');
  rmSync(n1.dir, { recursive: true, force: true });
  n1.start();
  const client = cluster.client(0, 1);
  await until('n1 has bootstrapped another cluster', async () => (await client.set('k', 'v')) === 'OK');
  await n1.end('SIGTERM');
  n1.start();
  await until('n1 has read its disk', async () => (await client.get('k')) === 'v');
  n2.signal('SIGCONT');
  await until('n2 is rejected', () => n1.output.includes('rejected a node'));
  const uptime = async () => Number(/uptime_in_seconds:(\d+)/.exec(await client.info('server'))![1]);
  const before = await uptime();
  await until('n1 has gone on for a while', async () => (await uptime()) > before + 1);
  expect(await client.get('k')).toBe('v');
});

it('a node that bootstrapped alone and was removed rejoins without --join, and bootstraps no second cluster', async () => {
  const cluster = await startCluster(1, ON_DISK);
  await cluster.add('n2');
  await cluster.untilWhole();
  const survivor = cluster.client(1, 1);
  const ringOfN1 = async () => (await nodesSeenBy(survivor)).get('n1')?.get('ring');
  await until('n1 is to leave', async () => (await survivor.call('COTERIE', 'NODE', 'LEAVE', 'n1')) === 'OK');
  await until('n1 has left', async () => (await ringOfN1()) === undefined);
  const n1 = cluster.nodes[0]!;
  await n1.end('SIGTERM');
  n1.start();
  await until('n1 is a member again', async () => (await ringOfN1()) === 'member');
  await survivor.set('k', 'v');
  expect(await cluster.client(0, 1).get('k')).toBe('v');
});
