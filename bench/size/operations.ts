/** What loading, saving, restarting and flushing cost one server. */
import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { command } from '../harness/contestant.ts';
import { freePorts } from '../harness/free-ports.ts';
import { cpuSeconds, endedChildrenSeconds, writtenBytes } from '../harness/proc.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { addItems, COMMON_SHAPES } from '../harness/shapes.ts';
import type { Starter } from '../harness/start-server.ts';
import { longestWaitDuring } from '../harness/steady-writer.ts';
import { temporaryDirectory } from '../harness/temporary-directory.ts';
import { type Dataset, fill } from './datasets.ts';
import { infoOf, ON_DISK } from './servers.ts';

const POLL_INTERVAL_MS = 100;
const REST_INTERVAL_MS = 2_000;
/** A server that writes less in that interval has finished its compactions. */
const MAX_BYTES_AT_REST = 1 << 20;
/** About 200 MB. */
const WRITES_AFTER_FLUSH = 10_000;

/** @param isRedis Redis restarts from its RDB file, which is faster than from its AOF. */
export async function measureOperations(
  starter: Starter,
  dataset: Dataset,
  isRedis: boolean,
): Promise<Readonly<Record<string, number>>> {
  const [[port], directory, other] = [await freePorts(1), temporaryDirectory(), temporaryDirectory()];
  const load = (from: string) => starter(port!, from, ...ON_DISK, ...(isRedis ? ['--appendonly', 'no'] : []));

  let server = starter(port!, directory, ...ON_DISK);
  await untilLoaded(server);
  await fill(server, dataset);
  await untilDiskRests(server);
  const amplification = writtenBytes(server.pid) / (await infoOf(server, 'total_net_input_bytes'));
  const keys = await command(server, 'DBSIZE');
  const saveSeconds = await save(server);
  await server.kill();

  server = load(directory);
  const silentSeconds = await untilLoaded(server, keys);
  const restartSeconds = cpuSeconds(server.pid);
  // Redis would overwrite the file at the flush.
  renameSync(join(directory, 'dump.rdb'), join(other, 'dump.rdb'));
  const flushWaitMs = await longestWaitDuring(port!, async () => {
    await command(server, 'FLUSHALL', 'ASYNC');
    await addItems(port!, 0, COMMON_SHAPES['large strings'], 0, WRITES_AFTER_FLUSH);
  });
  await server.kill();
  rmSync(directory, { recursive: true });

  server = load(other);
  await untilLoaded(server, keys);
  await untilDiskRests(server);
  const loadSeconds = cpuSeconds(server.pid);
  await server.kill();
  rmSync(other, { recursive: true });
  return {
    'Bytes written per byte received': amplification,
    '`BGSAVE`, CPU seconds': saveSeconds,
    'Restart, CPU seconds': restartSeconds,
    'Restart, seconds to the first reply': silentSeconds,
    'Slowest `SET` after `FLUSHALL ASYNC`, seconds': flushWaitMs / 1000,
    'First load of `dump.rdb`, CPU seconds': loadSeconds,
  };
}

/** @returns the seconds until the server's first reply, which may be `LOADING`. @throws if it has another number of keys. */
async function untilLoaded(server: ServerProcess, keys: unknown = 0): Promise<number> {
  const startMs = performance.now();
  for (let repliedMs: number | undefined; !server.hasEnded; await sleep(POLL_INTERVAL_MS)) {
    const reply = await command(server, 'DBSIZE').catch((error: Error) => error);
    if (!(reply instanceof Error) || reply.message.startsWith('LOADING')) repliedMs ??= performance.now();
    if (reply === keys) return (repliedMs! - startMs) / 1000;
    if (!(reply instanceof Error)) throw new Error(`${server.name} has ${reply} keys instead of ${keys}`);
  }
  throw new Error(`${server.name} has exited:\n${server.lines.slice(-20).join('\n')}`);
}

async function untilDiskRests({ pid }: ServerProcess): Promise<void> {
  for (let before = Number.NEGATIVE_INFINITY; writtenBytes(pid) - before > MAX_BYTES_AT_REST; ) {
    before = writtenBytes(pid);
    await sleep(REST_INTERVAL_MS);
  }
}

/** @returns its CPU seconds, including those of a child process. */
async function save(server: ServerProcess): Promise<number> {
  const seconds = (): number => cpuSeconds(server.pid) + endedChildrenSeconds(server.pid);
  const before = seconds();
  await command(server, 'BGSAVE');
  while ((await infoOf(server, 'rdb_bgsave_in_progress')) === 1) await sleep(POLL_INTERVAL_MS);
  return seconds() - before;
}
