// @module-tag slow
// @module-tag heavy

import { execFileSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { randomBelow, randomElement } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { refuseExistingKeys } from '../../src/tools/restore/key-selection.ts';
import { coterie } from '../cli/coterie-process.ts';
import { run, ServerProcess, temporaryDir } from '../cli/server-process.ts';
import { hasRedisCli } from '../commands/redis-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { isLong } from '../support/long.ts';
import { readFile } from '../support/read-file.ts';
import { until } from '../support/until.ts';
import { reshard, untilShards } from './shards-of.ts';
import { ON_DISK, PRESET, SHORT_TIMEOUT, startCluster, type TestCluster } from './test-cluster.ts';

const FLAGS = [PRESET, ON_DISK];

const backupOf = ({ directory }: TestCluster): string => join(directory, 'n1-backups', 'backup', 'n1');

/** Copies the keys that events name. It never scans, which would hide a lost event. */
class Mirror {
  readonly values = new Map<string, string>();
  readonly writes = new Map<string, number>();
  readonly numbers: number[] = [];
  #lastId = '0';

  async readSome(client: Redis): Promise<void> {
    const entries =
      (await client.xread('COUNT', 500, 'BLOCK', 100, 'STREAMS', 'changes', this.#lastId))?.[0]?.[1] ?? [];
    const named = entries.flatMap(([, [, event, , key]]) =>
      event === 'flush' ? [...this.values.keys()] : (key ?? []),
    );
    const keys = [...new Set(named)];
    const values = keys.length === 0 ? [] : await client.mget(keys);
    for (const [i, key] of keys.entries()) {
      if (values[i] === null) this.values.delete(key);
      else this.values.set(key, values[i]!);
    }
    for (const [id, [, event, , key]] of entries) {
      if (event === 'write') this.writes.set(key!, (this.writes.get(key!) ?? 0) + 1);
      this.numbers.push(Number(id.split('-')[1]));
      this.#lastId = id;
    }
  }
}

it.each(isLong ? [1, 3] : [3])(
  'a mirror ends equal to its keyspace, through kills, with up to %i shards',
  async shards => {
    const cluster = await startCluster(3, [FLAGS, SHORT_TIMEOUT]);
    const { port } = cluster;
    const clients = [0, 1, 2].map(index => cluster.client(index));
    const succeed = (line: string) => until(line, async () => (await run(port, line))[0] === 'OK');
    for (const line of ['COTERIE SETFEED changes MAXLEN 1000000', 'SET flushed v']) await succeed(line);
    const [random, mirror] = [new SeededRandom(shards), new Mirror()];
    await until('the mirror has a key', () => mirror.readSome(clients[1]!).then(() => mirror.values.size === 1));
    await succeed('FLUSHALL');

    let [isRunning, acknowledged] = [true, 0];
    onTestFinished(() => {
      isRunning = false;
    });
    const write = async (client: Redis): Promise<void> => {
      const key = `key:${randomBelow(random, 300)}`;
      await randomElement<() => Promise<unknown>>(random, [
        () => client.incr(`counter:${key}`),
        () => client.set(key, String(acknowledged).repeat(acknowledged % 50 === 0 ? 50_000 : 1)),
        () => client.pexpire(key, 50),
        () => client.del(key),
      ])!();
      acknowledged++;
    };
    const loops = [write, write, (client: Redis) => mirror.readSome(client)].map(async (step, index) => {
      const own = [0, 1, 2].map(node => cluster.client(node));
      for (let turn = index; isRunning;) await step(own[turn % 3]!).catch(() => turn++);
    });
    await succeed(`COTERIE RESHARD 0 ${shards}`);
    for (const node of cluster.nodes) {
      await cluster.restart('SIGKILL', [node]);
      const goal = acknowledged + 200;
      await until('writes go on', () => acknowledged >= goal);
    }
    await untilShards(port, shards);
    isRunning = false;
    await Promise.all(loops);

    await until('the mirror is equal', async () => {
      await mirror.readSome(clients[0]!);
      const keys = (await clients[0]!.keys('*')).filter(key => key !== 'changes');
      const values = await clients[0]!.mget(keys);
      expect(mirror.values).toEqual(new Map(keys.map((key, i) => [key, values[i]])));
      for (const key of keys.filter(each => each.startsWith('counter:')))
        expect(mirror.writes.get(key), key).toBe(Number(mirror.values.get(key)));
      return true;
    });
    expect(mirror.numbers).toEqual(mirror.numbers.map((_, i) => i + 1));
  },
);

const DEFINED = [
  'SELECT 5',
  'COTERIE SETFEED änderungen MAXLEN 100 PREFIX ü: EVENTS $g',
  'XGROUP CREATE änderungen g 0',
  'SET ü:1 v',
  'XREADGROUP GROUP g c STREAMS änderungen >',
  'COTERIE FEEDS',
];

/** Expects the next events of the consumer group, each as `event subject`. */
async function expectEvents(port: number, ...expected: readonly string[]): Promise<void> {
  const events: string[] = [];
  await until('the events have arrived', async () => {
    const [, reply] = await run(port, 'SELECT 5', DEFINED[4]!);
    for (const [, [, event, , subject = '']] of (reply as [[string, [string, string[]][]]] | null)?.[0][1] ?? [])
      events.push(`${event} ${subject}`.trim());
    return events.length >= expected.length;
  });
  expect(events).toEqual(expected);
}

it('a restore brings the feed and repeats no event, and keeps the stream of a feed that is running', async () => {
  const [source, target] = await Promise.all([startCluster(1, FLAGS), startCluster(1, FLAGS)]);
  await reshard(target.port, 2);
  const feeds = (await run(source.port, ...DEFINED)).at(-1);
  expect(await source.cli('backup', '--all', 'backup')).toMatchObject({ status: 0 });
  await run(source.port, 'FLUSHALL');
  for (const cluster of [source, target])
    expect(await cluster.cli('restore', '--from', backupOf(source))).toMatchObject({ status: 0 });
  await expectEvents(source.port, 'flush 0-16383', 'write ü:1');
  await expectEvents(target.port, 'rescan', 'rescan');
  expect(await run(target.port, 'SELECT 5', 'COTERIE FEEDS', 'DEL ü:1')).toEqual(['OK', feeds, 1]);
  await expectEvents(target.port, 'del ü:1');
});

it('a restore leaves a paused feed alone, but completes one that an interrupted restore has paused', async () => {
  const cluster = await startCluster(1, FLAGS);
  const { port } = cluster;
  const restore = async () =>
    expect(await cluster.cli('restore', '--from', backupOf(cluster))).toMatchObject({ status: 0 });
  const listed = async (...lines: readonly string[]) => (await run(port, 'SELECT 5', ...lines, 'COTERIE FEEDS')).at(-1);
  const defined = await listed(...DEFINED);
  await coterie(['backup', '-p', `${port}`, '--all', 'backup']);

  // The trailing space makes an empty argument.
  const paused = await listed('DEL ü:1', 'COTERIE SETFEED änderungen EVENTS ');
  await restore();
  expect(await listed()).toEqual(paused);
  await expectEvents(port, 'del ü:1', 'rescan');

  await listed('DEL ü:1 änderungen', 'COTERIE SETFEED änderungen PREFIX ü:coterie-restore: EVENTS ');
  await restore();
  expect(await listed()).toEqual(defined);
  await expectEvents(port, 'rescan');
});

it('an interrupted restore is finished by --only-missing, and no feed is missed in a database without feeds', async () => {
  const cluster = await startCluster(1, FLAGS);
  const { port } = cluster;
  const restore = (...flags: readonly string[]) => cluster.cli('restore', '--from', backupOf(cluster), ...flags);
  const listed = async (...lines: readonly string[]) => (await run(port, 'SELECT 5', ...lines, 'COTERIE FEEDS')).at(-1);
  const defined = await listed(...DEFINED);
  await coterie(['backup', '-p', `${port}`, '--all', 'backup']);

  await listed('DEL änderungen', 'COTERIE SETFEED änderungen PREFIX ü:coterie-restore: EVENTS ', 'FLUSHALL');
  await listed('XADD änderungen * event rescan');
  await refuseExistingKeys({ host: '127.0.0.1', port }, {});
  expect(await restore('--only-missing')).toMatchObject({ status: 0 });
  expect(await listed()).toEqual(defined);
  await expectEvents(port, 'rescan');
  expect(await restore('--db', '5', '--to-db', '0', '--match', 'ü:*')).toMatchObject({ status: 0, stderr: '' });
});

it('a stream gives way to a lower maxmemory although no write can run, and its group gets a rescan', async () => {
  const { port } = await startCluster(1, FLAGS);
  const writes = Array.from({ length: 200 }, () => `INCR ü:${'k'.repeat(10_000)}`);
  await run(port, ...DEFINED, 'COTERIE SETFEED änderungen MAXLEN 1000', ...writes, 'CONFIG SET maxmemory 1mb');
  await until('writes are accepted', async () => (await run(port, 'SET k v'))[0] === 'OK');
  const [, read, feeds] = await run(
    port,
    'SELECT 5',
    DEFINED[4]!.replace('STREAMS', 'COUNT 1 STREAMS'),
    'COTERIE FEEDS',
  );
  expect(String(read)).toMatch(/,event,rescan$/);
  expect(String(feeds)).toContain('maxlen,1000,prefix,ü:');
});

it('a restore into a cache that is too small keeps the stream', async () => {
  const [source, target] = await Promise.all([startCluster(1, FLAGS), startCluster(1, FLAGS)]);
  await run(source.port, ...DEFINED, 'SELECT 6', ...Array.from({ length: 400 }, (_, i) => `SETRANGE k${i} 50000 v`));
  await run(target.port, 'CONFIG SET maxmemory 2mb maxmemory-policy allkeys-random');
  await source.cli('backup', '--all', 'backup');
  await target.cli('restore', '--from', backupOf(source));
  await expectEvents(target.port, 'rescan');
});

it('a feed comes back from dump.rdb, and an import keeps its stream', async () => {
  const [dir, other, [first, second]] = [temporaryDir(), temporaryDir(), await freePorts(2)];
  await new ServerProcess(dir, first!).ready();
  const feeds = (await run(first!, ...DEFINED, 'SAVE')).at(-2);
  copyFileSync(join(dir, 'dump.rdb'), join(other, 'dump.rdb'));
  await new ServerProcess(other, second!).ready();
  expect(await run(second!, 'SELECT 5', 'COTERIE FEEDS', 'DEL ü:1')).toEqual(['OK', feeds, 1]);
  expect(await coterie(['import', '-p', `${second}`, join(dir, 'dump.rdb')])).toMatchObject({ status: 0 });
  await expectEvents(second!, 'rescan', 'del ü:1', 'write ü:1');
});

it.runIf(hasRedisCli())('the example in the documentation prints what it shows', async () => {
  const { port } = await startCluster(1, FLAGS);
  const [, example] = /```console\n(.*?)```/s.exec(readFile('docs/using/change-feeds.md'))!;
  const printed = example!.match(/(?<=^> ).*/gm)!.map(line => {
    return `> ${line}\n${execFileSync('redis-cli', ['-p', `${port}`, '--no-raw', ...line.split(' ')])}`;
  });
  const withoutTimes = (text: string) => text.replaceAll(/\d{13}/g, '');
  expect(withoutTimes(printed.join(''))).toBe(withoutTimes(example!));
});
