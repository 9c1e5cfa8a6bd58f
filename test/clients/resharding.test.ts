import { expect, it, onTestFinished } from 'vitest';
import { ON_DISK, startCluster } from '../e2e/test-cluster.ts';
import { addressesOf, JAVA, Writer } from './writer.ts';

const FLAGS = ['--preset', 'redis', '--cluster-enabled', 'yes'];

/** Each program is a cluster client of `NODES`, and sets the key `PREFIX` + n to n. */
const WRITERS: Readonly<Record<string, readonly string[]>> = {
  Jedis: [...JAVA, 'Resharding'],
  'go-redis': ['go/target/resharding'],
  ioredis: [process.execPath, 'node/resharding.ts', 'ioredis'],
  'node-redis': [process.execPath, 'node/resharding.ts', 'node-redis'],
  'redis-py': ['python/.venv/bin/python', 'python/resharding.py'],
};

it.each([
  ['see no error', false],
  ['continue after kills', true],
])('cluster clients lose no write from 1 to 6 to 2 shards, and %s', async (_, hasKills) => {
  const cluster = await startCluster(5, [FLAGS, ON_DISK]);
  const ports = cluster.nodes.map(({ port }) => port);
  await cluster.client(0).mset(Array.from({ length: 40_000 }, (_, i) => [`ballast${i}`, 'x'.repeat(200)]).flat());
  const writers = Object.entries(WRITERS).map(([name, command]) => {
    const writer = new Writer(command, { NODES: addressesOf(ports), PREFIX: name });
    onTestFinished(() => writer.stop());
    return { name, writer };
  });
  const allContinue = () =>
    Promise.all(writers.map(async ({ writer }) => expect(await writer.continues(), writer.log).toBe(true)));
  await allContinue();

  for (const shards of [6, 2]) {
    const resharding = cluster.cli('reshard', '--db', '0', '--shards', String(shards));
    if (hasKills) {
      await allContinue();
      await allContinue();
      const [victim] = await cluster.leaderFirst();
      await cluster.restart('SIGKILL', [victim]);
    }
    expect(await resharding).toMatchObject({ status: 0 });
    await allContinue();
  }

  for (const { name, writer } of writers) {
    const acknowledged = [...writer.acknowledged];
    expect(await cluster.client(0).mget(acknowledged.map(n => name + n))).toEqual(acknowledged);
    if (!hasKills) expect(acknowledged.at(-1), writer.log).toBe(String(acknowledged.length - 1));
  }
});
