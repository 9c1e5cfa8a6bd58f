// @module-tag slow
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createCluster } from 'redis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { coterie, failure } from '../cli/coterie-process.ts';
import { run, temporaryDir } from '../cli/server-process.ts';
import { hasRedis } from '../commands/redis-process.ts';
import { until } from '../support/until.ts';
import { untilShards } from './shards-of.ts';
import { flagsOf, sharedCluster } from './test-cluster.ts';

const KEYS = Array.from({ length: 50 }, (_, i) => `item:${i}:`).sort();
const keysIn = (file: string): readonly string[] => readFileSync(file, 'latin1').match(/item:\d+:/g) ?? [];

const names = { 'cluster-announce-hostname': 'localhost', 'cluster-preferred-endpoint-type': 'hostname' };
const cluster = sharedCluster(3, ({ name: zone }) =>
  flagsOf({ preset: 'redis', shards: 3, 'cluster-view': 'redis', 'replica-ports': '0,0', zone, ...names }),
);
beforeAll(async () => {
  for (const node of cluster.nodes) await untilShards(node.port, 3);
  await until(
    'there are six replicas',
    async () => String(await run(cluster.port, 'CLUSTER NODES')).split('slave').length === 7,
  );
  await run(cluster.port, 'COTERIE STANDALONE', `MSET ${KEYS.join(' v ')} v`);
});

it('a cluster client reads a large value from masters and replicas, by their host names', async () => {
  const client = await createCluster({
    rootNodes: [{ url: `redis://127.0.0.1:${cluster.port}` }],
    useReplicas: true,
  }).connect();
  onTestFinished(() => client.destroy());
  expect(new Set(client.replicas.map(({ host }) => host))).toEqual(new Set(['localhost']));
  const large = 'x'.repeat(2 << 20);
  await client.set('large', large);
  for (let i = 0; i < 3; i++) await until('the value is read', async () => (await client.get('large')) === large);
  expect(String(await run(cluster.port, 'INFO server', 'HELLO'))).toMatch(
    /availability_zone:n1.*availability_zone,n1/s,
  );
});

it.runIf(hasRedis())('redis-cli --cluster backup saves each key once', async () => {
  // A busy machine may hold an election during an attempt.
  await until('a backup has each key once', async () => {
    const directory = temporaryDir();
    await promisify(execFile)('redis-cli', ['--cluster', 'backup', `127.0.0.1:${cluster.port}`, directory]);
    return (
      readdirSync(directory)
        .flatMap(name => keysIn(join(directory, name)))
        .sort()
        .join() === KEYS.join()
    );
  });
});

it("Coterie's own tools see the whole keyspace", async () => {
  const file = join(temporaryDir(), 'all.rdb');
  expect(await cluster.cli('export', file)).toMatchObject({ status: 0 });
  await run(cluster.port, 'COTERIE STANDALONE', 'FLUSHALL');
  expect(await cluster.cli('import', file)).toMatchObject({ status: 0 });
  expect(await run(cluster.port, 'COTERIE STANDALONE', `EXISTS ${KEYS.join(' ')}`)).toEqual(['OK', KEYS.length]);
});

it.each([
  ['--cluster-view redis', 'needs a strong keyspace'],
  ['--cluster-view redis --preset redis --cluster-enabled no', 'needs cluster-enabled'],
  ['--cluster-view redis --preset redis --replica-ports 7,7', 'another port of this node'],
])('refuses %s', async (flags, text) => {
  expect(await coterie(['start', '--port', '0', ...flags.split(' ')])).toMatchObject(failure(text, 2));
});
