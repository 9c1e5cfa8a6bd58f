// @module-tag slow

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(3);
});
afterAll(() => cluster.stop());

describe.each([0, 1, 2])('in database %i', db => {
  const untilEqual = (): Promise<unknown> =>
    until('the replicas are equal', async () => (await cluster.client(0).call('COTERIE', 'CONVERGED', db)) === 0);

  it('RENAME across slots drains a hash without losing an increment', async () => {
    const job = cluster.client(0, db);
    let [sent, drained, isRunning] = [0, 0, true];
    const writers = [1, 2].map(async node => {
      for (const client = cluster.client(node, db); isRunning; sent++) await client.hincrby('views', 'home', 1);
    });
    for (let round = 0; round < 40; round++) {
      await job.hincrby('views', 'job', 1);
      await job.rename('views', `drained:${round}`);
      drained += Number(await job.hget(`drained:${round}`, 'home'));
    }
    isRunning = false;
    await Promise.all(writers);
    await untilEqual();
    expect(drained + Number(await job.hget('views', 'home'))).toBe(sent);
  });
});
