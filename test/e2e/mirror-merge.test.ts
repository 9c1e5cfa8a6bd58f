// @module-tag slow
import { expect, it, onTestFinished } from 'vitest';
import { until } from '../support/until.ts';
import { fill, mirrorStatus } from './mirror-load.ts';
import { TestCluster } from './test-cluster.ts';

/** Nearly as many as a replica merges without a catch-up. */
const KEYS = 120_000;

it('A node responds while it merges a mirror delta, and shows that delta only as a whole', async () => {
  const cluster = await TestCluster.start(2, ['--fault-commands', 'yes']);
  onTestFinished(() => cluster.stop());
  const [writer, reader] = [cluster.client(0, 2), cluster.client(1, 2)];
  await until('n2 serves the keyspace', async () => (await reader.dbsize()) === 0);
  await writer.call('COTERIE', 'NODE', 'DOWN', 'n2');
  await fill(writer, KEYS, 1);
  await writer.call('COTERIE', 'NODE', 'UP', 'n2');

  let stored = 0;
  while (stored === 0) stored = (await mirrorStatus(reader)).keys;
  expect(stored).toBeLessThan(KEYS);
  const replies = await reader.pipeline().dbsize().getdel('key:7').get('key:7').exec();
  expect(replies!.map(([error, reply]) => error ?? reply)).toEqual([KEYS, 'v', null]);
});
