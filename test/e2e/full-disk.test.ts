// @module-tag slow
// @module-tag heavy

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { preallocatedSegmentsIn } from '../../src/io/disk/space/preallocated-segments.ts';
import { hasRedisCli, REDIS_CLI } from '../commands/redis-process.ts';
import { isLong, LONG_ONLY } from '../support/long.ts';
import { mayMount, SmallFileSystem } from '../support/small-file-system.ts';
import { until } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

const MIB = 1 << 20;
const SMALL = 8_000;
const LARGE = 100 * MIB;
const NO_SPACE = /MISCONF No disk space for this write on n\d/;
const FAILED_FLUSH = /no space left.*cannot write to the data directory/i;

/** The size that the documentation asks for. */
const volumeFor = (dataBytes: number): number => 2 * dataBytes + 256 * MIB;
const SMALL_VOLUME = isLong ? volumeFor(16 * MIB) : 24 * MIB;

/** Keys with values that cannot be compressed, and which of them have been acknowledged. */
class Keys {
  readonly acknowledged = new Set<string>();
  readonly #bytes: Buffer;
  readonly #atOnce: number;
  #next = 0;

  constructor(valueBytes: number) {
    this.#bytes = randomBytes(valueBytes);
    this.#atOnce = valueBytes > MIB ? 1 : 50;
  }

