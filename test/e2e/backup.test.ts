// @module-tag slow

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { Backup } from '../../src/tools/backup/backup.ts';
import { MergedRecords } from '../../src/tools/backup/merged-records.ts';
import { freePortRange } from '../support/free-ports.ts';
import { isLong } from '../support/long.ts';
import { until } from '../support/until.ts';
import { ON_DISK, sharedCluster, startCluster, withConfig } from './test-cluster.ts';

const NAMES = { 0: 'eventual', 1: 'quorum', 2: 'mirror', 3: 'strong' } as const;
const DBS = [0, 1, 2, 3] as const;
const KEYS = 150;
const HOUR_MS = 3_600_000;
const CONFIG = `
request-timeout: 10s
keyspaces:
  - { db: 0, name: eventual, policy: eventual, durability: sync }
  - { db: 1, name: quorum, policy: quorum, durability: sync }
  - { db: 2, name: mirror, policy: mirror, durability: sync }
  - { db: 3, name: strong, policy: strong }
`;

/** A key's expected value and expiry time, or its absence. */
interface Expected {
  readonly value: string | null;
  readonly expiresAtMs?: number;
}

const BINARY = '\0\xff\r\n{\x80}';

/** Keys of one keyspace as they are at the end, in latin1, after some were deleted or have expired. */
async function writeKeys(client: Redis, db: number): Promise<Map<string, Expected>> {
  const expected = new Map<string, Expected>();
  const bytes = (text: string) => Buffer.from(text, 'latin1');
  const set = async (key: string, value: string, expiresAtMs?: number) => {
    if (expiresAtMs === undefined) await client.set(bytes(key), bytes(value));
    else await client.set(bytes(key), bytes(value), 'PXAT', expiresAtMs);
    expected.set(key, expiresAtMs === undefined ? { value } : { value, expiresAtMs });
  };
  for (let i = 0; i < KEYS; i++) {
    const key = `${db}:${i}`;
    await set(key, `first ${key}`);
    if (i % 3 === 0) await set(key, `second ${key} ${'x'.repeat(i * 40)}`);
    if (i % 5 === 0) await set(key, `until ${key}`, Date.now() + HOUR_MS + i * 1000);
    if (i % 7 === 0) {
      await client.del(key);
      expected.set(key, { value: null });
    }
    if (i % 11 === 0) {
      await set(key, 'soon gone', Date.now() + 1);
      expected.set(key, { value: null });
    }
  }
  await set(`${db}${BINARY}`, `${BINARY}${db}`);
  await set(`${db}:empty`, '');
  await set(`${db}:large`, 'y'.repeat(3 << 20));
  return expected;
}

/** A client that increments its own keys until it is stopped. */
class Counter {
  readonly issued = new Map<string, number>();
  readonly acknowledged = new Map<string, number>();
  #isRunning = true;
  #count = 0;
  readonly #ended: Promise<void>;

  constructor(client: Redis, db: number) {
    this.#ended = this.#run(client, db);
  }

  get count(): number {
    return this.#count;
  }

