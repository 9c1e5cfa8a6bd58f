import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import { startCoterie } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { PRESET, startCluster } from '../e2e/test-cluster.ts';
import { retried, until } from '../support/until.ts';
import { type RedisServer, startRedis } from './redis-server.ts';
import { fill, Writer } from './workload.ts';

const DEADLINE_MS = 3_000_000;
/** By default V8 enlarges its heap by some 150 MiB during a long import, whatever is live. That would look like a leak. */
const SMALL_HEAP = { NODE_OPTIONS: '--max-semi-space-size=4 --max-old-space-size=64' };

export interface RoundTrip {
  readonly keys: number;
  /** The executable of both Redis servers. */
  readonly redisServer?: string | undefined;
  log(line: string): void;
}

/**
 * Follows a Redis under writes into three nodes, through a dropped connection and a crash of the leader. Then exports
 * the cluster, loads the file into a second Redis, and expects the two to be equal.
 *
 * @returns the importer's peak memory in bytes, on Linux.
 */
export async function roundTrip({ keys, redisServer, log }: RoundTrip): Promise<number> {
  const startMs = performance.now();
  const note = (line: string): void => log(`${((performance.now() - startMs) / 1_000).toFixed(1)} s: ${line}`);
  const [source, cluster] = await Promise.all([startRedis([], redisServer), startCluster(3, PRESET)]);
  await fill(source.client, keys);
  const hasFieldExpiry = (await source.client.command('INFO', 'HPEXPIRE'))[0] !== null;
  const writes = source.client.duplicate();
  onTestFinished(() => writes.disconnect());
  const writer = new Writer(writes, keys, hasFieldExpiry);
  note(`${/redis_version:\S+/.exec(await source.client.info())} has ${keys} keys, and is being written to`);

  // The importer's own node dies, so the outcome of its batch in flight is unknown.
  await retried(() => cluster.client(0).dbsize());
  const [leader, survivor] = await cluster.leaderFirst();
  const importer = startCoterie(['import', '--follow', '-p', `${leader.port}`, source.replicaUrl], SMALL_HEAP);
  const catchUp = async (event: string): Promise<void> => {
    const offset = await source.info('master_repl_offset');
    await until(
      event,
      async () => importer.child.exitCode !== null || (await source.acknowledged()) > offset,
      DEADLINE_MS,
    );
    expect(importer.child.exitCode, importer.stderr).toBeNull();
    note(`caught up ${event}`);
  };
  await catchUp('after the snapshot');
  expect(await source.client.call('CLIENT', 'KILL', 'TYPE', 'replica')).toBe(1);
  await catchUp('after a dropped connection');
  await leader.end('SIGKILL');
  await catchUp("after a kill of Coterie's leader");
  await writer.stop();
  const peakBytes = peakMemoryOf(importer.child.pid!);
  note(`stopped the writer after ${writer.commands} commands; the importer's peak memory is ${peakBytes >> 20} MiB`);
  importer.child.kill('SIGINT');
  expect(await importer.ended, importer.stderr).toMatchObject({ status: 0 });
  note(/^safe to switch.*/m.exec(importer.stdout)![0]);
  expect([await source.info('sync_full'), await source.info('sync_partial_ok')]).toEqual([1, 1]);

  const directory = temporaryDir();
  const exported = await survivor.cli('export', join(directory, 'dump.rdb'));
  expect(exported.status, exported.stderr).toBe(0);
  note(`exported ${/\d+ bytes/.exec(exported.stdout)}`);
  // Valkey loads Redis's hashes with field expiries only from a server.
  const loadsFile = !(hasFieldExpiry && /valkey_version/.test(await source.client.info()));
  const second = await startRedis(loadsFile ? ['--dir', directory] : [], redisServer);
  if (!loadsFile) expect(await survivor.cli('export', second.url)).toMatchObject({ status: 0 });
  const digests = await Promise.all([source.digest(), second.digest()]);
  note(`DEBUG DIGEST ${digests.join(' and ')}`);
  expect(digests[1]).toBe(digests[0]);
  expect(await beyondDigest(second.client)).toEqual(await beyondDigest(source.client));
  const expiryOf = async ({ client }: RedisServer) =>
    Math.max(...(await Promise.all([10, 20, 30].map(i => client.pexpiretime(`key:${i}`)))));
  // The log's clock follows the wall clock of its leader.
  expect(Math.abs((await expiryOf(second)) - (await expiryOf(source)))).toBeLessThan(1_000);
  return peakBytes;
}

/** What `DEBUG DIGEST` leaves out. */
async function beyondDigest(redis: Redis): Promise<unknown> {
  const [group] = (await redis.xinfo('GROUPS', 'events')) as [unknown[]];
  const pending = (await redis.xpending('events', 'workers', '-', '+', 100_000)) as unknown[][];
  return [
    await redis.function('LIST', 'WITHCODE'),
    // Not every version replicates `entries-read`.
    group.toSpliced(group.indexOf('entries-read'), 2),
    pending.map(([id, consumer, , deliveries]) => [id, consumer, deliveries]),
  ];
}

function peakMemoryOf(pid: number): number {
  if (process.platform !== 'linux') return 0;
  return 1_024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]);
}
