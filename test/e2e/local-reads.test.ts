// @module-tag heavy
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Redis } from 'ioredis';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster, withConfig } from './test-cluster.ts';

/** `READONLY` gets a keyspace without leases, which would make its reads local anyway. */
const KEYSPACES = `keyspaces:
  - { db: 0, name: leased, policy: strong, reads: local }
  - { db: 1, name: confirmed, policy: strong }`;

const cluster = sharedCluster(3, [withConfig(KEYSPACES), '--cluster-enabled', 'no']);

async function localReadsOf(client: Redis): Promise<number> {
  const group = ((await client.call('COTERIE', 'GROUPS')) as unknown[][])[client.options.db!]!;
  return group[group.indexOf('local-reads') + 1] as number;
}

/** Runs `count` reads. @returns whether the node counted that many as local. */
async function areLocal(client: Redis, count: number, read: () => Promise<unknown>): Promise<boolean> {
  const [before] = await Promise.all([localReadsOf(client), read()]);
  return (await localReadsOf(client)) - before >= count;
}

describe.for([
  ['a lease', 0, 'READWRITE'],
  ['READONLY', 1, 'READONLY'],
] as const)('With %s, each of three voters', SLOW, ([, db, mode]) => {
  let writer: Redis;
  let readers: Redis[];
  let marker = 0;

  const configure = (...settings: string[]): Promise<unknown> =>
    Promise.all(readers.map(reader => reader.call('CONFIG', 'SET', ...settings)));

  const untilCurrent = (reader: Redis): Promise<void> =>
    until('the voter reads the last marker locally', () =>
      areLocal(reader, 1, async () => expect(await reader.get('marker')).toBe(`${marker}`)),
    );

  /**
   * Runs a check of `count` reads on each voter. A busy machine can lose a lease, so the check is repeated until its
   * reads are local, but it must pass every time. Only `READONLY` may first wait for the earlier writes.
   */
  async function checkLocally(count: number, check: (reader: Redis) => Promise<void>): Promise<void> {
    if (mode === 'READONLY') await mark();
    await Promise.all(
      readers.map(async reader => {
        if (mode === 'READONLY') await untilCurrent(reader);
        while (!(await areLocal(reader, count, () => check(reader)))) await untilCurrent(reader);
      }),
    );
  }

  /** The flag admits this write when memory is full. */
  const mark = (): Promise<unknown> =>
    writer.eval("#!lua flags=allow-oom\nredis.call('SET', KEYS[1], ARGV[1])", 1, 'marker', ++marker);

  beforeAll(async () => {
    writer = cluster.client(0, db);
    readers = cluster.clients(db);
    await Promise.all(readers.map(reader => reader.call(mode)));
  });
  beforeEach(async () => {
    await configure('maxmemory', '0', 'maxmemory-policy', 'noeviction');
    await writer.flushdb();
    await mark();
    await Promise.all(readers.map(untilCurrent));
  });

  it('follows the writes of a client that sends one command at a time', async () => {
    for (let i = 0; i < 30; i++) {
      await readers[i % 3]!.set('n', i);
      await checkLocally(1, async reader => expect(await reader.get('n')).toBe(`${i}`));
    }
  });

  // Above 64 KiB an entry conflicts with all reads, and above 4 MiB a reply is copied in time slices.
  it.for([70_000, 5_000_000])('returns a value of %i bytes intact, and in pipeline order', async bytes => {
    for (const pattern of ['the first value', 'its successor']) {
      const value = Buffer.alloc(bytes, pattern);
      await writer.set('large', value);
      await checkLocally(2, async reader => {
        const [read, length] = await Promise.all([reader.getBuffer('large'), reader.strlen('large')]);
        expect([read?.equals(value), length]).toEqual([true, bytes]);
      });
    }
  });

  it('releases clients that leave half-way through their replies, and serves the others', async () => {
    const value = Buffer.alloc(5_000_000, 'never read to its end');
    await writer.set('large', value);
    for (const leave of ['destroy', 'resetAndDestroy'] as const)
      await checkLocally(1, async reader => {
        const socket = connect(reader.options.port!, '127.0.0.1');
        socket.write(`CLIENT SETNAME leaver\r\nSELECT ${db}\r\n${mode}\r\n${'GET large\r\n'.repeat(3)}GET lar`);
        while (socket.bytesRead < 100_000) await once(socket, 'data');
        socket[leave]();
        await until('the client is gone', async () => !String(await reader.client('LIST')).includes('name=leaver'));
      });
    await checkLocally(1, async reader => expect((await reader.getBuffer('large'))?.equals(value)).toBe(true));
  });

  it('reads while memory is full, and sees evictions', async () => {
    const keys = Array.from({ length: 40 }, (_, i) => `k${i}`);
    const value = 'v'.repeat(50_000);
    await Promise.all(keys.map(key => writer.set(key, value, 'EX', 9_000)));
    await writer.set('kept', Buffer.alloc(1 << 20));
    await configure('maxmemory', '1mb');
    // The replicas learn the limit from the next entry.
    await mark();
    await expect(writer.set('k0', 'rejected')).rejects.toThrow(/^OOM/);
    await checkLocally(1, async reader => expect(new Set(await reader.mget(keys))).toEqual(new Set([value])));
    await configure('maxmemory-policy', 'volatile-lru');
    await until('all keys with a TTL are evicted', async () => (await writer.exists(keys)) === 0);
    await checkLocally(1, async reader => expect(await reader.exists('kept', ...keys)).toBe(1));
  });

  it('reads thousands of its 100,000 keys at once, by MGET and in a pipeline', async () => {
    const pages = Array.from({ length: 20 }, (_, page) => Array.from({ length: 5_000 }, (_, i) => `${page}:${i}`));
    for (const keys of pages) await writer.mset(keys.flatMap(key => [key, key]));
    for (const keys of [pages.at(-1)!, pages[0]!])
      await checkLocally(1, async reader => expect((await reader.mget(keys)).join()).toBe(keys.join()));
    // Twice `pending-limit`.
    const keys = pages[0]!.slice(0, 2_048);
    await checkLocally(keys.length, async reader =>
      expect(await reader.pipeline(keys.map(key => ['get', key])).exec()).toEqual(keys.map(key => [null, key])),
    );
  });
});