  async #run(client: Redis, db: number): Promise<void> {
    while (this.#isRunning) {
      const key = `${db}:counter ${this.#count % 10}`;
      this.issued.set(key, this.#count);
      await client.set(key, String(this.#count));
      this.acknowledged.set(key, this.#count++);
    }
  }

  end(): Promise<void> {
    this.#isRunning = false;
    return this.#ended;
  }
}

describe('a backup of three nodes', () => {
  const source = sharedCluster(3, [withConfig(CONFIG), ON_DISK]);
  const expected = new Map<number, Map<string, Expected>>();
  const counters = new Map<number, Counter>();
  /** What had been acknowledged when the backup began, by key. */
  const before = new Map<string, number>();
  let paths: string[] = [];

  beforeAll(async () => {
    for (const db of DBS) expected.set(db, await writeKeys(source.client(db % 3, db), db));
    // At W = 1 the other replicas lag; a write that only one replica has is still in that replica's backup.
    for (const db of DBS) counters.set(db, new Counter(source.client(2, db), db));
    await until('all write', () => [...counters.values()].every(({ count }) => count > 50));
    for (const { acknowledged } of counters.values()) for (const [key, n] of acknowledged) before.set(key, n);
    const { status, stdout, stderr } = await source.nodes[1]!.cli('backup', '--all', 'e2e');
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    paths = stdout
      .trim()
      .split('\n')
      .map(line => line.slice(line.indexOf(': ') + 2));
    await Promise.all([...counters.values()].map(counter => counter.end()));
  });

  it("is stored beside each node's data directory", () => {
    expect(paths.sort()).toEqual(source.nodes.map(({ name, dir }) => join(`${dir}-backups`, 'e2e', name)));
  });

  it.each(isLong ? [1, 2] : [2])(
    'is restored into a cluster of %i: every key, every expiry, nothing that was gone',
    async size => {
      const target = await startCluster(size);
      const { status, stdout, stderr } = await target.nodes.at(-1)!.cli('restore', '--from', ...paths);
      expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
      for (const db of DBS) {
        const live = [...expected.get(db)!.values()].filter(({ value }) => value !== null).length;
        expect(stdout).toContain(`keyspace ${db} (${NAMES[db]}): ${live + 10} keys\n`);
        for (let i = 0; i < size; i++) {
          const client = target.client(i, db);
          await until('every replica has every key', async () => (await client.dbsize()) === live + 10);
          expect(await wrongKeys(client, expected.get(db)!)).toEqual([]);
        }
        await compareCounters(target.client(0, db), counters.get(db)!);
      }
    },
  );

  async function compareCounters(client: Redis, { issued }: Counter): Promise<void> {
    for (const [key, most] of issued) {
      const found = Number(await client.get(key));
      expect(found, key).toBeGreaterThanOrEqual(before.get(key)!);
      expect(found, key).toBeLessThanOrEqual(most);
    }
  }

  it("is a point-in-time snapshot of a node: it holds a prefix of each client's writes", async () => {
    const alone = await startCluster(1, ON_DISK);
    const counter = new Counter(alone.client(0, 1), 1);
    await until('it writes', () => counter.count > 200);
    const path = (await alone.client(0).call('COTERIE', 'BACKUP', 'moment')) as string;
    const atMost = counter.count;
    await counter.end();
    const last = (await numbersIn(path)).sort((a, b) => a - b);
    expect(last).toHaveLength(10);
    expect(last.map(n => n - last[0]!)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(last[9]).toBeGreaterThan(200);
    expect(last[9]).toBeLessThanOrEqual(atMost);
  });

  it('cannot be used as a data directory, and is left unchanged by a node that tries', async () => {
    const node = await source.addOutsider('n1', ['--data-dir', paths[0]!]);
    await until('it has ended', () => node.exitCode !== null);
    expect(node.exitCode).toBe(1);
    expect(node.output).toMatch(/^coterie: .*: it is a backup: .* coterie restore .*\n$/m);
    const backup = await Backup.open(paths[0]!);
    expect((await backup.dbs()).size).toBe(DBS.length);
    await backup.close();
  });
});

async function numbersIn(path: string): Promise<number[]> {
  const backup = await Backup.open(path);
  const numbers: number[] = [];
  for await (const { record } of new MergedRecords([backup]).read()) numbers.push(Number(Buffer.from(record.value!)));
  await backup.close();
  return numbers;
}

/** The keys whose value or expiry is wrong. */
async function wrongKeys(client: Redis, expected: ReadonlyMap<string, Expected>): Promise<string[]> {
  const wrong: string[] = [];
  for (const [name, { value, expiresAtMs }] of expected) {
    const key = Buffer.from(name, 'latin1');
    const found = (await client.getBuffer(key))?.toString('latin1') ?? null;
    // Unlike `PTTL`, it does not depend on when a replica has received the latest write.
    const atMs = await client.pexpiretime(key);
    const isDue = expiresAtMs === undefined ? atMs < 0 : atMs === expiresAtMs;
    if (found !== value || !isDue) wrong.push(`${JSON.stringify(name)} is ${found?.slice(0, 40)} until ${atMs}`);
  }
  return wrong;
}

it('a backup names the keyspaces that evict by age when it is made', async () => {
  const cluster = await startCluster(1, [ON_DISK, '--maxmemory', '8mb']);
  const client = cluster.client(0, 0);
  const found: (readonly number[])[] = [];
  for (const policy of ['allkeys-lru', 'volatile-lru']) {
    await client.config('SET', 'db2.maxmemory-policy', policy);
    await client.call('COTERIE', 'BACKUP', policy);
    const backup = await Backup.open(join(cluster.directory, 'n1-backups', policy, 'n1'));
    found.push(await backup.caches());
    await backup.close();
  }
  expect(found).toEqual([[2], []]);
});

it('backup --all reaches nodes that announce an address which only their clients can use', async () => {
  const unused = String(await freePortRange(1));
  const cluster = await startCluster(2, [ON_DISK, '--announce-port', unused]);
  const { status, stdout, stderr } = await cluster.cli('backup', '--all', 'monday');
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  for (const name of ['n1', 'n2']) {
    const path = join(cluster.directory, `${name}-backups`, 'monday', name);
    expect([stdout.includes(`${name}: ${path}\n`), existsSync(path)]).toEqual([true, true]);
  }
});
