import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Cluster, Redis } from 'ioredis';
import { createClient, createCluster } from 'redis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { hasRedisTls, REDIS_CLI } from '../commands/redis-process.ts';
import { Authority } from '../io/tls/authority.ts';
import { SLOW } from '../support/long.ts';
import { sharedCluster } from './test-cluster.ts';

const authority = new Authority();
const tls = authority.clientOptions();
const LOGIN = { username: 'app', password: 'secret' };
const KEYS = Array.from({ length: 20 }, (_, i) => `key-${i}`);

const cluster = sharedCluster(2, [], { authority });
let first: { host: string; port: number };
beforeAll(async () => {
  await cluster.admitOnly(LOGIN);
  first = { host: '127.0.0.1', port: cluster.port };
});

interface Strings {
  set(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
}

async function expectToWork(client: Strings): Promise<void> {
  const value = expect.getState().currentTestName!;
  for (const key of KEYS) {
    await client.set(key, value);
    expect(await client.get(key)).toBe(value);
  }
}

it.each<[string, () => Redis | Cluster]>([
  ['a client of one node', () => new Redis({ ...first, ...LOGIN, tls })],
  ['a cluster client', () => new Cluster([first], { redisOptions: { ...LOGIN, tls } })],
  [
    'a client of Sentinel',
    () => {
      const ofSentinels = { sentinelTLS: tls, sentinelUsername: LOGIN.username, sentinelPassword: LOGIN.password };
      return new Redis({
        sentinels: [first],
        name: 'mymaster',
        enableTLSForSentinelMode: true,
        tls,
        ...LOGIN,
        ...ofSentinels,
      });
    },
  ],
])('ioredis works with TLS and a user as %s', SLOW, async (_, connect) => {
  const client = connect();
  onTestFinished(() => client.disconnect());
  await expectToWork(client);
});

it('node-redis works with TLS and a user, as a client of one node and as a cluster client', SLOW, async () => {
  const url = `rediss://${first.host}:${first.port}`;
  const defaults = { ...LOGIN, socket: { tls: true as const, ...tls } };
  for (const client of [createClient({ url, ...defaults }), createCluster({ rootNodes: [{ url }], defaults })]) {
    await client.connect();
    onTestFinished(() => client.destroy());
    await expectToWork(client);
  }
});

it.runIf(hasRedisTls())(
  'redis-cli works with --tls and --user, and shows why it is refused without them',
  SLOW,
  async () => {
    const run = async (...args: readonly string[]) =>
      (await promisify(execFile)(REDIS_CLI, ['-p', String(first.port), ...args])).stdout;
    const login = ['--user', LOGIN.username, '--pass', LOGIN.password];
    expect(await run(...authority.clientFlags(), ...login, 'ACL', 'WHOAMI')).toBe('app\n');
    expect(await run('--tls', '--cacert', authority.cert, 'PING')).toContain('this port needs a client certificate');
    expect(await run('PING')).toContain('this port takes only TLS');
  },
);

it('coterie status logs in with --user', SLOW, async () => {
  const args = ['status', '--serving', '-p', String(first.port), ...authority.clientFlags(), '-a', LOGIN.password];
  expect(await coterie([...args, '--user', LOGIN.username])).toMatchObject({ status: 0, stderr: '' });
  expect(await coterie(args)).toMatchObject({ status: 1 });
});
