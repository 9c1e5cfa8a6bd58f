import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { importKeys } from '../../src/tools/import/import-keys.ts';
import { Importer } from '../../src/tools/import/importer.ts';
import { connectTo } from '../../src/tools/redis-client/endpoint.ts';
import { type Connection, RespConnection } from '../../src/tools/redis-client/resp-client.ts';
import { RestoreTarget } from '../../src/tools/restore/restore-target.ts';
import { hasRedis, RedisProcess } from '../commands/redis-process.ts';
import { valueIn } from '../protocol/rdb/value-in.ts';
import { freePortRange } from '../support/free-ports.ts';
import { isLong, SLOW } from '../support/long.ts';
import { sharedCluster } from './test-cluster.ts';

const PASSWORD = 'se:cret@';
const EXPIRES_AT_MS = Date.now() + 3_600_000;
const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

/** Values of each type: small, large, and longer than what one command takes. */
const FILL = `
local long = string.rep('text that repeats itself, ', 40)
for _, size in ipairs({ 3, 2500 }) do
  for i = 1, size do
    redis.call('RPUSH', 'list ' .. size, i, 'item ' .. i)
    redis.call('SADD', 'integers ' .. size, i * 7)
    redis.call('SADD', 'set ' .. size, 'member ' .. i)
    redis.call('HSET', 'hash ' .. size, 'field ' .. i, i % 100 == 99 and long or i)
    redis.call('ZADD', 'sorted set ' .. size, i / 3, 'member ' .. i)
    redis.call('XADD', 'stream ' .. size, i .. '-1', 'number', i, 'text', 'entry ' .. i)
  end
  redis.call('XGROUP', 'CREATE', 'stream ' .. size, 'readers', '0')
  redis.call('XREADGROUP', 'GROUP', 'readers', 'ann', 'COUNT', 2, 'STREAMS', 'stream ' .. size, '>')
end
redis.call('SET', 'integer', '-70000')
redis.call('SET', '\\0\\255\\r\\n', '\\254\\0')
redis.call('SET', 'text', long)
redis.call('SET', 'long', string.rep(long, 20000))
redis.call('XADD', 'empty stream', 'MAXLEN', 0, '5-5', 'a', 1)
for i = 1, 500 do redis.call('SET', 'key ' .. i, i) end
`;

