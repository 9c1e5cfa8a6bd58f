import { afterAll, beforeAll, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(3);
});
afterAll(() => cluster.stop());

it.each([0, 1, 2])('no counter of database %i loses its TTL to a DEL through another node', async db => {
  const [a, b] = [cluster.client(0, db), cluster.client(1, db)];
  const keys = Array.from({ length: 50 }, (_, i) => `attempts:${i}`);
  const converged = () => until('the replicas are equal', async () => (await a.call('COTERIE', 'CONVERGED', db)) === 0);
  const fail = async (key: string): Promise<void> => {
    if ((await b.incr(key)) === 1) await b.expire(key, 900);
  };
  await Promise.all(keys.map(fail));
  await converged();
  for (const key of keys) await Promise.all([a.del(key), fail(key)]);
  await converged();
  expect(await Promise.all(keys.map(key => a.ttl(key)))).not.toContain(-1);
});