  valueOf(key: string): Buffer {
    return Buffer.concat([Buffer.from(key.slice(4)), this.#bytes]);
  }

  /** Writes until the keys have this size, or the disk refuses one. Any other error fails the test. */
  async write(client: Redis, totalBytes = Number.POSITIVE_INFINITY): Promise<'full' | 'written'> {
    while (this.acknowledged.size * this.#bytes.length < totalBytes) {
      const keys = Array.from({ length: this.#atOnce }, () => `key:${String(this.#next++).padStart(8, '0')}`);
      const replies = await Promise.all(keys.map(key => client.set(key, this.valueOf(key)).catch(String)));
      for (const [i, reply] of replies.entries()) {
        if (reply === 'OK') this.acknowledged.add(keys[i]!);
        else expect(reply).toMatch(NO_SPACE);
      }
      if (replies.some(reply => reply !== 'OK')) return 'full';
    }
    return 'written';
  }

  /** Writes until the disk refuses although it has had time to reclaim space. */
  async fill(client: Redis): Promise<void> {
    for (let before = -1; before < this.acknowledged.size; await client.call('WAITAOF', 1, 0, 0)) {
      before = this.acknowledged.size;
      await this.write(client);
    }
  }

  async expectOn(client: Redis): Promise<void> {
    await until('it has all keys', async () => (await client.dbsize()) === this.acknowledged.size);
    for (const keys of this.batches(this.#atOnce)) {
      const values = await Promise.all(keys.map(key => client.getBuffer(key)));
      expect(keys.filter((key, i) => !values[i]?.equals(this.valueOf(key)))).toEqual([]);
    }
  }

  expectIn(rdbPath: string): void {
    const file = readFileSync(rdbPath);
    const missing = new Set(this.acknowledged);
    for (let at = file.indexOf('key:0'); at >= 0; at = file.indexOf('key:0', at + 1)) {
      const key = file.toString('latin1', at, at + 12);
      if (file.subarray(at + 12, at + 32 + this.#bytes.length).includes(this.valueOf(key))) missing.delete(key);
    }
    expect(missing.size).toBe(0);
  }

  *batches(size: number): Generator<string[]> {
    const keys = [...this.acknowledged];
    for (let i = 0; i < keys.length; i += size) yield keys.slice(i, i + size);
  }
}

/** Appends to a file until its volume is full. */
function fillUp(path: string): void {
  try {
    for (const chunk = Buffer.alloc(64 << 10); ;) appendFileSync(path, chunk);
  } catch (error) {
    expect(error).toMatchObject({ code: 'ENOSPC' });
  }
}

/** Appends to a file whatever space becomes free, like a runaway log. @returns what stops that, and deletes the file. */
function keepFilling(path: string): () => void {
  const timer = setInterval(() => fillUp(path), 1);
  onTestFinished(() => clearInterval(timer));
  return () => {
    clearInterval(timer);
    rmSync(path);
  };
}

describe.skipIf(!mayMount || !hasRedisCli())('a full volume', () => {
  let volumes: SmallFileSystem[];
  let cluster: TestCluster;

  beforeEach(() => {
    volumes = [];
    cluster = new TestCluster();
  });

  afterEach(async () => {
    await cluster.stop();
    for (const volume of volumes) volume.unmount();
    await cluster.close();
  });

  /** Starts a node on a volume of each size. */
  async function start(sizes: readonly number[]): Promise<void> {
    await cluster.create(sizes.length, ({ dir }) => ['--data-dir', join(dir, 'data')]);
    volumes = sizes.map((bytes, i) => new SmallFileSystem(cluster.nodes[i]!.dir, bytes));
    await cluster.start();
  }

  async function redisCli(db: number, ...args: readonly string[]): Promise<string> {
    const port = String(cluster.port);
    return (await promisify(execFile)(REDIS_CLI, ['-p', port, '-n', String(db), ...args])).stdout.trim();
  }

  async function restart(signal: NodeJS.Signals): Promise<void> {
    for (const node of cluster.nodes) expect(node.output).not.toMatch(FAILED_FLUSH);
    await cluster.restart(signal);
  }

  /** The steps of "A volume is full" in troubleshooting.md. */
  async function getOut(keys: Keys, db: number, emptying: 'DEL' | 'FLUSHALL'): Promise<void> {
    // Only database 3 has every acknowledged write on disk.
    await restart(db === 3 ? 'SIGKILL' : 'SIGTERM');
    for (const index of cluster.nodes.keys()) await keys.expectOn(cluster.client(index, db));

    const path = join(cluster.directory, 'dump.rdb');
    expect(await cluster.cli('export', path)).toMatchObject({ status: 0 });
    keys.expectIn(path);
    rmSync(path);
    await redisCli(db, '--rdb', path);
    keys.expectIn(path);

    if (emptying === 'FLUSHALL') expect(await redisCli(db, 'FLUSHALL')).toBe('OK');
    else for (const some of keys.batches(1_000)) expect(await redisCli(db, 'DEL', ...some)).toBe(String(some.length));
    keys.acknowledged.clear();
  }

  async function expectWritesToResume(keys: Keys, db: number, bytes: number): Promise<void> {
    const client = cluster.client(0, db);
    await until('writes resume', async () => (await keys.write(client, bytes)) === 'written');
    await restart('SIGTERM');
    await keys.expectOn(cluster.client(0, db));
  }

  const quick = ['1 2 FLUSHALL', '3 0 DEL', '3 3 FLUSHALL'];
  for (const count of [1, 3])
    for (const db of [0, 2, 3])
      for (const valueBytes of [SMALL, LARGE])
        for (const emptying of ['DEL', 'FLUSHALL'] as const) {
          const isQuick = valueBytes === SMALL && quick.includes(`${count} ${db} ${emptying}`);
          const name = `of ${count} nodes, with values of ${valueBytes} bytes in database ${db}, is emptied by ${emptying}`;
          it(name, isQuick ? {} : LONG_ONLY, async () => {
            const volumeBytes = valueBytes === LARGE ? volumeFor(2 * LARGE) : SMALL_VOLUME;
            await start(Array(count).fill(volumeBytes));
            const keys = new Keys(valueBytes);
            await keys.fill(cluster.client(0, db));
            const filledBytes = keys.acknowledged.size * valueBytes;
            expect(filledBytes).toBeGreaterThanOrEqual(Math.max(MIB, (volumeBytes - volumeFor(0)) / 2));
            await getOut(keys, db, emptying);
            await expectWritesToResume(keys, db, filledBytes / 2);
          });
        }

  for (const count of [1, 3])
    for (const db of [0, 1, 2, 3])
      it(`is avoided by ${count} nodes that overwrite values of 100 MiB in database ${db}`, LONG_ONLY, async () => {
        await start(Array(count).fill(volumeFor(2 * LARGE)));
        const [keys, client] = [new Keys(LARGE), cluster.client(0, db)];
        expect(await keys.write(client, 2 * LARGE)).toBe('written');
        for (let round = 0; round < 5; round++)
          for (const key of keys.acknowledged) expect(await client.set(key, keys.valueOf(key))).toBe('OK');
        await restart('SIGTERM');
        await keys.expectOn(cluster.client(count - 1, db));
      });

  for (const db of [0, 2, 3])
    it(`that another program has filled is emptied in database ${db}`, db === 3 ? {} : LONG_ONLY, async () => {
      await start([SMALL_VOLUME]);
      const keys = new Keys(SMALL);
      expect(await keys.write(cluster.client(0, db), 4 * MIB)).toBe('written');
      const ballast = join(volumes[0]!.path, 'ballast');
      // A checkpoint frees the WAL's space, before or after the node has noticed.
      await until('it notices', async () => {
        fillUp(ballast);
        return (await redisCli(db, 'INFO', 'persistence')).includes('disk_full:1');
      });
      await keys.fill(cluster.client(0, db));
      await getOut(keys, db, 'DEL');
      rmSync(ballast);
      await expectWritesToResume(keys, db, 4 * MIB);
    });

  for (const count of [1, 3])
    for (const db of [0, 2, 3]) {
      const name = `that another program keeps filling is emptied in database ${db} of ${count} nodes`;
      it(name, count === 1 && db === 3 ? {} : LONG_ONLY, async () => {
        await start(Array(count).fill(SMALL_VOLUME));
        const keys = new Keys(SMALL);
        expect(await keys.write(cluster.client(0, db), 4 * MIB)).toBe('written');
        for (const index of cluster.nodes.keys()) await keys.expectOn(cluster.client(index, db));
        await until('they have preallocated', () =>
          volumes.every(({ path }) => preallocatedSegmentsIn(join(path, 'data/store')).length > 1),
        );
        const stops = volumes.map(({ path }) => keepFilling(join(path, 'ballast')));
        await until('it notices', async () => (await redisCli(db, 'INFO', 'persistence')).includes('disk_full:1'));
        for (const some of [...keys.batches(10)].slice(0, 20)) {
          expect(await redisCli(db, 'DEL', ...some)).toBe('10');
          for (const key of some) keys.acknowledged.delete(key);
        }
        await getOut(keys, db, 'DEL');
        for (const stop of stops) stop();
        await expectWritesToResume(keys, db, 4 * MIB);
      });
    }

  it('refuses the LREM of a long list that it cannot write again, and takes a smaller one', async () => {
    await start([SMALL_VOLUME]);
    const client = cluster.client(0, 3);
    const elements = Array.from({ length: 5_000 }, (_, i) => (i % 10 === 0 ? 'done' : randomBytes(100)));
    for (let i = 0; i < 20; i++) await client.rpush('list', ...elements);
    const keys = new Keys(SMALL);
    await keys.fill(client);
    await expect(client.lrem('list', 0, 'done')).rejects.toThrow('MISCONF No disk space');
    expect(await client.lrem('list', 100, 'done')).toBe(100);
    await restart('SIGKILL');
    expect(await cluster.client(0, 3).llen('list')).toBe(99_900);
    expect(await redisCli(3, 'FLUSHALL')).toBe('OK');
    keys.acknowledged.clear();
    await expectWritesToResume(keys, 3, 4 * MIB);
  });

  it('is reported by a mirror that has some room, but not for the value of another node', LONG_ONLY, async () => {
    await start([4 * SMALL_VOLUME, SMALL_VOLUME]);
    const [large, small] = [cluster.client(0, 2), cluster.client(1, 2)];
    expect(await large.set('k', randomBytes(SMALL_VOLUME / 2))).toBe('OK');
    await until('n2 is full', async () => (await small.info('persistence')).includes('disk_full:1'));
    await expect(small.set('own', '1')).rejects.toThrow(NO_SPACE);
    expect(await large.set('k', 'short')).toBe('OK');
    await until('n2 has caught up', async () => (await small.get('k')) === 'short');
    await until('n2 takes writes', async () => (await small.set('own', '1').catch(String)) === 'OK');
  });

  for (const db of [0, 1, 2, 3])
    it(
      `of one smaller node does not stop database ${db}, and the node returns`,
      db === 3 ? {} : LONG_ONLY,
      async () => {
        await start([4 * SMALL_VOLUME, 4 * SMALL_VOLUME, SMALL_VOLUME]);
        const keys = new Keys(SMALL);
        // A mirror takes its writes on the client's node.
        const client = cluster.client(db === 2 ? 0 : 2, db);
        expect(await keys.write(client, SMALL_VOLUME)).toBe('written');
        await keys.expectOn(client);
        const small = cluster.client(2, db);
        await until('n3 is full', async () => (await small.info('persistence')).includes('disk_full:1'));

        expect(await redisCli(db, 'FLUSHALL')).toBe('OK');
        keys.acknowledged.clear();
        await until('n3 has room', async () => (await small.info('persistence')).includes('disk_full:0'));
        await cluster.nodes[0]!.end('SIGKILL');
        await until('the others serve', async () => (await small.del('probe')) === 0);
        expect(await keys.write(small, MIB)).toBe('written');
        await keys.expectOn(cluster.client(1, db));
        expect(cluster.nodes[2]!.output).not.toMatch(FAILED_FLUSH);
      },
    );
});
