import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { COMMON, type Command, ONLY_IN_LOG, PAYLOADS, SCRIPT, STRONG } from './keys-of-0.3.0.ts';
import { startCluster, type TestCluster } from './test-cluster.ts';

/** Some look like hashes and lists of later versions. */
const STRINGS: Readonly<Record<string, string>> = {
  plain: 'a string and more',
  number: '42',
  expires: 'later',
  empty: '',
  'b\0\xff\r\n': '\0\xfe\x02\x01',
  'like-a-tree': '\x02\x01\0\0\0',
  'like-a-small-list': '\0\x01\0\x01a',
  large: `${'\0'.repeat(5_000)}end`,
  'by-script': 'yes',
};
const EXPIRES_AT_MS = 4_102_444_800_000;

/** Unpacks the data directory and a backup of one node, as that version (commit 466073c, e1e7a1d or 6f37195) has left them. */
function unpack(version: '0.1.0' | '0.2.0' | '0.3.0'): { data: string; backup: string } {
  const directory = temporaryDir();
  execFileSync('tar', ['-xzf', join(import.meta.dirname, `version-${version}.tar.gz`), '-C', directory]);
  return { data: join(directory, 'data'), backup: join(directory, 'backup') };
}

async function expectStrings(client: Redis): Promise<void> {
  const keys = await client.keysBuffer('*');
  expect(keys.map(key => key.toString('latin1')).sort()).toEqual(Object.keys(STRINGS).sort());
  for (const [name, value] of Object.entries(STRINGS)) {
    const key = Buffer.from(name, 'latin1');
    expect(await client.type(key), name).toBe('string');
    expect((await client.getBuffer(key))!.toString('latin1'), name).toBe(value);
    expect(await client.pexpiretime(key), name).toBe(name === 'expires' ? EXPIRES_AT_MS : -1);
  }
}

it('a node opens the data directory of 0.1.0, and gains the keyspaces that were added later', SLOW, async () => {
  const cluster = await startCluster(1, ['--data-dir', unpack('0.1.0').data]);
  for (const db of [0, 1]) await expectStrings(cluster.client(0, db));
  expect(await cluster.client(0).call('COTERIE', 'GROUPS', 'BOOTSTRAP', '3')).toBe('OK');
  for (const db of [0, 1, 2, 3]) expect(await cluster.client(0, db).hset('hash', 'field', 'value')).toBe(1);
});

it('a node opens the data directory of 0.2.0, and adds collections to it', SLOW, async () => {
  const cluster = await startCluster(1, ['--data-dir', unpack('0.2.0').data]);
  await expectStrings(cluster.client(0, 3));
  expect(await cluster.client(0, 1).get('quorum')).toBe('yes');
  expect(await cluster.client(0).get('eventual')).toBe('yes');
  await cluster.client(0, 3).rpush('list', 'a', 'b');
  await cluster.restart('SIGKILL');
  expect(await cluster.client(0, 3).lrange('list', 0, -1)).toEqual(['a', 'b']);
  await cluster.client(0, 3).del('list');
  await expectStrings(cluster.client(0, 3));
});

it.each([
  ['0.1.0', 1, 'quorum'],
  ['0.2.0', 3, 'strong'],
] as const)('a backup of %s is restored', SLOW, async (version, db, name) => {
  const cluster = await startCluster(1);
  const stdout = await cluster.restore(unpack(version).backup);
  expect(stdout).toContain(`keyspace ${db} (${name}): ${Object.keys(STRINGS).length} keys\n`);
  await expectStrings(cluster.client(0, db));
});

