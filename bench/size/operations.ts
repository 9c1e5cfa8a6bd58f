/** What loading, saving, restarting and flushing cost. */

import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { command } from '../harness/contestant.ts';
import { cpuSeconds, endedChildrenSeconds, writtenBytes } from '../harness/proc.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { addItems, COMMON_SHAPES } from '../harness/shapes.ts';
import { coterieServer, redisServer } from '../harness/start-server.ts';
import { longestWaitDuring } from '../harness/steady-writer.ts';
import { measureReplica, measureVoter } from './catch-up.ts';
import { type Dataset, fill } from './datasets.ts';
import { IN_MEMORY, infoOf, ON_DISK, POLL_INTERVAL_MS, untilDiskRests, untilLoaded } from './servers.ts';

/** About 200 MB. */
const WRITES_AFTER_FLUSH = 10_000;

/** @param program undefined for Redis, which restarts from its RDB file, which is faster than from its AOF. */
export async function measureOperations(
  program: string | undefined,
  dataset: Dataset,
): Promise<Readonly<Record<string, number>>> {
  const isRedis = program === undefined;
  const starter = isRedis ? redisServer : coterieServer(program);
  const [[port], directory, other] = [await freePorts(1), temporaryDirectory(), temporaryDirectory()];

  let server = starter(port!, directory, ...ON_DISK);
  await untilLoaded(server);
  await fill(server, dataset);
  await untilDiskRests(server);
  const amplification = writtenBytes(server.pid) / (await infoOf(server, 'total_net_input_bytes'));
  const keys = await command(server, 'DBSIZE');
  const saveSeconds = await save(server);
  await server.kill();

  server = starter(port!, directory, ...ON_DISK, ...(isRedis ? IN_MEMORY : []));
  const silentSeconds = await untilLoaded(server, keys);
  const restartSeconds = cpuSeconds(server.pid);
  const file = join(other, 'dump.rdb');
  // Redis would overwrite the file at the flush.
  renameSync(join(directory, 'dump.rdb'), file);
  const flushWaitMs = await longestWaitDuring(port!, async () => {
    await command(server, 'FLUSHALL', 'ASYNC');
    await addItems(port!, 0, COMMON_SHAPES['large strings'], 0, WRITES_AFTER_FLUSH);
  });
  await server.kill();
  rmSync(directory, { recursive: true });

  const replicated = await (isRedis ? measureReplica(file, keys) : measureVoter(program, file, keys));
  rmSync(other, { recursive: true });
  return {
    'Bytes written per byte received': amplification,
    '`BGSAVE`, CPU seconds': saveSeconds,
    'Restart, CPU seconds': restartSeconds,
    'Restart, seconds to the first reply': silentSeconds,
    'Slowest `SET` after `FLUSHALL ASYNC`, seconds': flushWaitMs / 1000,
    'First load of `dump.rdb`, CPU seconds': replicated.loadSeconds,
    'The same on a follower': replicated.followerSeconds,
    'MB that a follower receives after missing 60': replicated.receivedBytes / 1e6,
  };
}

/** @returns its CPU seconds, including those of a child process. */
async function save(server: ServerProcess): Promise<number> {
  const seconds = (): number => cpuSeconds(server.pid) + endedChildrenSeconds(server.pid);
  const before = seconds();
  await command(server, 'BGSAVE');
  while ((await infoOf(server, 'rdb_bgsave_in_progress')) === 1) await sleep(POLL_INTERVAL_MS);
  return seconds() - before;
}
