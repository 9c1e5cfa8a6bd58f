// @module-tag heavy
/** @module-tag slow */
import { expect, it } from 'vitest';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { ON_DISK, PRESET, startCluster, type TestCluster } from '../../e2e/test-cluster.ts';
import { until } from '../../support/until.ts';
import { failure } from '../coterie-process.ts';

const reshard = (cluster: TestCluster, shards: number, ...more: readonly string[]) =>
  cluster.cli('reshard', '--db', '0', '--shards', String(shards), ...more);

it('names what sharding would refuse at any node, and when forced shows clients no error', async () => {
  const cluster = await startCluster(3, [PRESET, ON_DISK]);
  const client = cluster.client(2);
  await client.msetnx('a', 1, 'b', 2);
  await client.mset('{a}1', 1, '{a}2', 2);
  expect((await reshard(cluster, 3)).stderr).not.toContain('MSET');
  await client.mset('a', 1, 'b', 2);
  expect((await reshard(cluster, 3)).stderr).toContain('MSET with keys of several slots');
  expect(await reshard(cluster, 3)).toMatchObject(failure('msetnx: 1'));
  expect((await reshard(cluster, 0)).status).toBe(2);

  const large = Buffer.alloc(20 << 20, 'abcdefg');
  await client.set(hashTagOf(7), large);
  const keys = Array.from({ length: 200 }, (_, i) => `counter${i}`);
  let isDone = false;
  const resharding = reshard(cluster, 3, '--force').finally(() => {
    isDone = true;
  });
  for (let n = 1; !isDone; n++)
    expect(new Set(await Promise.all(keys.map(key => client.incr(key))))).toEqual(new Set([n]));
  expect(await resharding).toMatchObject({ status: 0, stdout: expect.stringMatching(/^0\/2 +5461 +n\d,n\d,n\d$/m) });
  expect((await client.getBuffer(hashTagOf(7)))!.equals(large)).toBe(true);
  expect((await cluster.cli('status')).stdout).toMatch(/^0\/0 +5462 /m);
});

it('ends although its node is killed, and the keys survive a crash of all nodes', async () => {
  const cluster = await startCluster(3, [PRESET, ON_DISK]);
  const keys = Array.from({ length: 50_000 }, (_, i) => `k${i}`);
  const client = cluster.client(1);
  await client.mset(keys.flatMap(key => [key, key]));
  const resharding = reshard(cluster, 2);
  await until('slots have moved', async () =>
    /slots-to-move,[1-7]/.test(String(await client.call('COTERIE', 'SHARDS', 0))),
  );
  await cluster.nodes[0]!.end('SIGKILL');
  expect(await resharding).toMatchObject({ status: 0 });
  await cluster.restart('SIGKILL');
  expect(await cluster.client(0).mget(keys)).toEqual(keys);
  expect(await cluster.client(0).dbsize()).toBe(keys.length);
});
