import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Comparison } from '../../compatibility/comparison.ts';
import { elements, textOf } from '../../compatibility/replies.ts';
import { OLD_PAYLOADS } from '../../protocol/rdb/old-encodings.ts';
import { hasRedis72, RedisProcess } from '../redis-process.ts';

type Commands = readonly (readonly string[])[];

const range = (count: number, textAt: (index: number) => string): string[] =>
  Array.from({ length: count }, (_, index) => textAt(index));

const LONG = 'text that repeats itself, '.repeat(20);

const ENTRIES = range(350, i => `1700000000${100 + i}-${i % 3}`).map((id, i) =>
  i % 7 === 0 ? ['XADD', 'k', id, 'other', LONG.slice(0, i)] : ['XADD', 'k', id, 'name', `n${i}`, 'visits', `${i * i}`],
);

/** Values that contain times, or whose element order is specific to Redis. */
const UNORDERED: Readonly<Record<string, readonly [make: Commands, look: readonly string[]]>> = {
  'a set of texts': [[['SADD', 'k', '1', 'a', '', LONG, ...range(600, i => `${i}`)]], ['SMEMBERS', 'k']],
  'a stream with pending entries': [
    [
      ...ENTRIES,
      ['XDEL', 'k', '1700000000103-0', '1700000000104-1'],
      ['XGROUP', 'CREATE', 'k', 'readers', '0'],
      ['XREADGROUP', 'GROUP', 'readers', 'ann', 'COUNT', '5', 'STREAMS', 'k', '>'],
      ['XREADGROUP', 'GROUP', 'readers', 'bob', 'COUNT', '2', 'STREAMS', 'k', '>'],
      ['XCLAIM', 'k', 'readers', 'ann', '0', '1700000000107-1', 'RETRYCOUNT', '300'],
      ['XGROUP', 'CREATECONSUMER', 'k', 'readers', 'idle'],
    ],
    ['XINFO', 'STREAM', 'k', 'FULL', 'COUNT', '0'],
  ],
  'a large hash': [[['HSET', 'k', ...range(2_000, i => `${i}`)]], ['HGETALL', 'k']],
};

