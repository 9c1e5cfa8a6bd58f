import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RedisProcess } from '../commands/redis-process.ts';
import { PRESET, sharedCluster, type TestCluster, untilConverged } from '../e2e/test-cluster.ts';
import { freePorts } from '../support/free-ports.ts';
import { type Addresses, type Application, RunningApplication } from './application.ts';
import { APPLICATIONS, ON_EVENTUAL, ON_REDIS } from './applications.ts';
import { masterOf } from './master-of.ts';
import { RedisSentinel } from './redis-sentinel.ts';

/** The shops do not retry, and with the default a node on a busy machine may reply UNAVAILABLE. */
const LONG_TIMEOUT = ['--request-timeout', '10s'];

/** Results by application name. */
type Answers = ReadonlyMap<string, unknown>;

/** Applications that were told to exit. Some take seconds, which only the end of the test waits for. */
const stopping: Promise<void>[] = [];

/**
 * Starts all applications at once, and lets each do half of its work. Delayed jobs are queued last, so that the caller
 * can kill a node before they are due: most queues take a minute or more to recover an interrupted job, with any
 * server. `many-jobs.test.ts` interrupts jobs.
 *
 * @returns a function that does the other half.
 */
async function doHalf(
  applications: Readonly<Record<string, Application>>,
  addresses: Addresses,
): Promise<() => Promise<Answers>> {
  const names = Object.keys(applications);
  const ports = await freePorts(names.length);
  const running = names.map((name, i) => new RunningApplication(applications[name]!, addresses, ports[i]!));
  await Promise.allSettled(running.map(each => each.untilReady()));
  for (const delaysJobs of [undefined, true]) {
    const some = running.filter((_, i) => applications[names[i]!]!.delaysJobs === delaysJobs);
    await Promise.allSettled(some.map(each => each.doHalf()));
  }
  return async () => {
    const answers = running.map(async (each, i) => {
      const answered = await each.finish().catch((error: unknown) => String(error));
      stopping.push(each.stop());
      return [names[i]!, answered] as const;
    });
    return new Map(await Promise.all(answers));
  };
}

/** The second half starts at once, on connections to the dead node and during the election. */
async function runOnStrong(cluster: TestCluster): Promise<Answers> {
  const { master, addresses } = await masterOf(cluster);
  const finish = await doHalf(APPLICATIONS, addresses);
  const [, answers] = await Promise.all([master.end('SIGKILL'), finish()]);
  return answers;
}

/** An eventual keyspace may lose a write that only the dying node has. So its applications rest until that is dead. */
async function runOnEventual(cluster: TestCluster): Promise<Answers> {
  const { master, addresses } = await masterOf(cluster);
  const finish = await doHalf(ON_EVENTUAL, addresses);
  await untilConverged(cluster.client(0), 0);
  await master.end('SIGKILL');
  return finish();
}

/** The keys of the shops, each with its elements and whether it expires. */
async function shopsAt(port: number): Promise<ReadonlyMap<string, unknown>> {
  const client = new Redis(port, '127.0.0.1');
  const content = new Map<string, unknown>();
  for (const key of await client.keys('shop:*'))
    content.set(key, [await elementsOf(client, key), (await client.ttl(key)) > 0]);
  client.disconnect();
  return content;
}

async function elementsOf(client: Redis, key: string): Promise<unknown> {
  const type = await client.type(key);
  if (type === 'hash') return client.hgetall(key);
  return type === 'set' ? new Set(await client.smembers(key)) : client.zrange(key, '0', '-1', 'WITHSCORES');
}

describe('Applications that are configured for Redis Sentinel', () => {
  let redis: RedisProcess;
  let sentinel: RedisSentinel;
  const strong = sharedCluster(3, PRESET);
  const eventual = sharedCluster(3, LONG_TIMEOUT);
  let expected: Answers;
  let expectedShops: ReadonlyMap<string, unknown>;
  let answers: Answers;
  let eventualAnswers: Answers;

  beforeAll(async () => {
    const [port] = await freePorts(1);
    redis = await RedisProcess.start('--port', String(port));
    sentinel = await RedisSentinel.start(port!);
    const otherNodes = [`127.0.0.1:${port}`, `127.0.0.1:${port}`];
    const finishOnRedis = await doHalf(ON_REDIS, { sentinels: [sentinel.address], otherNodes });
    // A second half mostly waits for delayed jobs, so the next run starts meanwhile.
    const onRedis = finishOnRedis();
    [expected, answers, eventualAnswers] = await Promise.all([onRedis, runOnStrong(strong), runOnEventual(eventual)]);
    expectedShops = await shopsAt(port!);
  }, 600_000);
  afterAll(async () => {
    await Promise.all(stopping);
    await Promise.all([redis.stop(), sentinel.stop()]);
  });

  it.each(Object.keys(APPLICATIONS))('%s behaves under the preset as on Redis, while the leader dies', name => {
    expect(answers.get(name)).toEqual(expected.get(name));
  });

  it.each(Object.keys(ON_EVENTUAL))('%s behaves on an eventual keyspace as on Redis, though its node dies', name => {
    // A failure is a string, which might be equal on both servers.
    expect(eventualAnswers.get(name)).toBeInstanceOf(Array);
    expect(eventualAnswers.get(name)).toEqual(expected.get(name));
  });

  it('leave on both survivors all that the shops have written through any node', async () => {
    expect(expectedShops.size).toBeGreaterThan(0);
    for (const { port } of eventual.nodes.filter(({ isRunning }) => isRunning))
      await expect.poll(() => shopsAt(port), { timeout: 30_000 }).toEqual(expectedShops);
  });

  it('leave in the eventual keyspace the session under its last id only', async () => {
    const survivor = eventual.client(eventual.nodes.findIndex(({ isRunning }) => isRunning));
    await expect.poll(() => survivor.keys('spring:session:*'), { timeout: 30_000 }).toHaveLength(1);
  });
});
