// @module-tag slow
// @module-tag heavy
import { createHash, randomBytes } from 'node:crypto';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { type Request, sendRequests, throwOnError } from '../../src/tools/redis-client/resp-client.ts';
import { listShards } from '../../src/tools/redis-client/shard-list.ts';
import { run, ServerProcess, serverSite } from '../cli/server-process.ts';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { startRedis } from '../migration/redis-server.ts';
import { clientOf } from '../support/clients.ts';
import { freePort } from '../support/free-ports.ts';
import { isLong } from '../support/long.ts';
import { DEADLINE_MS, until } from '../support/until.ts';

const IN_MEMORY = ['--save', ''];

async function send(port: number, ...requests: readonly Request[]) {
  return throwOnError(await sendRequests({ host: '127.0.0.1', port }, requests, DEADLINE_MS));
}

/** Large collections of every type, and a stream of several megabytes with a pending entry that is deleted. */
const FILL = `
for i = 1, 3000 do
  local text = string.rep(redis.sha1hex(i), i % 100 == 0 and 50 or 1)
  redis.call('RPUSH', 'list', i % 2 == 0 and i or text)
  redis.call('SADD', 'set', text)
  redis.call('ZADD', 'zset', i % 7 / 4, text)
  redis.call('HSET', 'hash', text, i)
  redis.call('HSET', 'expiring', text, text)
  if i % 3 == 0 then redis.call('HPEXPIREAT', 'expiring', 4e12 + i, 'FIELDS', 1, text) end
  redis.call('XADD', 'stream', i .. '-1', i % 5 == 0 and 'other' or 'field', ARGV[1]:sub(i, i + 999))
end
redis.call('PEXPIREAT', 'list', 4e12)
redis.call('XGROUP', 'CREATE', 'stream', 'readers', '2900')
redis.call('XREADGROUP', 'GROUP', 'readers', 'ann', 'COUNT', 20, 'STREAMS', 'stream', '>')
redis.call('XDEL', 'stream', '2905-1')
redis.call('XADD', 'small', '1-1', 'a', 'b')
for _, key in ipairs({ 'stream', 'small' }) do redis.call('XGROUP', 'CREATE', key, 'ahead', '$', 'ENTRIESREAD', 1e6) end
`;

async function contentsOf(client: Redis): Promise<unknown> {
  const fields = (await client.hkeys('expiring')).sort();
  return {
    list: [await client.lrange('list', 0, -1), await client.pexpiretime('list')],
    set: (await client.smembers('set')).sort(),
    zset: await client.call('ZRANGE', 'zset', 0, -1, 'WITHSCORES'),
    hashes: [await client.hgetall('hash'), await client.hgetall('expiring')],
    expiries: await client.call('HPEXPIRETIME', 'expiring', 'FIELDS', fields.length, ...fields),
    stream: [await client.xrangeBuffer('stream', '-', '+').then(digestOf), await client.xpending('stream', 'readers')],
  };
}

function digestOf(reply: unknown): string {
  const hash = createHash('sha1');
  for (const part of [reply].flat(4)) hash.update(part as Buffer | string);
  return hash.digest('hex');
}

