// @module-tag heavy
import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { untilShards } from './shards-of.ts';
import { startCluster } from './test-cluster.ts';

it(
  'coterie leave returns once the node can be stopped, and status tells that from stopping members',
  SLOW,
  async () => {
    const cluster = await startCluster(4, ['--maxmemory-total', '8mb']);
    const run = (index: number, command: string, ...args: readonly string[]) =>
      cluster.nodes[index]!.cli(command, ...args);
    await cluster.client(0, 1).set('k', 'v');

    // Each of four nodes holds three quarters of the keys, and each of three would hold all.
    const keys = Array.from({ length: 100 }, (_, i) => `key-${i}`);
    const client = cluster.client(0, 1);
    for (const key of keys) await client.set(key, 'x'.repeat(86_000));
    expect(await run(0, 'status', '--members', '4', '--wait', '60')).toMatchObject({ status: 0 });
    const shrinkTo = (names: string) => run(0, 'status', '--can-shrink-to', names);
    expect(await shrinkTo('n1,n2,n3')).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/n1 would hold about [89]\.\d MiB, but its maxmemory-total is 8\.0 MiB/),
    });
    await client.del(keys.slice(10));
    expect(await run(0, 'status', '--can-shrink-to', 'n1,n2,n3', '--wait', '60')).toMatchObject({ status: 0 });
    expect((await shrinkTo('n1,n5')).stderr).toContain('cannot shrink: n5 is not a member');

    expect(await run(3, 'leave')).toMatchObject({ status: 0, stdout: expect.stringMatching(/it can be stopped\n$/) });
    await cluster.nodes[3]!.end('SIGKILL');
    expect(await run(0, 'status', '--ready', '--members', '3', '--wait', '60')).toMatchObject({ status: 0 });
    expect((await run(0, 'status', '--members', '4')).stderr).toContain('does not have 4 healthy members: it has 3');
    expect(await cluster.client(0, 1).get('k')).toBe('v');

    await Promise.all([1, 2].map(index => cluster.nodes[index]!.end('SIGTERM')));
    await until('n1 is not ready', async () =>
      /is not ready: n2 is stopped, n3 is stopped, and keyspace quorum fails 256 of 256 reads/.test(
        (await run(0, 'status', '--ready')).stderr,
      ),
    );
  },
);

it(
  'a leave whose shards fit nowhere is refused by the check, says why it waits, and ends after a join',
  SLOW,
  async () => {
    const flags = ['--preset', 'redis', '--shards', '5', '--maxmemory', '4mb'];
    const cluster = await startCluster(5, flags);
    const client = cluster.client(0);
    await untilShards(cluster.port, 5);
    // Each node holds three of the five shards, and has no room for a fourth.
    const keys = Array.from({ length: 2_900 }, (_, i) => `key:${i}`);
    await Promise.all(keys.map(key => client.set(key, 'x'.repeat(1_900))));
    await until('the check refuses the shrink', async () =>
      /no remaining node has 1\.\d MiB free for a replica of shard 0\/\d/.test(
        (await cluster.cli('status', '--can-shrink-to', 'n1,n2,n3,n4')).stderr,
      ),
    );

    const leave = cluster.nodes[4]!.cli('leave');
    await until('status shows the cause', async () =>
      /no node has 1\.\d MiB free for a replica of shard \d/.test((await cluster.cli('status')).stdout),
    );
    await cluster.add('n6', flags);
    expect(await leave).toMatchObject({ status: 0 });
    expect(await client.dbsize()).toBe(keys.length);
  },
);
