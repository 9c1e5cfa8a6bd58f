// @module-tag slow
// @module-tag heavy

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { configuredServer } from '../cli/configured-servers.ts';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { hasRedis72, REDIS_SERVER } from '../commands/redis-process.ts';
import { hasValkey, VALKEY } from '../commands/valkey.ts';
import { startRedis } from '../migration/redis-server.ts';
import { clientOf } from '../support/clients.ts';
import { PRESET, sharedCluster } from './test-cluster.ts';

const around = (value: number): number[] => [value - 1, value, value + 1];

/** Where a listpack's header or backlen, an RDB length, or a node of a list or a stream changes its size. */
const LENGTHS = [1, 64, 126, 4096, 8177, 16_378, 16_384, 2_097_146].flatMap(around);
const DISPUTED = [16_378, 2_097_146];

/** Where an integer changes its width in a listpack, an intset or an RDB string. */
const INTEGERS = [7n, 12n, 15n, 23n, 31n, 63n].map(bits =>
  [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n].map(String),
);

/** The elements of one key of each type, by the suffix of its name. */
const ELEMENTS = new Map<string, readonly string[]>([
  ...LENGTHS.map(length => [`${length}`, ['a', 'x'.repeat(length), 'b']] as const),
  ...INTEGERS.flat().map(integer => [`integer${integer}`, ['0', integer]] as const),
  ...[64, 128]
    .flatMap(around)
    .map(count => [`count${count}`, Array.from({ length: count }, (_, i) => `${i}`)] as const),
]);

/** How to write and read each type. */
const TYPES: Record<string, readonly [(elements: readonly string[]) => string[], ...string[]]> = {
  string: [elements => ['SET', elements[1]!], 'GET'],
  list: [elements => ['RPUSH', ...elements], 'LRANGE', '0', '-1'],
  set: [elements => ['SADD', ...elements], 'SMEMBERS'],
  hash: [elements => ['HSET', ...elements.flatMap((each, i) => [`f${i}`, each])], 'HGETALL'],
  zset: [elements => ['ZADD', ...elements.flatMap((each, i) => [`${i}`, each])], 'ZRANGE', '0', '-1', 'WITHSCORES'],
  stream: [elements => ['XADD', '1-1', ...elements.flatMap((each, i) => [`f${i}`, each])], 'XRANGE', '-', '+'],
};

const KEYS = Object.keys(TYPES).flatMap(type => [...ELEMENTS.keys()].map(suffix => `${type}:${suffix}`));
const DISPUTED_STREAMS = DISPUTED.map(length => `stream:${length}`);

async function fill(client: Redis): Promise<void> {
  for (const key of KEYS) {
    const [type, suffix] = key.split(':');
    const [name, ...args] = TYPES[type!]![0](ELEMENTS.get(suffix!)!);
    await client.call(name!, key, ...args);
  }
}

/** A digest of each key's value. */
function digests(client: Redis, keys: readonly string[]): Promise<string[]> {
  return Promise.all(
    keys.map(async key => {
      const type = key.split(':')[0]!;
      const [, name, ...args] = TYPES[type]!;
      const items = [await client.call(name!, key, ...args)].flat(3).map(String);
      if (type === 'set' || type === 'hash') items.sort();
      return `${key} ${createHash('sha1').update(items.join()).digest('hex')}`;
    }),
  );
}

async function copy(from: Redis, to: Redis, keys: readonly string[]): Promise<void> {
  await Promise.all(keys.map(async key => to.restore(key, 0, await from.dumpBuffer(key), 'REPLACE')));
}

/** So that the server keeps long elements of all types in listpacks. */
const PACKING = ['hash', 'set', 'zset'].flatMap(type => [`--${type}-max-listpack-value`, '4000000']);

const cluster = sharedCluster(1, PRESET);
let client: Redis;

beforeAll(() => {
  client = cluster.client(0);
});
beforeEach(() => client.flushall());

async function start(program: string, ...options: readonly string[]): Promise<Redis> {
  return (await startRedis(['--dir', cluster.directory, ...options], program)).client;
}

for (const { name, program, isPresent, isPadded } of [
  { name: 'Redis 7.2', program: REDIS_SERVER, isPresent: hasRedis72(), isPadded: true },
  { name: 'Redis 8.8', program: REDIS_8, isPresent: hasRedis8(), isPadded: false },
  { name: 'Valkey 9.1', program: VALKEY, isPresent: hasValkey(), isPadded: false },
])
  describe.runIf(isPresent)(`Values at the boundaries of the encodings of ${name}`, () => {
    it('are read from its payloads, and from its file by an import and a first load', async () => {
      const loader = await configuredServer('save ""');
      const redis = await start(program, ...PACKING, '--dir', loader.dir);
      await fill(redis);
      await redis.save();
      loader.start();
      const expected = await digests(redis, KEYS);
      await copy(redis, client, KEYS);
      expect(await digests(client, KEYS)).toEqual(expected);
      await client.flushall();
      expect(await cluster.cli('import', join(loader.dir, 'dump.rdb'))).toMatchObject({ status: 0 });
      expect(await digests(client, KEYS)).toEqual(expected);
      await loader.ready();
      expect(await digests(clientOf(loader.port), KEYS)).toEqual(expected);
    });

    it('are written so that it reads them, except the streams that a warning names', async () => {
      await fill(client);
      const { stderr } = await cluster.cli('export', join(cluster.directory, 'exported.rdb'));
      expect(stderr.match(/(?<=would abort when they read the key ")[^"]+/g)?.sort()).toEqual(DISPUTED_STREAMS);
      const readable = KEYS.filter(key => isPadded || !DISPUTED_STREAMS.includes(key));
      const expected = await digests(client, readable);
      const redis = await start(program, '--dbfilename', 'exported.rdb');
      expect(await digests(redis, readable)).toEqual(expected);
      await redis.flushall();
      await copy(client, redis, readable);
      expect(await digests(redis, readable)).toEqual(expected);
      for (const key of DISPUTED.map(length => `list:${length}`)) {
        await redis.multi().lpop(key).rpop(key).rpush(key, 'c').lset(key, 0, 'd').exec();
        expect(await redis.lrange(key, 0, -1)).toEqual(['d', 'c']);
      }
    });
  });

it.runIf(hasRedis8())('a stream that needs Redis 8.8 anyway is written in its form, without a warning', async () => {
  await client.call('XADD', 'stream:idmp', 'IDMP', 'producer', '1', '*', 'f', 'x'.repeat(DISPUTED[0]!));
  const expected = await digests(client, ['stream:idmp']);
  expect(await cluster.cli('export', join(cluster.directory, 'idmp.rdb'))).toMatchObject({ status: 0, stderr: '' });
  const redis = await start(REDIS_8, '--dbfilename', 'idmp.rdb');
  expect(await digests(redis, ['stream:idmp'])).toEqual(expected);
  await copy(client, redis, ['stream:idmp']);
  expect(await digests(redis, ['stream:idmp'])).toEqual(expected);
});
