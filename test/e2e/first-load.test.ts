// @module-tag heavy
import { createHash } from 'node:crypto';
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { coterie, startCoterie } from '../cli/coterie-process.ts';
import {
  aofOf,
  emptyRdbOf,
  rdbOf,
  run,
  ServerProcess,
  serverSite,
  serverSites,
  temporaryDir,
} from '../cli/server-process.ts';
import { hasRedis } from '../commands/redis-process.ts';
import { startRedis } from '../migration/redis-server.ts';
import { valueIn } from '../protocol/rdb/value-in.ts';
import { freePort } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';

const AOF = ['--appendonly', 'yes'];
const PAST = Date.now() - 60_000;
const FUTURE = Date.now() + 3_600_000;
const LOADING = '-LOADING Redis is loading the dataset in memory';

/** A directory with the single append-only file of Redis 6. */
function dirWith(aof: Buffer): string {
  const dir = temporaryDir();
  writeFileSync(join(dir, 'appendonly.aof'), aof);
  return dir;
}

describe('The first start of coterie server', () => {
  it('refuses a string that would exhaust its memory, and loads it with more', SLOW, async () => {
    const { dir, port, dump, start } = await serverSite();
    writeFileSync(dump, rdbOf(Buffer.alloc(30 << 20)));
    const small = startCoterie(['server', '--bind', '127.0.0.1', '--dir', dir, '--port', String(port)], {
      COTERIE_MEMORY_LIMIT: '256mb',
    });
    expect(await small.ended).toMatchObject({ status: 1 });
    expect(small.output).toContain('MiB in one piece: give the node');
    await start().ready();
    expect(await run(port, 'STRLEN k')).toEqual([30 << 20]);
  });

  it('replays an append-only file as Redis does, and never again', async () => {
    const history = aofOf(
      ...['SET gone 1', 'FLUSHALL', 'INCR n', 'SELECT 7', 'MULTI', 'RPUSH l a b', 'LPOP l', 'EXEC', 'SELECT 0'],
      ...[`SET extended 1 PXAT ${PAST}`, `PEXPIREAT extended ${FUTURE}`, `SET kept 1 PXAT ${PAST}`, 'PERSIST kept'],
      ...['INCR expired', `PEXPIREAT expired ${PAST}`, 'INCR expired'],
    );
    const torn = aofOf('MULTI', 'INCR n', 'EXEC').subarray(0, -3);
    const dir = dirWith(Buffer.concat([Buffer.from('#TS:1700000000\r\n'), history, torn]));
    const port = await freePort();
    const first = await new ServerProcess(dir, port, ...AOF).ready();
    expect(first.stdout).toContain('ends in an incomplete command');
    expect(await run(port, 'MGET gone n kept expired', 'PEXPIRETIME extended', 'SELECT 7', 'LRANGE l 0 -1')).toEqual([
      [null, '1', '1', null],
      FUTURE,
      'OK',
      ['b'],
    ]);
    await run(port, 'FLUSHALL');
    await first.kill();
    const second = await new ServerProcess(dir, port, ...AOF).ready();
    expect(await run(port, 'DBSIZE')).toEqual([0]);
    expect(second.stdout).not.toContain('of Redis');
    await second.kill();
    await new ServerProcess(dir, port, ...AOF, '--dbfilename', 'cache.rdb').expectRefusal('may have newer data');
  });

  it.each([
    ['7.4.0', '{}', FUTURE],
    ['8.8.0', null, -2],
  ])('replays the JSON and Bloom commands of Redis %s', SLOW, async (version, document, expiry) => {
    const history = aofOf(
      ...['BF.RESERVE f 0.001 1 NONSCALING', 'BF.ADD f a', 'BF.ADD f refused'],
      ...['JSON.SET j $ {"a":1}', `PEXPIREAT j ${FUTURE}`, 'JSON.DEL j $.a'],
    );
    const port = await freePort();
    await new ServerProcess(dirWith(Buffer.concat([emptyRdbOf(version), history])), port, ...AOF).ready();
    expect(await run(port, 'BF.CARD f', 'JSON.GET j', 'PEXPIRETIME j')).toEqual([1, document, expiry]);
  });

  it.runIf(hasRedis())('has the data and functions of a real Redis, and leaves its files untouched', SLOW, async () => {
    const dir = temporaryDir();
    const port = await freePort();
    const { client: source } = await startRedis(['--dir', dir, ...AOF, '--appendfsync', 'always']);
    await source.eval(FILL, 0, 0);
    await source.function('LOAD', "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
    await source.bgrewriteaof();
    await until('the rewrite has ended', async () =>
      /aof_rewrite_in_progress:0/.test(await source.info('persistence')),
    );
    await source.eval(FILL, 0, 9);
    await source.swapdb(0, 15);
    await source.save();
    const digest = () =>
      globSync(['dump.rdb', 'appendonlydir/*'], { cwd: dir })
        .sort()
        .reduce((hash, name) => hash.update(name).update(readFileSync(join(dir, name))), createHash('sha1'))
        .digest('hex');
    const before = digest();
    for (const args of [AOF, []]) {
      const server = await new ServerProcess(dir, port, ...args).ready();
      const target = new Redis(port, '127.0.0.1');
      for (const db of [0, 9, 15]) expect(await contentsOf(target, db)).toEqual(await contentsOf(source, db));
      expect(await target.fcall('one', 0)).toBe(1);
      target.disconnect();
      await server.kill();
      rmSync(join(dir, 'coterie'), { recursive: true });
    }
    expect(digest()).toBe(before);
  });

  it('evicts no key of an append-only file before its last command has run', SLOW, async () => {
    const keys = Array.from({ length: 1000 }, (_, i) => `list:${i}`);
    const pushes = ['x'.repeat(3000), 'last'].flatMap(element => keys.map(key => `RPUSH ${key} ${element}`));
    const port = await freePort();
    const cache = ['--maxmemory', '2mb', '--maxmemory-policy', 'allkeys-lru'];
    await new ServerProcess(dirWith(aofOf(...pushes)), port, ...AOF, ...cache).ready();
    await until('the cache has shrunk', async () => Number((await run(port, 'DBSIZE'))[0]) < keys.length);
    const lengths = await run(port, ...keys.map(key => `LLEN ${key}`));
    expect(new Set(lengths)).toEqual(new Set([0, 2]));
  });

  it.each([
    ['noeviction', 'writes fail with OOM'],
    ['volatile-lru', 'keys may be evicted'],
  ])('loads a whole dump.rdb above maxmemory with %s, and warns', SLOW, async (policy, effect) => {
    const [dir, port] = [temporaryDir(), await freePort()];
    const first = await new ServerProcess(dir, port, '--save', '').ready();
    await run(port, ...Array.from({ length: 2000 }, (_, i) => `SET k${i} ${'x'.repeat(1000)}`), 'SAVE');
    await first.kill();
    const limit = ['--maxmemory', '1mb', '--maxmemory-policy', policy];
    const second = await new ServerProcess(dir, port, '--save', '', ...limit).ready();
    expect(second.stdout).toContain(`exceeds the memory limit, so ${effect}`);
    expect(await run(port, 'DBSIZE', 'SET k v')).toEqual([2000, expect.stringMatching(/^-OOM/)]);
  });

  it('does not start over after a permanent error whose text has the code of a transient one', SLOW, async () => {
    await new ServerProcess(dirWith(aofOf('UNAVAILABLE k')), await freePort(), ...AOF).expectRefusal('unknown command');
  });

  it('stops at a corrupt file, and starts empty only if told to', SLOW, async () => {
    const dir = dirWith(Buffer.concat([aofOf(...Array(1500).fill('INCR n')), Buffer.from('garbage'), aofOf('INCR n')]));
    const port = await freePort();
    await new ServerProcess(dir, port, ...AOF).expectRefusal('cannot be read from byte');
    await new ServerProcess(dir, port, ...AOF, '--load-redis-files', 'no').ready();
    expect(await run(port, 'DBSIZE')).toEqual([0]);
  });
});

describe('Three new nodes', () => {
  async function plan(...aofs: readonly (Buffer | undefined)[]) {
    const sites = await serverSites(...AOF);
    for (const [i, aof] of aofs.entries())
      if (aof !== undefined) writeFileSync(join(sites[i]!.dir, 'appendonly.aof'), aof);
    return sites;
  }

  it('serve no client until one of them has loaded its files, even after an interruption', SLOW, async () => {
    const counts = Array(1500).fill('INCR n');
    const [a, b, c] = await plan(undefined, aofOf(...counts, 'TS.ADD t 1 1'), undefined);
    const [n1, n2, n3] = [a.start(), b.start(), c.start()];
    await n2.expectRefusal('TS.ADD at byte');
    for (const { port } of [a, c]) expect(await run(port, 'GET n', 'SET k v')).toEqual([LOADING, LOADING]);

    writeFileSync(join(b.dir, 'appendonly.aof'), aofOf(...counts));
    const [loader] = await Promise.all([b.start(), n1, n3].map(node => node.ready()));
    expect(await run(c.port, 'INCR n')).toEqual([1501]);

    // Having lost its disk, the node does not know that it has loaded the files.
    await loader!.kill();
    rmSync(join(b.dir, 'coterie'), { recursive: true });
    expect((await b.start().ready()).stdout).toContain('not loaded, because the cluster has its own data');
    expect(await run(b.port, 'GET n')).toEqual(['1501']);
  });

  it('form no cluster while their files differ, and load equal ones once', SLOW, async () => {
    const [a, b, c] = await plan(aofOf('INCR n'), aofOf('INCR n'), aofOf('SET other 1'));
    const [n1, n2, n3] = [a.start(), b.start(), c.start()];
    await n1.printed(/different Redis files/);
    expect((await run(a.port, 'GET n'))[0]).toMatch(/^-CLUSTERDOWN/);
    await n3.kill();
    await Promise.all([n1, n2, c.start('--load-redis-files', 'no')].map(node => node.ready()));
    expect(await run(c.port, 'MGET n other')).toEqual([['1', null]]);
  });
});

it("coterie import copies the result of an appendonlydir, and keeps the cluster's other keys", SLOW, async () => {
  const node = await startNode({ preset: 'redis', port: 0, 'log-level': 'silent' });
  onTestFinished(() => node.stop());
  const { port } = node.client;
  const dir = join(temporaryDir(), 'appendonlydir');
  mkdirSync(dir);
  writeFileSync(join(dir, 'a.manifest'), 'file old seq 1 type h\nfile "a 2" seq 2 type b\nfile a3 seq 3 type i\n');
  writeFileSync(join(dir, 'a 2'), aofOf('FLUSHALL', 'INCR n', 'SELECT 4', 'SADD s a'));
  writeFileSync(
    join(dir, 'a3'),
    Buffer.concat([aofOf('INCR n'), encodeRequest(['SET', 'long', Buffer.alloc(17 << 20, 'x')])]),
  );
  await until('it serves clients', async () => (await run(port, 'MSET n 10 own 1'))[0] === 'OK');
  expect(await coterie(['import', '-p', `${port}`, dir])).toMatchObject({ status: 0 });
  expect(await run(port, 'MGET n own', 'STRLEN long', 'SELECT 4', 'SMEMBERS s')).toEqual([
    ['2', '1'],
    17 << 20,
    'OK',
    ['a'],
  ]);
});

/** Fills the database in ARGV[1] with commands that Redis logs in another form than it receives them. */
const FILL = `
redis.call('SELECT', ARGV[1])
for i = 1, 200 do
  redis.call('RPUSH', 'list', i)
  redis.call('SADD', 'set', 'member ' .. i)
  redis.call('HINCRBYFLOAT', 'hash', 'field ' .. i % 7, 0.25)
  redis.call('ZADD', 'sorted set', i / 4, i)
  redis.call('XADD', 'stream', 'MAXLEN', '~', 50, '*', 'i', i)
end
redis.call('SPOP', 'set', 5)
redis.call('XGROUP', 'CREATE', 'stream', 'readers', '0')
redis.call('XREADGROUP', 'GROUP', 'readers', 'ann', 'COUNT', 2, 'STREAMS', 'stream', '>')
redis.call('SETEX', 'session', 3600, '\\0\\255')
redis.call('EXPIRE', 'list', 3600)
redis.call('RESTORE', 'copy', 3600000, redis.call('DUMP', 'hash'))
`;

async function contentsOf(client: Redis, db: number): Promise<unknown[]> {
  await client.select(db);
  const keys = (await client.keys('*')).sort();
  // The payload of a stream includes when its consumers were last seen.
  const read = async (key: string) =>
    key === 'stream'
      ? [await client.xrange(key, '-', '+'), await client.xpending(key, 'readers')]
      : valueIn(await client.dumpBuffer(key));
  return Promise.all(keys.map(async key => [key, await client.pexpiretime(key), await read(key)]));
}
