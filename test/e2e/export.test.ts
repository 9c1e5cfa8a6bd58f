import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { requestRdb } from '../../src/tools/rdb/replica-stream.ts';
import { failure } from '../cli/coterie-process.ts';
import { run, temporaryDir } from '../cli/server-process.ts';
import { hasRedis, REDIS_CLI } from '../commands/redis-process.ts';
import { RedisServer, startRedis } from '../migration/redis-server.ts';
import { fill } from '../migration/workload.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

describe.runIf(hasRedis())('An export', () => {
  const cluster = sharedCluster(1);
  let strong: Redis;
  /** Gets the same writes as the cluster. */
  let twin: RedisServer;

  beforeAll(async () => {
    twin = await RedisServer.start();
    strong = cluster.client(0, 3);
  });
  afterAll(() => twin?.stop());
  beforeEach(() => Promise.all([strong.flushall(), twin.client.flushall()]));

  const exporting = (...args: readonly string[]) => cluster.cli('export', ...args);

  it('has all keyspaces, types, expiries, consumer groups and functions, by each of the three ways', SLOW, async () => {
    await fill(twin.client, 120);
    const map = Array.from({ length: 13 }, (_, db) => `${db}=${db + 3}`).join(',');
    expect(await cluster.cli('import', '--map', map, twin.url)).toMatchObject({ status: 0 });
    for (let db = 12; db >= 0; db--) await twin.client.swapdb(db, db + 3);
    const lines = [
      `SET long ${'x'.repeat(300_000)}`,
      'SET s 1 EX 3600',
      'INCR n',
      'HSET h a 1',
      ...[1, 2, 3].map(n => `HSET paged ${n} ${'y'.repeat(200_000)}`),
      'SADD set a',
      'EXPIRE set 3600',
      'ZADD z 0.5 a',
    ];
    for (const db of [0, 1, 2]) for (const each of [cluster.port, twin.port]) await run(each, `SELECT ${db}`, ...lines);

    const [byCli, byExport] = [temporaryDir(), temporaryDir()];
    await promisify(execFile)(REDIS_CLI, ['-p', `${cluster.port}`, '--rdb', join(byCli, 'dump.rdb')]);
    expect(await exporting(join(byExport, 'dump.rdb'))).toMatchObject({ status: 0, stderr: '' });
    const copies = [await startRedis(['--dir', byCli]), await startRedis(['--dir', byExport]), await startRedis()];
    expect(await exporting(copies[2]!.url)).toMatchObject({ status: 0, stderr: '' });
    const details = async (redis: RedisServer) => [
      await redis.digest(),
      await run(redis.port, 'SELECT 3', 'XPENDING key:4 readers', 'XINFO GROUPS key:4', 'FUNCTION LIST WITHCODE'),
      Math.ceil((await redis.client.ttl('set')) / 600),
    ];
    for (const copy of copies) expect(await details(copy)).toEqual(await details(twin));
  });

  it('syncs the directory of its file, without which a power cut could undo the rename', async () => {
    const dir = temporaryDir();
    const handle = await open(dir);
    const prototype: FileHandle = Object.getPrototypeOf(handle);
    await handle.close();
    const { sync } = prototype;
    const synced: string[][] = [];
    const spy = vi.spyOn(prototype, 'sync').mockImplementation(async function (this: FileHandle) {
      if ((await this.stat()).isDirectory()) synced.push(readdirSync(dir));
      return sync.call(this);
    });
    onTestFinished(() => spy.mockRestore());
    expect(await exporting(join(dir, 'dump.rdb'))).toMatchObject({ status: 0 });
    expect(synced).toEqual([['dump.rdb']]);
  });

  it('shows a strong keyspace at one point in time, while its keys change and are flushed', SLOW, async () => {
    const write = `
      for i = 1, 400 do
        redis.call('SET', 'key ' .. i, ARGV[1] .. i .. ARGV[2])
        redis.call('RPUSH', 'list', ARGV[1] .. string.rep('x', 50) .. i)
      end`;
    // Incompressible, so that the file exceeds the buffers of the node and the socket.
    const noise = Buffer.from(crypto.getRandomValues(new Uint8Array(60_000)));
    await strong.eval(write, 0, 'before', noise);
    await twin.client.select(3);
    await twin.client.eval(write, 0, 'before', noise);
    await twin.client.select(0);

    // A client that leaves frees the node for the next one.
    // Whether a read or a write meets its reset first is a matter of chance.
    for (let left = 1; left <= 10; left++) {
      const leaving = connect(cluster.port, '127.0.0.1');
      await requestRdb(leaving, []);
      await once(leaving.resetAndDestroy(), 'close');
      await until('the node notices', () => cluster.nodes[0]!.output.split('stopped sending an RDB').length > left);
    }

    const socket = connect(cluster.port, '127.0.0.1');
    const file = await requestRdb(socket, []);
    if ('refusal' in file) throw new Error(file.refusal);

    await strong.eval(write, 0, 'after', '');
    await strong.flushall();
    await strong.set('later', 1);
    expect((await exporting(join(temporaryDir(), 'second.rdb'))).stderr).toContain(
      'sending an RDB file to another client',
    );
    const chunks: Buffer[] = [];
    for await (const chunk of file.chunks) chunks.push(chunk);
    const directory = temporaryDir();
    writeFileSync(join(directory, 'dump.rdb'), Buffer.concat(chunks));
    expect(await (await startRedis(['--dir', directory])).digest()).toBe(await twin.digest());
    socket.destroy();
  });

  it('to Redis 7.2 is refused while hash fields expire, unless their expiry is dropped', SLOW, async () => {
    await strong.hset('h', 'a', 1, 'b', 2);
    await strong.call('HEXPIRE', 'h', 3_600, 'FIELDS', 1, 'a');
    const path = join(temporaryDir(), 'dump.rdb');
    expect(await exporting(path)).toMatchObject({ status: 0, stderr: expect.stringContaining('needs Redis 7.4') });
    expect(await cluster.cli('import', '--map', '3=4', path)).toMatchObject({ status: 0 });
    const [, ttls] = await run(cluster.port, 'SELECT 4', 'HTTL h FIELDS 2 a b');
    expect(ttls).toEqual([expect.closeTo(3_600, -3), -1]);

    expect(await exporting(`${twin.url}/0`)).toMatchObject(failure('--no-field-expiry'));
    expect(await twin.client.dbsize()).toBe(0);
    expect(await exporting('--no-field-expiry', `${twin.url}/0`)).toMatchObject({ status: 0 });
    expect(await twin.client.hgetall('h')).toEqual({ a: '1', b: '2' });
  });

  it('fails if Redis evicts keys meanwhile', SLOW, async () => {
    await strong.eval("for i = 1, 400 do redis.call('SET', i, string.rep('x', 20000)) end", 0);
    const cache = await startRedis(['--maxmemory', '6mb', '--maxmemory-policy', 'allkeys-lru']);
    const { status, stderr } = await exporting(`${cache.url}/0`);
    expect([status, stderr]).toEqual([1, expect.stringMatching(/has evicted \d+ keys meanwhile/)]);
  });

  it('is refused with the reason, and leaves no file', async () => {
    const directory = temporaryDir();
    await run(cluster.port, 'ACL SETUSER reader on >secret ~* +@all -@dangerous');
    for (const [args, reason] of [
      [['--map', '3=0,4=0'], 'two databases cannot both become database 0'],
      [['--map', '16=0'], 'there is no database 16'],
      [['--user', 'reader', '-a', 'secret'], 'NOPERM'],
    ] as const)
      expect(await exporting(...args, join(directory, 'dump.rdb'))).toMatchObject(failure(reason));
    expect(readdirSync(directory)).toEqual([]);
    expect((await exporting(join(directory, 'absent', 'dump.rdb'))).stderr).toMatch(/^coterie: cannot write .*ENOENT/);
    expect(await run(cluster.port, 'SYNC')).toEqual([
      expect.stringContaining('-ERR this server has no replication stream'),
    ]);
  });
});