describe('A saved file', () => {
  it.each(['Coterie', ...(hasRedis8() ? ['Redis 8.8'] : [])])('gives %s every large collection', async reader => {
    const { dir, port, start } = await serverSite(...IN_MEMORY);
    await start().ready();
    await send(port, ['EVAL', FILL, '0', randomBytes(4000)], ['SAVE']);
    const otherPort = reader === 'Coterie' ? await freePort() : (await startRedis(['--dir', dir], REDIS_8)).port;
    if (reader === 'Coterie') await new ServerProcess(dir, otherPort, ...IN_MEMORY).ready();
    expect(await contentsOf(clientOf(otherPort))).toEqual(await contentsOf(clientOf(port)));
    // Redis 8.8.0 would report a negative lag, and later releases reject the file.
    for (const [key, entriesAdded] of Object.entries({ stream: 3000, small: 1 })) {
      const [groups] = (await run(otherPort, `XINFO GROUPS ${key}`)) as unknown[][][];
      const ahead = groups![0]!;
      expect(ahead[ahead.indexOf('entries-read') + 1]).toBe(entriesAdded);
    }
  });

  const MIB = isLong ? 512 : 17;
  const CASES: readonly (readonly [type: string, write: (big: Buffer) => Request[], read: Request])[] = [
    ['string', big => [['SET', 'k0', big]], ['GET', 'k0']],
    ['list', big => [['RPUSH', 'k1', 'a', big, 'b']], ['LINDEX', 'k1', '1']],
    ['set', big => [['SADD', 'k2', big]], ['SRANDMEMBER', 'k2']],
    ['sorted set', big => [['ZADD', 'k3', '1', big]], ['ZRANDMEMBER', 'k3']],
    ['hash value', big => [['HSET', 'k4', 'f', big]], ['HGET', 'k4', 'f']],
    [
      'expiring field',
      big => [
        ['HSET', 'k5', big, 'v'],
        ['HEXPIRE', 'k5', '9999', 'FIELDS', '1', big],
      ],
      ['HRANDFIELD', 'k5'],
    ],
    ['stream', big => [['XADD', 'k6', '1-1', 'f', big]], ['XRANGE', 'k6', '-', '+']],
  ];

  const RUNS: readonly (readonly [string, typeof CASES])[] = isLong
    ? CASES.map(each => [each[0], [each]])
    : [['every type', CASES]];

  it.each(RUNS)(`is loaded with an element of ${MIB} MiB: %s`, async (_, cases) => {
    const { port, start } = await serverSite();
    const big = Buffer.alloc(MIB << 20, randomBytes(1001));
    const first = await start(...IN_MEMORY).ready();
    for (const [, write] of cases) for (const request of write(big)) await send(port, request);
    await send(port, ['SAVE']);
    await first.kill();
    // The limits of clients do not apply to the load.
    await start(...IN_MEMORY, '--output-buffer-limit', '16mb', '--proto-max-bulk-len', '1mb').ready();
    await send(port, ['CONFIG', 'SET', 'proto-max-bulk-len', '512mb']);
    const client = clientOf(port);
    for (const [type, , [name, ...args]] of cases) {
      const reply = [await client.callBuffer(name as string, ...(args as string[]))].flat(4).at(-1) as Buffer;
      expect(reply.equals(big), type).toBe(true);
    }
    expect(await client.dbsize()).toBe(cases.length);
  });

  it('takes no memory in proportion to a list', async () => {
    const { port, start } = await serverSite();
    const { child } = await start(...IN_MEMORY).ready();
    const items = Array.from({ length: 1024 }, () => randomBytes(4096));
    for (let mib = 0; mib < 128; mib += 4) await send(port, ['RPUSH', 'list', ...items]);
    const peakMib = () => Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))![1]) / 1024;
    // Resets the peak to the present size.
    writeFileSync(`/proc/${child.pid}/clear_refs`, '5');
    const before = peakMib();
    await send(port, ['SAVE']);
    expect(peakMib() - before).toBeLessThan(100);
  });

  it('replaces what a failed load has left in the shards', async () => {
    const { port, dump, start } = await serverSite();
    const first = await start(...IN_MEMORY).ready();
    await run(port, 'SET kept 1', 'SAVE');
    const good = readFileSync(dump);
    // The keys of a database are sent before the next one is selected.
    await run(port, 'SELECT 3', 'MSET a 1 b 2 c 3', 'SELECT 4', 'SET d 4', 'SAVE');
    await first.kill();
    writeFileSync(dump, readFileSync(dump).subarray(0, -1));
    expect((await start('--shards', '2').ended).status).toBe(1);
    writeFileSync(dump, good);
    await start('--shards', '2').ready();
    expect(await run(port, 'KEYS *', 'SELECT 3', 'DBSIZE')).toEqual([['kept'], 'OK', 0]);
  });

  it('of a resharded cluster is restored into as many shards, which exist before the first key', async () => {
    const { dir, port, start } = await serverSite();
    const shards = async () => (await listShards({ host: '127.0.0.1', port }, 0)).shards.map(({ slots }) => slots);
    const first = await start().ready();
    const sets = Array.from({ length: 300 }, (_, i) => `SET k${i} ${i}`);
    await run(port, ...sets, `RPUSH list ${'item '.repeat(5000)}last`, 'COTERIE RESHARD 0 2');
    await send(port, ['FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('one', function() return 1 end)"]);
    await until('it has two shards', async () => String(await shards()) === '8192,8192');
    await run(port, 'SAVE', 'FLUSHALL');
    await first.kill();
    copyFileSync(join(dir, 'dump.rdb'), join(dir, 'backup'));
    copyFileSync(join(dir, 'backup'), join(dir, 'dump.rdb'));
    const restored = await start(...(await start().expectRefusal('--restore'))).ready();
    expect(restored.stdout).toMatch(/resharding a strong keyspace[\s\S]*loaded the files/);
    expect(await shards()).toEqual([8192, 8192]);
    expect(await run(port, 'DBSIZE', 'LLEN list', 'FCALL one 1 k1', 'FCALL one 1 k2')).toEqual([301, 5001, 1, 1]);
  });
});
