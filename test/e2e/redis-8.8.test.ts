// @module-tag slow

import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { coterie, startCoterie } from '../cli/coterie-process.ts';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { AT_MS, redis88Commands } from '../compatibility/redis-8.8-commands.ts';
import { startRedis } from '../migration/redis-server.ts';
import { until } from '../support/until.ts';
import { ON_DISK, PRESET, sharedCluster } from './test-cluster.ts';

const LARGE = 'x'.repeat(300_000);

/** Runs random commands, and moves the keys to names that end with the seed. Odd seeds leave a large stream. */
async function fill(client: Redis, seeds: readonly number[]): Promise<void> {
  for (const seed of seeds) {
    const commands = [
      ...redis88Commands('strings', seed, 40),
      // Redis does not replicate an XDELEX that only removes references.
      ...redis88Commands('streams', seed, 40).filter(args => !/^XDELEX.*delref/.test(args.join())),
      ['XADD', 's', 'IDMPAUTO', 'last', '*', 'f', seed % 2 === 1 ? LARGE : 'v'],
      ['XNACK', 's', 'g', 'FAIL', 'FORCE', 'IDS', '3', ...[7, 5, 6].map(sequence => `${AT_MS}-${sequence}`)],
      ...['a', 'b', 'c', 'f', 's'].map(key => ['RENAME', key, `${key}${seed}`]),
      ['DEL', 'h', 'y', 'z', 'out'],
    ];
    for (const [name, ...args] of commands) await client.call(name!, ...args).catch(() => {});
  }
}

/** What a transfer by commands does not preserve. */
const VOLATILE = /"(?:radix-tree-\w+|seen-time|active-time|iids-added|iids-duplicates|entries-read|lag)",[^,]+/g;

/** All keys, and for streams also the order of released entries and the reply to duplicates. This changes the streams. */
async function probe(client: Redis): Promise<readonly string[]> {
  const found: unknown[] = [];
  for (const key of (await client.keys('?[0-9]*')).sort()) {
    if (!key.startsWith('s')) found.push([key, await client.get(key)]);
    else {
      found.push([key, await client.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0)]);
      const claimed = await client.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 2, 'CLAIM', 1e9, 'STREAMS', key, '>');
      found.push(String(claimed).match(/\d+-\d+/g));
      for (const value of ['v', LARGE]) found.push(await client.call('XADD', key, 'IDMPAUTO', 'last', '*', 'f', value));
    }
  }
  // Redis does not always replicate a consumer that has nothing pending.
  const idleConsumer = /\["name","\w",,,"pel-count",0,"pending",\[\]\]|,/g;
  return found.map(each =>
    JSON.stringify(each)
      .replaceAll(VOLATILE, '')
      .replaceAll(idleConsumer, ' ')
      .replaceAll(LARGE, 'large')
      .replaceAll(/\s+/g, ''),
  );
}

describe.runIf(hasRedis8())('What the commands of Redis 8.8 have written', () => {
  const cluster = sharedCluster(1, [PRESET, ON_DISK]);
  let client: Redis;
  const cli = (command: string, ...args: readonly string[]) => [command, '-p', `${cluster.port}`, ...args];

  beforeAll(() => {
    client = cluster.client(0);
  });
  beforeEach(() => client.flushall());

  const start = (...options: readonly string[]) => startRedis(['--dir', cluster.directory, ...options], REDIS_8);

  it('comes back from a backup, and loads in Redis from an exported file', async () => {
    await fill(client, [1, 2, 3, 4]);
    const path = (await client.call('COTERIE', 'BACKUP', 'streams')) as string;
    expect(await coterie(cli('export', join(cluster.directory, 'exported.rdb')))).toMatchObject({ status: 0 });
    const expected = await probe(client);
    expect(await probe((await start('--dbfilename', 'exported.rdb')).client)).toEqual(expected);
    for (const load of [cli('restore', '--from', path), cli('import', join(cluster.directory, 'exported.rdb'))]) {
      await client.flushall();
      expect(await coterie(load)).toMatchObject({ status: 0 });
      expect(await probe(client)).toEqual(expected);
    }
  });

  it('is followed from Redis, in its snapshot and in its stream of commands', async () => {
    const { client: redis, url } = await start();
    await fill(redis, [1, 2, 3, 4]);
    const importer = startCoterie(cli('import', '--follow', url));
    const catchUp = async (marker: string): Promise<void> => {
      await redis.set(marker, '');
      await until(marker, async () => importer.child.exitCode !== null || (await client.exists(marker)) === 1);
      expect(importer.child.exitCode, importer.stderr).toBe(null);
    };
    await catchUp('connected');
    await fill(
      redis,
      Array.from({ length: 20 }, (_, i) => 5 + i),
    );
    await catchUp('filled');
    await importer.kill();
    expect(await probe(client)).toEqual(await probe(redis));
  });
});