/** How to create the value of `k`, and how to read all of it. */
const VALUES: Readonly<Record<string, readonly [make: Commands, look: readonly string[]]>> = {
  'a short string': [[['SET', 'k', 'value']], ['GET', 'k']],
  'an empty string': [[['SET', 'k', '']], ['GET', 'k']],
  'integers of 8 bits': [[['SET', 'k', '-128']], ['GET', 'k']],
  'integers of 16 bits': [[['SET', 'k', '32767']], ['GET', 'k']],
  'integers of 32 bits': [[['SET', 'k', '-2147483648']], ['GET', 'k']],
  'longer integers': [[['SET', 'k', '2147483648']], ['GET', 'k']],
  'text that looks like an integer': [[['SET', 'k', '007']], ['GET', 'k']],
  'a string that can be compressed': [[['SET', 'k', LONG]], ['GET', 'k']],
  'a string that cannot': [[['SET', 'k', range(80, i => String.fromCharCode((i * 97) % 251)).join('')]], ['GET', 'k']],
  'bytes that are no text': [[['SET', 'k', '\0\xff\r\n\x80']], ['GET', 'k']],
  'a list of everything': [
    [['RPUSH', 'k', 'a', '', '1', '-1', '4095', '-4096', '4096', '32767', '-32769', '8388607', '8388608', LONG]],
    ['LRANGE', 'k', '0', '-1'],
  ],
  'a list of large integers': [
    [['RPUSH', 'k', '2147483647', '2147483648', '-9223372036854775808', '9223372036854775807', '9223372036854775808']],
    ['LRANGE', 'k', '0', '-1'],
  ],
  'a list of several nodes': [[['RPUSH', 'k', ...range(3_000, i => `item ${i}`)]], ['LRANGE', 'k', '0', '-1']],
  'a list with items longer than a node': [
    [['RPUSH', 'k', 'a', 'x'.repeat(5_000), 'b', LONG.repeat(40), 'c', 'y'.repeat(70_000)]],
    ['LRANGE', 'k', '0', '-1'],
  ],
  'a set of small integers': [[['SADD', 'k', '3', '-1', '2']], ['SMEMBERS', 'k']],
  'a set of larger integers': [[['SADD', 'k', '3', '-70000']], ['SMEMBERS', 'k']],
  'a set of the largest integers': [[['SADD', 'k', '3', '-9223372036854775808']], ['SMEMBERS', 'k']],
  'a set of one text': [[['SADD', 'k', 'member']], ['SMEMBERS', 'k']],
  'a small hash': [[['HSET', 'k', 'name', 'Ann', 'visits', '5', '7', 'x'.repeat(60)]], ['HGETALL', 'k']],
  'a hash with a long value': [[['HSET', 'k', 'name', LONG]], ['HGETALL', 'k']],
  'a small sorted set': [
    [['ZADD', 'k', '1', 'a', '2.5', 'b', '-inf', 'c', '1e100', 'd', '-0', 'e', '0.125', 'f', '4e18', 'g']],
    ['ZRANGE', 'k', '0', '-1', 'WITHSCORES'],
  ],
  'a stream': [
    [...ENTRIES, ['XADD', 'k', '1700000000999-18446744073709551615', 'a', '1']],
    ['XRANGE', 'k', '-', '+'],
  ],
  'a stream of long entries': [
    range(20, i => `${i + 1}-0`).map(id => ['XADD', 'k', id, 'text', LONG]),
    ['XRANGE', 'k', '-', '+'],
  ],
  'an empty stream with groups': [
    [
      ['XADD', 'k', '5-1', 'a', '1'],
      ['XDEL', 'k', '5-1'],
      ['XSETID', 'k', '7-0', 'ENTRIESADDED', '9', 'MAXDELETEDID', '5-1'],
      ['XGROUP', 'CREATE', 'k', 'new', '$', 'ENTRIESREAD', '9'],
      ['XGROUP', 'CREATE', 'k', 'all', '0'],
    ],
    ['XINFO', 'STREAM', 'k', 'FULL'],
  ],
  'a large sorted set': [
    [['ZADD', 'k', ...range(400, i => `member ${i}`).flatMap((member, i) => [`${(i * 7) % 100}.5`, member])]],
    ['ZRANGE', 'k', '0', '-1', 'WITHSCORES'],
  ],
};

/** The elements without their order, and without how many nodes a stream has. */
function comparable(reply: string): readonly string[] {
  return elements(reply.replaceAll(/radix-tree-(?:keys|nodes)\r\n:\d+/g, '')).toSorted();
}

