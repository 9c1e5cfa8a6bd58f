import { execFile } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { run, ServerProcess, temporaryDir } from '../cli/server-process.ts';
import { hasRedis, hasRedisCli, REDIS_CLI } from '../commands/redis-process.ts';
import { type RedisServer, startRedis } from '../migration/redis-server.ts';
import { fill } from '../migration/workload.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';

/** The usual jobs. Their arguments are redis-cli, the port and the target directory. */
const PRELUDE = `set -e
cli() { "$CLI" -p "$PORT" "$@"; }
setting() { cli CONFIG GET "$1" | tail -1; }
CLI=$1 PORT=$2 TO=$3`;

const RDB_JOB = `${PRELUDE}
before=$(cli LASTSAVE)
cli BGSAVE | grep -q started
while [ "$(cli LASTSAVE)" = "$before" ]; do sleep 0.05; done
cli INFO persistence | grep -q rdb_last_bgsave_status:ok
cp "$(setting dir)/$(setting dbfilename)" "$TO/dump.rdb"`;

const AOF_JOB = `${PRELUDE}
cli BGREWRITEAOF | grep -q started
while cli INFO persistence | grep -q aof_rewrite_in_progress:1; do sleep 0.05; done
cli INFO persistence | grep -q aof_last_bgrewrite_status:ok
cp -r "$(setting dir)/$(setting appenddirname)" "$TO/appendonlydir"`;

const LATER_WRITES = [
  ...['SET balance after-the-switch', 'DEL key:1', 'INCR visits', 'SET session s PXAT 4000000000000'],
  ...['SELECT 7', 'HSET h a 1', 'RPUSH l a b', 'SADD s 1 x', 'ZADD z 0.5 a', 'XADD x 9-9 f v', 'SWAPDB 7 14'],
];

describe.runIf(hasRedis() && hasRedisCli())('A backup job of a Redis that coterie server has replaced', () => {
  async function contentOf(redis: RedisServer): Promise<unknown[]> {
    return [await redis.digest(), await run(redis.port, 'XPENDING key:4 readers', 'FUNCTION LIST WITHCODE')];
  }

  it.each([
    ['dump.rdb', RDB_JOB, ['--save', '3600 1']],
    ['the appendonlydir', AOF_JOB, ['--appendonly', 'yes']],
  ])('copies %s with the later writes, which Redis restores', SLOW, async (_, job, options) => {
    const dir = temporaryDir();
    const old = await startRedis(['--dir', dir, ...options]);
    const { port } = old;
    /** Runs the job, and starts a Redis on its copy. */
    const backUpAndRestore = async (): Promise<RedisServer> => {
      const to = temporaryDir();
      // As with Redis, the job cannot see a save within the second of the last one.
      const [last] = await run(port, 'LASTSAVE');
      await until('a second has begun', () => Date.now() / 1000 >= Number(last) + 1);
      await promisify(execFile)('sh', ['-c', job, 'job', REDIS_CLI, `${port}`, to]);
      const restored = await startRedis(['--dir', to, ...options, '--save', '']);
      await until('it has loaded the copy', async () => (await restored.info('loading')) === 0);
      return restored;
    };
    await fill(old.client, 120);
    // From here on, this Redis gets the same writes as the server that is backed up.
    const twin = await backUpAndRestore();
    const atSwitch = await contentOf(old);
    expect(await contentOf(twin)).toEqual(atSwitch);
    await old.stop();

    await new ServerProcess(dir, port, ...options).ready();
    expect(await run(port, ...LATER_WRITES)).toEqual(await run(twin.port, ...LATER_WRITES));
    const restored = await contentOf(await backUpAndRestore());
    expect(restored).toEqual(await contentOf(twin));
    expect(restored).not.toEqual(atSwitch);

    const [kept] = globSync('before-coterie-*', { cwd: dir });
    expect(await contentOf(await startRedis(['--dir', join(dir, kept!), ...options, '--save', '']))).toEqual(atSwitch);
  });
});