describe.runIf(hasRedis())('coterie import', () => {
  let redis: RedisProcess;
  let source: Redis;
  const cluster = sharedCluster(1);
  let target: Redis;

  beforeAll(async () => {
    const port = await freePortRange(1);
    redis = await RedisProcess.start('--port', `${port}`, '--dir', cluster.directory, '--requirepass', PASSWORD);
    source = new Redis(port, '127.0.0.1', { password: PASSWORD });
    await source.eval(FILL, 0);
    await source.pexpireat('list 3', EXPIRES_AT_MS);
    await source.pexpireat('text', EXPIRES_AT_MS);
    await source.function('LOAD', LIBRARY);
    target = cluster.client(0, 3);
  });
  afterAll(async () => {
    source?.disconnect();
    await redis?.stop();
  });
  beforeEach(() => target.flushall());

  const run = (...args: readonly string[]) => cluster.cli('import', ...args);
  const url = () => `redis://:${encodeURIComponent(PASSWORD)}@127.0.0.1:${source.options.port}`;

  /** Each key with its value, but not when consumers were seen: nothing can set that. */
  async function contentOf(client: Redis): Promise<ReadonlyMap<string, string>> {
    const keys = (await client.keysBuffer('*')).toSorted(Buffer.compare);
    const contents = keys.map(async key => {
      const value = valueIn((await client.dumpBuffer(key))!).replaceAll(/seenMs: \d+/g, '');
      return [key.toString('latin1'), value] as const;
    });
    return new Map(await Promise.all(contents));
  }

  async function expectAll(): Promise<void> {
    const [before, after] = await Promise.all([source, target].map(contentOf));
    expect([...after!.keys()]).toEqual([...before!.keys()]);
    const different = [...after!].filter(([key, content]) => content !== before!.get(key)).map(([key]) => key);
    expect(different).toEqual([]);
    for (const key of ['list 3', 'text'])
      expect(Math.abs((await target.pexpiretime(key)) - EXPIRES_AT_MS)).toBeLessThan(5);
    expect(await target.ttl('list 2500')).toBe(-1);
  }

  it.each(isLong ? ['yes', 'no'] : ['yes'])(
    'imports everything that Redis has saved, with compression: %s',
    SLOW,
    async compression => {
      await source.config('SET', 'rdbcompression', compression);
      await source.save();
      const outcome = await run(join(cluster.directory, 'dump.rdb'));
      expect(outcome).toEqual({
        status: 0,
        stderr: '',
        stdout: `keyspace 3 (strong): ${await source.dbsize()} keys\nleft out: 0 expired, 0 empty\n`,
      });
      await expectAll();
      expect(await target.fcall('one', 0)).toBe(1);
    },
  );

  it.each(['yes', 'no'])(
    'imports everything from a running Redis with diskless replication: %s',
    SLOW,
    async diskless => {
      await source.config('SET', 'repl-diskless-sync', diskless);
      await source.config('SET', 'repl-diskless-sync-delay', '0');
      expect(await run(url())).toMatchObject({ status: 0, stderr: '' });
      await expectAll();
    },
  );

  it('fetches each key separately if the source sends no RDB file to replicas', SLOW, async () => {
    await target.function('FLUSH');
    await source.eval("redis.call('SELECT', 5) redis.call('SET', 'elsewhere', 1)", 0);
    onTestFinished(async () => void (await source.eval("redis.call('SELECT', 5) redis.call('FLUSHDB')", 0)));
    await source.acl('SETUSER', 'default', '-sync', '-psync');
    const { status, stdout, stderr } = await run(url());
    await source.acl('SETUSER', 'default', '+sync', '+psync');
    expect({ status, stdout }).toEqual({
      status: 0,
      stdout: `keyspace 3 (strong): ${await source.dbsize()} keys\nleft out: 0 expired, 0 empty\n`,
    });
    expect(stderr).toMatch(
      /^coterie: 127\.0\.0\.1:\d+ refuses to send an RDB snapshot \(NOPERM .*\), falling back to SCAN and DUMP\ncoterie: database 5 of \S+ has keys, which were not read \(see --map\)\n$/,
    );
    await expectAll();
    expect(await target.fcall('one', 0)).toBe(1);
  });

  it('keeps the pending entries that were trimmed or deleted from their stream', SLOW, async () => {
    const removals = { gaps: ['XTRIM gaps MAXLEN 4', 'XDEL gaps 4-0 6-0'], emptied: ['XTRIM emptied MAXLEN 0'] };
    await source.select(9);
    onTestFinished(async () => void (await source.pipeline().flushdb().select(0).exec()));
    for (const [key, lines] of Object.entries(removals)) {
      for (let id = 1; id <= 6; id++) await source.xadd(key, `${id}-0`, 'f', id);
      for (const [group, count] of Object.entries({ all: 6, some: 2 })) {
        await source.xgroup('CREATE', key, group, '0');
        await source.xreadgroup('GROUP', group, 'ann', 'COUNT', count, 'STREAMS', key, '>');
      }
      for (const line of lines) await source.call(...(line.split(' ') as [string]));
    }
    await source.config('SET', 'repl-diskless-sync-delay', '0');
    await run('--map', '9=3', url());
    expect(await target.xpending('gaps', 'all')).toEqual([6, '1-0', '6-0', [['ann', '6']]]);
    expect(await contentOf(target)).toEqual(await contentOf(source));
  });

  it('does not drop the TTL of a key that is created again between its PTTL and its DUMP', SLOW, async () => {
    const host = '127.0.0.1';
    const connection = RespConnection.ofBytes(connectTo({ host, port: source.options.port! }));
    const node = await RestoreTarget.open({ host, port: cluster.port });
    const holder = source.duplicate({ db: 6 });
    onTestFinished(async () => {
      await holder.flushdb();
      holder.disconnect();
      for (const each of [connection, node]) each.close();
    });
    const racing: Connection<Buffer> = {
      async send(requests, timeoutMs) {
        const at = requests.findIndex(([name]) => name === 'DUMP');
        if (at < 0) return connection.send(requests, timeoutMs);
        await holder.del('lock');
        const before = await connection.send(requests.slice(0, at), timeoutMs);
        await holder.set('lock', 'second', 'EX', 3_600);
        return [...before, ...(await connection.send(requests.slice(at), timeoutMs))];
      },
      close: () => connection.close(),
    };
    await holder.set('lock', 'first', 'EX', 3_600);
    await holder.set('permanent', 'value');
    const importer = new Importer(node, new Map([[6, 3]]));
    await importKeys(racing, [['AUTH', PASSWORD]], importer);
    await importer.finish();
    expect([await target.ttl('lock'), await target.ttl('permanent')]).toEqual([-2, -1]);
  });

  it.each([0, 2])(
    'imports hashes, sets and sorted sets into database %i, and reports what needs database 3',
    SLOW,
    async db => {
      const merging = cluster.client(0, db);
      const numbers = (count: number) => Array.from({ length: count }, (_, i) => i);
      await source.select(2);
      onTestFinished(async () => {
        await source.flushdb();
        await source.select(0);
      });
      await source.hset('hash', 'field', 'value', '\0', '');
      await source.sadd('set', numbers(db === 0 ? 10_000 : 2_500));
      await source.zadd('sorted set', 1 / 3, 'third', '-inf', 'least', 1e300, 'x'.repeat(16_384));
      for (const key of ['hash', 'set']) await source.pexpireat(key, EXPIRES_AT_MS);
      const fitting = await membersOf(source);
      await source.xadd('stream', '*', 'a', 1);
      await source.sadd('many', numbers(10_001));
      await source.hset('k'.repeat(1_025), 'a', 1);
      await source.zadd('long member', 1, 'x'.repeat(16_385));
      await source.set('\0coterie\0\0', 1);
      await merging.set('hash', 'of another type');
      await merging.zadd('sorted set', 1, 'before');
      await merging.expire('sorted set', 3_600);
      await merging.sadd('many', 'replaced');

      const { status, stdout, stderr } = await run('--map', `2=${db}`, url());
      expect({ status, stdout }).toEqual({ status: 1, stdout: expect.stringContaining('): 4 keys\n') });
      const cause = `for keyspace ${db}, which is not strong`;
      for (const omission of [
        `lists and streams ${cause}, such as "stream"`,
        `collections with a key of more than 1024 bytes ${cause}, such as "kkk`,
        `collections with a field or member of more than 16384 bytes ${cause}, such as "long member"`,
        'keys with a reserved name',
      ])
        expect(stderr).toContain(`coterie: not imported: 1 ${omission}`);
      expect(await membersOf(merging)).toEqual(fitting);
      expect([await merging.dbsize(), await merging.scard('many')]).toEqual([4, 10_001]);
    },
  );

  async function membersOf(client: Redis): Promise<unknown> {
    const ranked = await client.zrange('sorted set', '0', '-1', 'WITHSCORES');
    return [
      await client.hgetall('hash'),
      (await client.smembers('set')).sort(),
      // Redis 7.0 prints scores with 17 digits, and 7.2 with the fewest that identify the number.
      ranked.map((word, i) => (i % 2 === 0 ? word : Number(word.replace('inf', 'Infinity')))),
      await Promise.all(['hash', 'set', 'sorted set'].map(key => client.pexpiretime(key))),
    ];
  }

  it('imports each database into its --map target, and reports those without one', SLOW, async () => {
    await source.select(1);
    await source.mset('a', 1, 'b', 2);
    await source.lpush('list', 1);
    await source.select(0);
    await target.set('a', 'before');
    expect(await run(`${url()}/1`)).toMatchObject({
      status: 1,
      stdout: 'keyspace 3 (strong): 3 keys\nleft out: 0 expired, 0 empty\n',
      stderr: expect.stringMatching(/^coterie: not imported: \d+ keys of database 0 \(see --map\), such as ".*"\n$/),
    });
    expect(await target.mget('a', 'b')).toEqual(['1', '2']);
    // Import again, over the existing keys.
    expect((await run(`${url()}/1`)).stdout).toContain(': 3 keys\n');
    expect(await target.llen('list')).toBe(1);
    const strings = cluster.client(0, 0);
    expect(await run('--map', '0=3,1=0', url())).toMatchObject({
      status: 1,
      stderr: 'coterie: not imported: 1 lists and streams for keyspace 0, which is not strong, such as "list"\n',
    });
    expect(await strings.mget('a', 'b')).toEqual(['1', '2']);
    expect(await target.dbsize()).toBe((await source.dbsize()) + 3);
    // Coterie as the source.
    await strings.set('c', 3);
    const { stdout } = await run(`redis://127.0.0.1:${cluster.port}`);
    expect(stdout).toContain('keyspace 3 (strong): 3 keys\n');
    expect(await target.get('c')).toBe('3');
  });
});