describe('of version 0.3.0', () => {
  const DATABASES = [0, 1, 2, 3];
  const READERS: Readonly<Record<string, (client: Redis, key: string) => Promise<unknown>>> = {
    string: (client, key) => client.getBuffer(key),
    hash: (client, key) => client.hgetall(key),
    list: (client, key) => client.lrange(key, 0, -1),
    set: async (client, key) => (await client.smembers(key)).sort(),
    zset: (client, key) => client.call('ZRANGE', key, 0, -1, 'WITHSCORES'),
    stream: async (client, key) => [await client.xrange(key, '-', '+'), await client.call('XINFO', 'GROUPS', key)],
  };
  const entry = (id: number) => [`${id}-0`, ['payload', PAYLOADS[id - 1]]];

  /** All keys but the damaged stream. */
  async function contentOf(client: Redis): Promise<Record<string, unknown>> {
    const keys = (await client.keys('*')).filter(key => key !== 'damaged');
    const read = async (key: string) => {
      const [type, expiry] = await Promise.all([client.type(key), client.pexpiretime(key)]);
      return [key, { type, expiry, value: await READERS[type]!(client, key) }];
    };
    return Object.fromEntries(await Promise.all(keys.map(read)));
  }

  /** Compares all databases with those of a new node that gets the same commands. */
  async function expectKeys(actual: TestCluster): Promise<void> {
    const twin = await startCluster(1);
    for (const db of DATABASES) {
      const [client, expected] = [actual.client(0, db), twin.client(0, db)];
      for (const each of [client, expected])
        await until(`database ${db} serves`, async () => (await each.exists('none')) === 0);
      const commands: readonly Command[] = db === 3 ? [...COMMON, ...STRONG, ...ONLY_IN_LOG] : COMMON;
      await Promise.all(commands.map(([name, ...args]) => expected.call(name, args)));
      expect(await contentOf(client), `database ${db}`).toEqual(await contentOf(expected));
    }
    const consumers = [
      ['ann', '2'],
      ['bob', '1'],
    ];
    expect(await actual.client(0, 3).xpending('stream', 'workers')).toEqual([3, '2-0', '4-0', consumers]);
    expect(await actual.client(0, 3).call('FUNCTION', 'LIST', 'WITHCODE')).toEqual(
      await twin.client(0, 3).call('FUNCTION', 'LIST', 'WITHCODE'),
    );
  }

  it(
    'a data directory opens whole after a crash, and damaged stream entries have an error for their fields',
    SLOW,
    async () => {
      const cluster = await startCluster(1, ['--data-dir', unpack('0.3.0').data]);
      await expectKeys(cluster);
      const client = cluster.client(0, 3);
      expect(await client.script('EXISTS', createHash('sha1').update(SCRIPT).digest('hex'))).toEqual([1]);
      const damaged = (id: number) => [
        `${id}-0`,
        expect.objectContaining({ message: expect.stringContaining('is damaged') }),
      ];
      expect(await client.xrange('damaged', '-', '+')).toEqual([
        entry(1),
        damaged(2),
        damaged(3),
        damaged(4),
        entry(5),
      ]);
      expect(await client.xdel('damaged', '2-0', '3-0', '4-0')).toBe(3);
      expect(cluster.nodes[0]!.output).not.toMatch(/"level":"(?:warn|error|fatal)"/);

      // The log now has entries of both versions.
      await cluster.restart('SIGKILL');
      await expectKeys(cluster);
      expect(await cluster.client(0, 3).xrange('damaged', '-', '+')).toEqual([entry(1), entry(5)]);
      const ann = cluster.client(0);
      expect([await ann.auth('ann', 'secret'), await ann.get('string')]).toEqual(['OK', 'value']);
      await expect(ann.get('counter')).rejects.toThrow('NOPERM');
    },
  );

  it('a backup is restored except for its damaged stream entries, which are reported', SLOW, async () => {
    const cluster = await startCluster(1);
    const { status, stderr } = await cluster.cli('restore', '--from', unpack('0.3.0').backup);
    expect({ status, stderr }).toEqual({
      status: 1,
      stderr: 'coterie: not restored: 3 damaged stream entries, such as "damaged 2-0"\n',
    });
    await expectKeys(cluster);
    const client = cluster.client(0, 3);
    expect(await client.xrange('damaged', '-', '+')).toEqual([entry(1), entry(5)]);
    expect(await client.xpending('damaged', 'workers')).toEqual([2, '1-0', '2-0', [['ann', '2']]]);
    expect(await client.xreadgroup('GROUP', 'workers', 'bob', 'STREAMS', 'damaged', '>')).toEqual([
      ['damaged', [entry(5)]],
    ]);
  });
});
