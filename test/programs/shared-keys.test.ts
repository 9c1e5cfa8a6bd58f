import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { sharedCluster, type TestCluster } from '../e2e/test-cluster.ts';
import { RedisServer } from '../migration/redis-server.ts';
import { DEADLINE_MS } from '../support/until.ts';

const PYTHON = fileURLToPath(new URL('.venv/bin/python', import.meta.url));
const SCRIPT = fileURLToPath(new URL('applications/python/shared_keys.py', import.meta.url));
const ALL = ['cache_api', 'cache_incr', 'cache_add', 'lock_handover', 'lock_contention'];
/** With the default, a node on a busy machine answers UNAVAILABLE although nothing is wrong. */
const FLAGS = ['--request-timeout', '10s'];

type Results = Readonly<Record<string, unknown>>;

async function run(
  names: readonly string[],
  ports: readonly number[],
  db: number,
  ...flags: string[]
): Promise<Results> {
  const urls = ports.map(port => `redis://127.0.0.1:${port}/${db}`);
  const { stdout } = await promisify(execFile)(PYTHON, [SCRIPT, names.join(), ...urls, ...flags], {
    timeout: DEADLINE_MS,
  });
  return JSON.parse(stdout);
}

const portsOf = ({ nodes }: TestCluster): readonly number[] => nodes.map(({ port }) => port);

describe("django-redis and redis-py's Lock, with clients on three nodes, behave as on Redis", () => {
  let expected: Results;
  const cluster = sharedCluster(3, FLAGS);

  beforeAll(async () => {
    const redis = await RedisServer.start();
    expected = await run(ALL, Array(3).fill(redis.port), 0).finally(() => redis.stop());
    expect(expected).toMatchObject({ cache_add: [1], lock_contention: { overlaps: 0, lost: 0 } });
  });

  it('in database 0', async () => {
    expect(await run(ALL, portsOf(cluster), 0, '--converge')).toEqual(expected);
  });

  it('in database 1', async () => {
    expect(await run(ALL, portsOf(cluster), 1)).toEqual(expected);
  });
});
