// @module-tag heavy
import { rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Redis } from 'ioredis';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { startRedis } from '../migration/redis-server.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { ON_DISK, sharedCluster } from './test-cluster.ts';

const AT_MS = 2_000_000_000_000;
/** The large hash needs several transactions to be restored. */
const SIZES = { small: 4, large: 2_500 };

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `f${i}`);

/** Two of three fields expire, and one value is large. */
async function fill(client: Redis): Promise<void> {
  for (const [key, count] of Object.entries(SIZES)) {
    const pipeline = client.pipeline();
    for (const [i, name] of namesOf(count).entries()) {
      const expiry = i % 3 === 0 ? [] : ['PXAT', AT_MS + (i >> 1)];
      pipeline.call('HSETEX', key, ...expiry, 'FIELDS', 1, name, i === 100 ? 'x'.repeat(200_000) : i);
    }
    await pipeline.exec();
  }
}

function contentsOf(client: Redis): Promise<unknown> {
  return Promise.all(
    Object.entries(SIZES).flatMap(([key, count]) => [
      client.hlen(key),
      client.hmget(key, ...namesOf(count)),
      client.call('HPEXPIRETIME', key, 'FIELDS', count, ...namesOf(count)),
    ]),
  );
}

describe.each([3, 0])('Hash fields that expire, in database %i,', db => {
  const cluster = sharedCluster(1, ON_DISK);
  let client: Redis;

  beforeAll(() => {
    client = cluster.client(0, db);
  });
  beforeEach(() => client.flushall());

  const expectImport = async (name: string, fromDb = 0) =>
    expect(await cluster.cli('import', '--map', `${fromDb}=${db}`, resolve(cluster.directory, name))).toMatchObject({
      status: 0,
    });
  it('take their key with them, without being accessed', SLOW, async () => {
    expect(await client.call('HSETEX', 'h', 'PX', 20, 'FIELDS', 1, 'a', 'x'.repeat(1 << 20))).toBe(1);
    await until('the key is gone', async () => (await client.dbsize()) === 0);
  });

  it('can be restored into another kind of keyspace', async () => {
    await client.call('HSETEX', 'h', 'PXAT', AT_MS, 'FIELDS', 1, 'a', 'v');
    const other = cluster.client(0, 2);
    await other.restore('h', 0, await client.dumpBuffer('h'));
    expect(await other.call('HPEXPIRETIME', 'h', 'FIELDS', 1, 'a')).toEqual([AT_MS]);
  });

  it("are imported from Valkey 9's encoding", SLOW, async () => {
    // DUMP after HSET h a 1 b 2 and HPEXPIREAT h 2000000000000 FIELDS 1 a, in Valkey 9.1.0.
    const payload = '16020161c00100204aa9d10100000162c002ffffffffffffffff500079f71a044e8cf9ec';
    const file = Buffer.concat([
      Buffer.from('VALKEY080\x16\x01h', 'latin1'),
      Buffer.from(payload, 'hex').subarray(1, -10),
      Buffer.of(255, 0, 0, 0, 0, 0, 0, 0, 0),
    ]);
    writeFileSync(join(cluster.directory, 'valkey.rdb'), file);
    await expectImport('valkey.rdb');
    expect(await client.call('HPEXPIRETIME', 'h', 'FIELDS', 2, 'a', 'b')).toEqual([AT_MS, -1]);
  });

  it('come back from a backup, except those that have expired since', SLOW, async () => {
    await fill(client);
    const before = await contentsOf(client);
    const brief = namesOf(SIZES.large).flatMap(name => [name, 'v']);
    await client.call('HSETEX', 'brief', 'PX', 500, 'FIELDS', SIZES.large, ...brief);
    const path = (await client.call('COTERIE', 'BACKUP', 'fields')) as string;
    await until('the fields have expired', async () => (await client.exists('brief')) === 0);
    await client.flushall();
    await cluster.restore(path);
    expect(await contentsOf(client)).toEqual(before);
    expect(await client.dbsize()).toBe(2);
  });

  it('are exported with their expiries, or without', SLOW, async () => {
    await fill(client);
    await client.call('HSETEX', 'large', 'PXAT', AT_MS, 'FIELDS', 1, 'f101', 'x'.repeat(200_000));
    const before = await contentsOf(client);
    const [whole, plain] = [join(cluster.directory, 'whole.rdb'), join(cluster.directory, 'plain.rdb')];
    expect(await cluster.cli('export', whole)).toMatchObject({
      status: 0,
      stderr: expect.stringContaining('Redis 7.4'),
    });
    expect(await cluster.cli('export', '--no-field-expiry', plain)).toMatchObject({ status: 0 });
    await client.flushall();
    await expectImport(whole, db);
    expect(await contentsOf(client)).toEqual(before);
    await client.flushall();
    await expectImport(plain, db);
    expect(await client.call('HTTL', 'large', 'FIELDS', 2, 'f1', 'f101')).toEqual([-1, -1]);
  });

  describe.runIf(hasRedis8())('move between Coterie and Redis 8.8', () => {
    const start = async (...options: readonly string[]): Promise<Redis> =>
      (await startRedis(['--dir', cluster.directory, ...options], REDIS_8)).client;

    it('by DUMP and RESTORE', SLOW, async () => {
      const redis = await start('--sanitize-dump-payload', 'yes');
      await fill(client);
      for (const key of Object.keys(SIZES)) await redis.restore(key, 0, await client.dumpBuffer(key));
      expect(await contentsOf(redis)).toEqual(await contentsOf(client));
    });

    it('in an RDB file', SLOW, async () => {
      const redis = await start();
      await fill(redis);
      await redis.save();
      const file = join(cluster.directory, 'dump.rdb');
      await expectImport(file);
      expect(await contentsOf(client)).toEqual(await contentsOf(redis));
      rmSync(file);
    });

    it('in an append-only file, whose later commands may save a field whose time has passed', SLOW, async () => {
      const redis = await start('--appendonly', 'yes', '--appendfsync', 'always');
      const briefly = (...names: readonly string[]) =>
        redis.call('HSETEX', 'saved', 'PX', 500, 'FIELDS', names.length, ...names.flatMap(name => [name, 'v']));
      await fill(redis);
      await briefly('in base', 'lost');
      await redis.bgrewriteaof();
      await briefly('in log');
      await redis.call('HPERSIST', 'saved', 'FIELDS', 2, 'in base', 'in log');
      await until('the file is rewritten', async () => /aof_rewrite_in_progress:0/.test(await redis.info()));
      await until('a field has expired', async () => (await redis.hexists('saved', 'lost')) === 0);
      await expectImport('appendonlydir');
      expect(await contentsOf(client)).toEqual(await contentsOf(redis));
      expect(await client.hgetall('saved')).toEqual(await redis.hgetall('saved'));
    });
  });
});
