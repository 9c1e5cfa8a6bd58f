import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { PRESET, sharedCluster, startCluster } from '../e2e/test-cluster.ts';
import { RedisServer } from '../migration/redis-server.ts';
import { NODE_PROGRAMS, takeLock, useSentinel } from './node-programs.ts';

const PYTHON = fileURLToPath(new URL('.venv/bin/python', import.meta.url));
const PYTHON_PROGRAMS = fileURLToPath(new URL('python_programs.py', import.meta.url));

/** The results of all libraries, by name. */
type Answers = Readonly<Record<string, unknown>>;

async function runPrograms(url: string): Promise<Answers> {
  const answers: Record<string, unknown> = {};
  for (const [name, program] of Object.entries(NODE_PROGRAMS))
    answers[name] = await program(url).catch((error: unknown) => String(error));
  const { stdout } = await promisify(execFile)(PYTHON, [PYTHON_PROGRAMS, url]);
  for (const line of stdout.trim().split('\n')) {
    const [name, answered] = JSON.parse(line) as [string, unknown];
    answers[name] = answered;
  }
  return answers;
}

describe('Popular libraries and frameworks for Redis', () => {
  const cluster = sharedCluster(3, PRESET);
  let expected: Answers;

  beforeAll(async () => {
    const redis = await RedisServer.start();
    expected = await runPrograms(`${redis.url}/0`).finally(() => redis.stop());
  });

  const urlOf = (index: number): string => `redis://127.0.0.1:${cluster.nodes[index]!.port}`;

  it('behave under the preset on three nodes as on a Redis server', async () => {
    expect(await runPrograms(urlOf(0))).toEqual(expected);
  });

  it('behave the same in the default configuration: on database 3, and on 0 to 2 except for a lock on several slots', async () => {
    const byDefault = await startCluster(3);
    const url = `redis://127.0.0.1:${byDefault.nodes[1]!.port}`;
    expect(await runPrograms(`${url}/3`)).toEqual(expected);
    const withoutRedlock = { ...expected, redlock: expect.stringContaining('LockError') };
    for (const db of [0, 1, 2]) expect(await runPrograms(`${url}/${db}`), `db ${db}`).toEqual(withoutRedlock);
  });

  it('reach a master through any node as if it were a sentinel', async () => {
    for (const index of [0, 1, 2]) expect(await useSentinel(urlOf(index))).toEqual(['works', 1]);
  });

  it('get a lock with Redlock through one node, and never through all of them, which share their keys', async () => {
    const clients = [0, 1, 2].map(index => new Redis(urlOf(index)));
    const isLocked = (by: readonly Redis[]) => takeLock(by).then(Boolean, () => false);
    expect([await isLocked(clients), await isLocked(clients.slice(1, 2))]).toEqual([false, true]);
    for (const client of clients) client.disconnect();
  });

  it('behave under the preset as on Redis even while the leader dies', async () => {
    const [leader, follower] = await cluster.leaderFirst();
    await leader.end('SIGKILL');
    expect(await runPrograms(`redis://127.0.0.1:${follower.port}`)).toEqual(expected);
  });
});
