import { expect, inject, it } from 'vitest';
import { createCluster, ON_DISK, startCluster } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

const DATABASES = [0, 1, 2, 3];

it('A member of 0.7.0 is refused with instructions, and has its data once it is upgraded', async () => {
  const cluster = await startCluster(2, ON_DISK, { program: extractRelease('0.7.0') });
  const clients = DATABASES.map(db => cluster.client(1, db));
  for (const client of clients) await until('the key is written', async () => (await client.set('k', 'v')) === 'OK');
  const restart = async (index: number, program: string): Promise<void> => {
    const node = cluster.nodes[index]!;
    await node.end('SIGTERM');
    node.program = program;
    node.start();
  };

  await restart(0, inject('program'));
  for (const node of cluster.nodes)
    await until(`${node.name} says how to upgrade`, () => node.output.includes('upgrade all nodes to 0.8.0 before'));

  await restart(1, extractRelease('0.8.0'));
  await cluster.untilWhole();
  for (const db of DATABASES)
    for (const client of [cluster.client(0, db), cluster.client(1, db)]) {
      await until(`database ${db} has the key`, async () => (await client.get('k')) === 'v');
      expect(await client.set('other', 'v')).toBe('OK');
    }
});

it('The Unix expiry times in a sharded store of 0.5.0 stay the same through busy starts', async () => {
  const cluster = await createCluster(3, ON_DISK);
  const keys = Array.from({ length: 16 }, (_, i) => `k${i}`);
  const client = cluster.client(0, 3);
  const startAll = async (program: string): Promise<void> => {
    for (const node of cluster.nodes) node.program = program;
    await cluster.restart('SIGKILL');
  };
  /** An entry in each shard has its leader's offset. */
  const expiryTimes = async (): Promise<readonly number[]> => {
    for (const key of keys) await until('a write succeeds', async () => (await client.set(`{${key}}`, 'v')) === 'OK');
    return Promise.all(keys.map(key => client.pexpiretime(key)));
  };
  await startAll(extractRelease('0.5.0'));
  await until('the resharding begins', async () => (await client.call('COTERIE', 'RESHARD', 3, 4)) === 'OK');
  await until('the resharding ends', async () =>
    /wanted,4,slots-to-move,0,/.test(String(await client.call('COTERIE', 'SHARDS', 3))),
  );
  for (const key of keys)
    await until('the key is written', async () => (await client.set(key, 'v', 'PXAT', 4e12)) === 'OK');
  const stored = await expiryTimes();
  for (let start = 0; start < 2; start++) {
    await startAll(inject('program'));
    expect(await expiryTimes()).toEqual(stored);
  }
});