describe.runIf(hasRedis72())('DUMP and RESTORE', () => {
  let redis: RedisProcess;
  let comparison: Comparison;

  beforeAll(async () => {
    // Small sets of strings then have the encoding of Redis 7.0.
    redis = await RedisProcess.start('--set-max-listpack-entries', '0');
    comparison = await Comparison.with(redis);
  });
  afterAll(() => redis.stop());

  it.each(Object.entries(VALUES))(
    'have the bytes of Redis 7.2, except for type and version, for %s',
    async (_, [make, look]) => {
      const dumped = (await comparison.run([...make, ['DUMP', 'k']], 3, '2')).at(-1)!;
      const payload = textOf(dumped.redis);
      const [ours, theirs] = [textOf(dumped.coterie), payload].map(text =>
        Buffer.from(text, 'latin1').subarray(0, -10),
      );
      // Redis 7.2 has a new type byte for streams.
      if (theirs![0] === 21) theirs![0] = 19;
      expect(ours).toEqual(theirs);
      const [restored, found, encoding] = await comparison.run(
        [['RESTORE', 'k', '0', payload], look, ['OBJECT', 'ENCODING', 'k']],
        3,
        '2',
      );
      expect(restored!.coterie).toBe('+OK\r\n');
      expect(found!.coterie).toBe(found!.redis);
      expect(textOf(encoding!.coterie)).toBe(look[0] === 'LRANGE' ? 'quicklist' : textOf(encoding!.redis));
    },
  );

  it.each(Object.entries(UNORDERED))('transfer %s to and from Redis 7.2', async (_, [make, look]) => {
    const dumped = (await comparison.run([...make, ['DUMP', 'k']], 3, '2')).at(-1)!;
    for (const payload of [dumped.redis, dumped.coterie].map(textOf)) {
      const exchanges = await comparison.run([['RESTORE', 'k', '0', payload], look], 3, '2');
      expect(exchanges.map(({ redis }) => redis)[0]).toBe('+OK\r\n');
      for (const { redis, coterie } of exchanges) expect(comparable(coterie)).toEqual(comparable(redis));
    }
  });

  it('accept dumps of earlier Redis versions', async () => {
    for (const [payload, look] of OLD_PAYLOADS) {
      const [restored, found] = await comparison.run([['RESTORE', 'k', '0', payload], look], 3, '2');
      expect([restored!.redis, restored!.coterie]).toEqual(['+OK\r\n', '+OK\r\n']);
      expect(comparable(found!.coterie)).toEqual(comparable(found!.redis));
    }
  });

  it('reply like Redis 7.2 to every invalid input', async () => {
    const hash = textOf(
      (
        await comparison.run(
          [
            ['HSET', 'k', 'a', '1'],
            ['DUMP', 'k'],
          ],
          3,
          '2',
        )
      )[1]!.redis,
    );
    const text = textOf(
      (
        await comparison.run(
          [
            ['SET', 'k', 'v'],
            ['DUMP', 'k'],
          ],
          3,
          '2',
        )
      )[1]!.redis,
    );
    const commands = [
      ['DUMP', 'missing'],
      ['RESTORE', 'k', '0', text],
      ['RESTORE', 'k', '0', text],
      ['RESTORE', 'k', 'x', 'x'],
      ['RESTORE', 'k', '0', text, 'REPLACE', 'FREQ', '1', 'FREQ', '255'],
      ['RESTORE', 'k', '100000', text, 'replace'],
      ['PTTL', 'k'],
      ['RESTORE', 'k', '33177117420000', text, 'ABSTTL', 'REPLACE'],
      ['PEXPIRETIME', 'k'],
      ['RESTORE', 'k', '1', text, 'REPLACE', 'ABSTTL'],
      ['EXISTS', 'k'],
      ['RESTORE', 'k', '-1', text],
      ['RESTORE', 'k', 'x', text],
      ['RESTORE', 'k', '0', ''],
      ['RESTORE', 'k', '0', text.slice(2)],
      ['RESTORE', 'k', '0', text, 'IDLETIME', '-1'],
      ['RESTORE', 'k', '0', text, 'IDLETIME', 'x'],
      ['RESTORE', 'k', '0', text, 'FREQ', '256'],
      ['RESTORE', 'k', '0', text, 'IDLETIME', '1', 'FREQ', '1'],
      ['RESTORE', 'k', '0', text, 'IDLETIME'],
      ['RESTORE', 'k', '0', text, 'NX'],
      ['EXISTS', 'k'],
    ];
    for (const db of [0, 3])
      for (const { args, redis, coterie } of await comparison.run(commands, db, '2'))
        if (args[0] === 'PTTL') expect(Number(textOf(coterie))).toBeGreaterThan(90_000);
        else expect([args, coterie]).toEqual([args, redis]);
    const ofHash = [
      ['RESTORE', 'k', '0', hash],
      ['RESTORE', 'k', '1', hash, 'ABSTTL', 'REPLACE'],
      ['EXISTS', 'k'],
    ];
    for (const db of [0, 2, 3]) {
      const exchanges = await comparison.run(ofHash, db, '2');
      expect(exchanges.map(({ coterie }) => coterie)).toEqual(['+OK\r\n', '+OK\r\n', ':0\r\n']);
    }
  });
});
