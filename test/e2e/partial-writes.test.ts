// @module-tag slow
import { expect, it } from 'vitest';
import { SMALL_NODE, startCluster } from './test-cluster.ts';

const INCREMENT_AND_GROW = "redis.call('INCRBY', KEYS[1], 1) redis.call('SETRANGE', KEYS[1], 4e8, 'x')";

it('a script that runs out of working memory gets OOM only if its earlier write is undone', async () => {
  const cluster = await startCluster(1, SMALL_NODE);
  const [quorum, strong] = [cluster.client(0, 1), cluster.client(0, 3)];
  await expect(quorum.eval(INCREMENT_AND_GROW, 1, 'n')).rejects.toThrow(/^OOM /);
  await expect(strong.eval(INCREMENT_AND_GROW, 1, 'n')).rejects.toThrow(/^PARTIAL .*: OOM /);
  expect([await quorum.get('n'), await strong.get('n')]).toEqual([null, '1']);
});
