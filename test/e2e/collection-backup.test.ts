// @module-tag slow

import type { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { flipIn } from '../tools/backup/backups.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

const HOUR_MS = 3_600_000;
const MANY = 5_000;
const SMALL_COUNT = 7;

/** How a type is written and read. A set and a hash have no order, so their elements are sorted. */
interface Type {
  readonly name: string;
  readonly add: string;
  /** The arguments that add the element with this number. */
  words(i: number): readonly Buffer[];
  read(client: Redis, key: string): Promise<readonly Buffer[]>;
}

const sorted = (elements: readonly Buffer[]): readonly Buffer[] => elements.toSorted(Buffer.compare);

function pairsIn(reply: unknown): readonly Buffer[] {
  const flat = reply as readonly Buffer[];
  return flat.flatMap((first, i) => (i % 2 === 0 ? [Buffer.concat([first, flat[i + 1]!])] : []));
}

/** Binary, and every thousandth 100 KB long. */
const bytesOf = (i: number) =>
  Buffer.concat([Buffer.of(0, 0xff, 13, 10), Buffer.from(String(i)), Buffer.alloc(i % 1_000 === 999 ? 100_000 : 0, i)]);

const TYPES: readonly Type[] = [
  {
    name: 'list',
    add: 'RPUSH',
    words: i => [bytesOf(i % 1_500)],
    read: (client, key) => client.lrangeBuffer(key, 0, -1),
  },
  {
    name: 'set',
    add: 'SADD',
    words: i => [bytesOf(i)],
    read: async (client, key) => sorted(await client.smembersBuffer(key)),
  },
  {
    name: 'hash',
    add: 'HSET',
    words: i => [bytesOf(i), bytesOf(MANY - i)],
    read: async (client, key) => sorted(pairsIn(await client.callBuffer('HGETALL', key))),
  },
  {
    name: 'zset',
    add: 'ZADD',
    words: i => [Buffer.from(String((i % 7) / 3)), bytesOf(i)],
    read: async (client, key) => pairsIn(await client.callBuffer('ZRANGE', key, 0, -1, 'WITHSCORES')),
  },
];

async function write(client: Redis, type: Type, key: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 1_000) {
    const numbers = Array.from({ length: Math.min(1_000, count - from) }, (_, i) => from + i);
    await client.call(type.add, key, ...numbers.flatMap(i => type.words(i)));
  }
}

it('collections of every size come back from a backup whole, in order and with their expiries; damaged ones do not', async () => {
  const source = await startCluster(1, ON_DISK);
  const client = source.client(0, 3);
  const expiresAtMs = Date.now() + HOUR_MS;
  for (const type of TYPES) {
    for (const [size, count] of Object.entries({ small: SMALL_COUNT, large: MANY })) {
      await write(client, type, `${type.name} ${size}`, count);
      await write(client, type, `${type.name} ${size} expiring`, count);
      await client.pexpireat(`${type.name} ${size} expiring`, expiresAtMs);
    }
  }
  await client.rpush('damaged', ...Array.from({ length: 3_000 }, (_, i) => `here are many elements ${i}`));
  await client.set('string', 'as ever');
  const path = (await client.call('COTERIE', 'BACKUP', 'collections')) as string;
  // The first one is in the log.
  flipIn(path, 'here are many elements 2500', 'last');

  const target = await startCluster(1);
  const restored = target.client(0, 3);
  // What is overwritten may be of another type, and expire.
  await restored.set('list small', 'x', 'PX', HOUR_MS);
  await restored.rpush('hash large', 'x');
  await restored.pexpire('hash large', HOUR_MS);
  await restored.rpush('damaged', 'still here');
  const { status, stdout, stderr } = await target.cli('restore', '--from', path);
  const keys = 4 * TYPES.length + 1;
  expect({ status, stdout }).toEqual({
    status: 1,
    stdout: `keyspace 3 (strong): ${keys} keys\nleft out: 0 deleted, 0 expired\n`,
  });
  expect(stderr).toBe('coterie: not restored because they are damaged: 1 entries\n');
  expect(await restored.dbsize()).toBe(keys + 1);
  expect(await restored.lrange('damaged', 0, -1)).toEqual(['still here']);
  for (const type of TYPES) {
    for (const key of ['small', 'large', 'small expiring', 'large expiring'].map(size => `${type.name} ${size}`)) {
      expect(await restored.type(key)).toBe(type.name);
      const [before, after] = await Promise.all([client, restored].map(each => type.read(each, key)));
      expect(after!.length, key).toBe(key.includes('small') ? SMALL_COUNT : MANY);
      expect(Buffer.concat(after!).equals(Buffer.concat(before!)), key).toBe(true);
      expect(await restored.pexpiretime(key), key).toBe(key.endsWith('expiring') ? expiresAtMs : -1);
    }
  }
});

/** The reply to `XINFO STREAM FULL`, without the times at which consumers were seen and active. */
async function contentOf(client: Redis, key: string): Promise<string> {
  const info = JSON.stringify(await client.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', '0'));
  return info.replaceAll(/"(?:seen|active)-time",-?\d+/g, '');
}

it('streams come back with their consumer groups and pending entries', async () => {
  const source = await startCluster(1, ON_DISK);
  const client = source.client(0, 3);
  const add = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i .. '-1', 'number', i, 'text', 'x') end";
  for (const [key, count] of [
    ['small', 10],
    ['large', 5_000],
  ] as const) {
    await client.eval(add, 1, key, count);
    for (const group of ['first', 'second']) await client.xgroup('CREATE', key, group, '0');
    for (const consumer of ['a', 'b'])
      await client.xreadgroup('GROUP', 'first', consumer, 'COUNT', Math.floor(count / 3), 'STREAMS', key, '>');
    await client.xack(key, 'first', '2-1');
    // 1-1 and 4-1 stay pending.
    await client.xdel(key, '1-1', '4-1', `${count}-1`);
  }
  await client.eval(add, 1, 'trimmed', 3);
  await client.xgroup('CREATE', 'trimmed', 'group', '0');
  await client.xreadgroup('GROUP', 'group', 'a', 'STREAMS', 'trimmed', '>');
  await client.xtrim('trimmed', 'MAXLEN', 0);
  await client.xgroup('CREATE', 'empty', 'group', '0', 'MKSTREAM');
  // Its last entry is deleted.
  await client.eval(add, 1, 'shortened', 3);
  await client.xdel('shortened', '3-1');
  const path = (await client.call('COTERIE', 'BACKUP', 'streams')) as string;

  const target = await startCluster(1);
  await target.restore(path);
  const restored = target.client(0, 3);
  for (const key of ['small', 'large', 'trimmed', 'empty', 'shortened'])
    expect((await contentOf(restored, key)) === (await contentOf(client, key)), key).toBe(true);
});
