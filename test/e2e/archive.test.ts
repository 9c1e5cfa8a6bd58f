// @module-tag heavy
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { readArchiveFile } from '../../src/io/archive/archive-file.ts';
import { SlotCoverage } from '../../src/strong/keyspace/snapshot/slot-coverage.ts';
import { coterie, failure } from '../cli/coterie-process.ts';
import { temporaryDir } from '../cli/server-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { archiveInfo, bytesIn, documented, untilArchived } from './archives.ts';
import { type Flags, nodesSeenBy, ON_DISK, startCluster, type TestNode, WITH_HTTP } from './test-cluster.ts';

const iso = (ms: number): string => new Date(ms).toISOString();

async function archivingNode(...more: readonly Flags[]) {
  const root = temporaryDir();
  const [data, archive] = [join(root, 'data'), join(root, 'archive')];
  const paths = { '/var/lib/coterie': data, '/mnt/archive': archive, '/mnt/fetched': archive };
  const cluster = await startCluster(1, [documented('start', paths).slice(1), '--archive-interval', '100ms', more]);
  const node = cluster.nodes[0]!;
  const strong = cluster.client(0, 3);
  const target = ['-p', String(node.port)];
  const moment = async (): Promise<string> => iso(await untilArchived(node.port, () => strong.incr('tick')));
  const restore = (time: string, ...flags: readonly string[]) =>
    coterie(['restore', '--from', archive, '--until', time, ...target, ...flags]);
  const start = async (): Promise<void> => {
    await cluster.start([node]);
    await until('the client has reconnected', async () => (await strong.incr('tick')) > 0);
  };
  await moment();
  return { cluster, node, strong, data, archive, paths, target, moment, restore, start };
}

it('undoes a FLUSHALL in every kind of keyspace, with the commands of the manual', async () => {
  const { cluster, strong, paths, target, moment } = await archivingNode();
  const clients = [0, 1, 2, 3].map(db => cluster.client(0, db));
  // A strong keyspace evicts key by key, so its flushes are listed even if it is a cache.
  await strong.config('SET', 'db3.maxmemory', '100mb', 'db3.maxmemory-policy', 'allkeys-lru');
  const large = randomBytes(10_000).toString('hex');
  for (const client of clients) await client.pipeline().set('large', large).hset('cart:1', 'a', 1).exec();
  await moment();
  for (const client of clients) await client.expire('large', 100_000);
  const before = await moment();
  await strong.flushall();
  await moment();

  const { stdout } = await coterie(documented('archive /mnt', paths));
  expect(stdout).toMatch(/^n1: (\S+ to \S+)\nrestorable: \1\nflush after /);
  const flushes = [...stdout.matchAll(/^flush after (\S+): databases? (.*) on n1$/gm)];
  expect(flushes.flatMap(line => line[2]!.split(', ')).sort()).toEqual(['0', '1', '2', '3']);
  const time = flushes[0]![1]!;
  const undo = [...documented('--until 2027', { ...paths, '2027-01-02T08:12:30.481Z': time }), ...target];
  expect(await coterie(undo)).toMatchObject({
    status: 1,
    stdout: '',
    stderr: expect.stringContaining('database 3 already has keys, such as "tick"'),
  });
  await strong.del('tick');
  expect(await coterie(undo)).toMatchObject({
    status: 0,
    stderr: '',
    stdout: expect.stringMatching(`^restoring ${time} from n1\n`),
  });
  for (const client of clients) {
    expect(await client.get('large')).toBe(large);
    expect(await client.ttl('large')).toBeGreaterThan(0);
    expect(await client.hgetall('cart:1')).toEqual({ a: '1' });
  }

  for (const client of clients) await client.pipeline().set('large', 'new').hset('cart:1', 'b', 2).exec();
  await strong.del('large');
  const inSeconds = (Date.parse(before) / 1000).toFixed(3);
  const run = (text: string) => coterie([...documented(text, { ...paths, '10m ago': inSeconds }), ...target]);
  expect(await run('--dry-run')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining(
      `would restore ${before} from n1\nkeyspace 3 (strong): would add 1 keys, replace 2, keep 0`,
    ),
    stderr: expect.stringContaining('database 3 already has keys'),
  });
  expect(await run('--to-db')).toMatchObject({ status: 0 });
  expect(await cluster.client(0, 9).hgetall('cart:1')).toEqual({ a: '1' });
  expect(await run('--only-missing')).toMatchObject({ status: 0 });
  expect([await strong.get('large'), await strong.hlen('cart:1')]).toEqual([large, 2]);
  await strong.set('large', 'new');
  expect(await run('--match')).toMatchObject({ status: 0 });
  expect(await Promise.all(clients.map(client => client.hlen('cart:1')))).toEqual([2, 2, 2, 1]);
  expect(await strong.get('large')).toBe('new');
});

it(
  'continues its chain after a kill, archives the last write at a shutdown, and outlives its cluster',
  SLOW,
  async () => {
    const { node, strong, data, archive, paths, target, moment, restore, start } = await archivingNode(
      '--shutdown-timeout',
      '1m',
    );
    await strong.set('a', 1);
    await node.end('SIGKILL');
    await start();
    await moment();
    const latest = [...documented('latest', paths), ...target, '--overwrite'];
    expect(await coterie(latest)).toMatchObject({ status: 0 });
    await strong.set('b', 2);
    await node.end('SIGTERM');
    expect(readdirSync(join(archive, 'n1'))).toEqual([expect.any(String), expect.stringContaining('.pinned-until-')]);
    const verified = await coterie(documented('--verify', paths));
    expect(verified).toMatchObject({ status: 0, stdout: expect.stringMatching(/^verified (\d+) of \1 files/) });
    const end = /restorable: \S+ to (\S+)/.exec(verified.stdout)![1]!;

    rmSync(data, { recursive: true });
    await start();
    await until('the new cluster is refused', () => node.output.includes('is the archive of another cluster'));
    expect(await archiveInfo(node.port, 'last_write_status')).toBe('err');
    expect(await coterie(latest)).toMatchObject({ status: 0, stdout: expect.stringContaining(`restoring ${end}`) });
    expect(await strong.mget('a', 'b')).toEqual(['1', '2']);
    expect((await restore(iso(Date.parse(end) + 1))).stderr).toMatch(/is not in the archive\n.*restorable: \S+ to /);

    renameSync(join(archive, 'n1'), `${archive}.old`);
    await moment();
    expect(Number(await archiveInfo(node.port, 'first_time_ms'))).toBeGreaterThan(Date.parse(end));
  },
);

it('names a restore point, restores it, and removes it', SLOW, async () => {
  const { strong, archive, paths, target, moment } = await archivingNode();
  await strong.set('a', 'before');
  const marking = coterie(documented('--mark', paths));
  const ticks = setInterval(() => strong.incr('tick').catch(() => {}), 50);
  const marked = await marking.finally(() => clearInterval(ticks));
  expect(marked).toMatchObject({ status: 0, stdout: expect.stringMatching(/^point before-migration: \S+ on n1\n$/) });
  await strong.set('a', 'after');
  await moment();
  expect((await coterie(documented('--mark', paths))).stderr).toContain('before-migration already names');
  expect((await coterie(['archive', archive])).stdout).toContain(marked.stdout.replace(' on n1', ''));
  const restore = [...documented('--point', paths), ...target, '--overwrite'];
  expect(await coterie(restore)).toMatchObject({ status: 0 });
  expect(await strong.get('a')).toBe('before');
  expect(await coterie(documented('--unmark', paths))).toMatchObject({ status: 0 });
  expect((await coterie(restore)).stderr).toContain('has no restore point before-migration; it has none');
});

it('takes a shard from a node that has since lost its disk, if that was ahead', SLOW, async () => {
  const archive = join(temporaryDir(), 'archive');
  const cluster = await startCluster(3, [ON_DISK, '--archive-dir', archive, '--archive-interval', '100ms']);
  const [n1, n2, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
  const [eventual, strong] = [cluster.client(0), cluster.client(0, 3)];
  const untilAllArchived = (...nodes: readonly TestNode[]) =>
    Promise.all(nodes.map(({ port }) => untilArchived(port, () => eventual.incr('tick'))));
  await until('it takes a write', async () => (await strong.set('k', 'old')) === 'OK');
  await untilAllArchived(n1, n2, n3);
  await n3.end('SIGKILL');
  await until('it takes a write', async () => (await strong.set('k', 'acknowledged')) === 'OK');
  await untilAllArchived(n1, n2);
  for (const node of [n1, n2]) await node.end('SIGKILL');
  for (const { dir } of [n1, n2]) rmSync(dir, { recursive: true });
  for (const node of cluster.nodes) node.start();
  await untilAllArchived(n1, n2, n3);
  await cluster.stop();

  const target = await startCluster(1);
  const restored = await target.cli('restore', '--from', archive, '--until', 'latest');
  expect(restored).toMatchObject({ status: 0, stderr: '', stdout: expect.stringContaining('where it was ahead') });
  expect(await target.client(0, 3).get('k')).toBe('acknowledged');
});

it('steps back from a moment that lacks slots, and names a damaged file with the last whole moment', SLOW, async () => {
  const { strong, archive, moment, restore } = await archivingNode();
  const firstMs = Date.parse(await moment());
  await until('the archive has half a second', async () => Date.parse(await moment()) > firstMs + 500);
  await strong.set('a', 1);
  const whole = await moment();
  const missing = vi.spyOn(SlotCoverage.prototype, 'missing', 'get').mockReturnValueOnce([{ first: 1, last: 2 }]);
  expect(await restore(whole, '--overwrite')).toMatchObject({
    status: 0,
    stdout: expect.stringContaining(`restoring ${iso(Date.parse(whole) - 100)}`),
    stderr: expect.stringContaining('stepping back'),
  });
  missing.mockRestore();

  await strong.del('a');
  await moment();
  const later = await moment();
  const files = globSync(`${archive}/n1/*/*.log`).sort();
  const file = files[files.findIndex(path => path.includes(`-${Date.parse(whole)}.`)) + 1]!;
  truncateSync(file, 20);
  const damaged = failure(`${file} is damaged: its chain is whole until ${whole}`);
  expect(await coterie(['archive', '--verify', archive])).toMatchObject(damaged);
  expect(await restore(later, '--overwrite')).toMatchObject({ ...damaged, stdout: '' });
  rmSync(file);
  expect((await coterie(['archive', archive])).stderr).toContain(
    `${basename(file).slice(0, 8)}* is missing: its chain is whole until ${whole}`,
  );
  expect(await restore(whole, '--match', 'a')).toMatchObject({ status: 0 });
  expect(await strong.get('a')).toBe('1');
});

it('accepts writes while the archive fails or hangs, reports that, and catches up without a gap', SLOW, async () => {
  const { node, strong, archive, moment, restore, start } = await archivingNode(WITH_HTTP, '--shutdown-timeout', '2s');
  const get = async (path: string): Promise<string> => (await fetch(`http://127.0.0.1:${node.httpPort}${path}`)).text();
  const write = async (key: string): Promise<void> => {
    for (let i = 0; i < 10; i++) await strong.set(key, Buffer.alloc(1 << 20, i));
  };
  await node.end('SIGKILL');
  renameSync(archive, `${archive}.away`);
  writeFileSync(archive, '');
  await start();
  await write('failing');
  await until('INFO has the failure', async () => (await archiveInfo(node.port, 'last_write_status')) === 'err');
  expect(await get('/metrics')).toMatch(/^coterie_archive_lag_seconds \d[\s\S]*^coterie_archive_failing 1$/m);
  await until('the console has the failure', async () =>
    (await get('/console/overview')).includes('The archive of n1 is failing'),
  );

  await node.end('SIGKILL');
  rmSync(archive);
  renameSync(`${archive}.away`, archive);
  // Opening a pipe blocks, like a volume that hangs.
  const last = globSync(`${archive}/n1/*/*.log`).sort().at(-1)!;
  renameSync(last, `${last}.away`);
  execFileSync('mkfifo', [last]);
  await start();
  await write('hanging');
  expect(await archiveInfo(node.port, 'last_time_ms')).toBe('0');

  expect(await node.end('SIGTERM')).toBe(0);
  renameSync(`${last}.away`, last);
  await start();
  const time = await moment();
  expect(readdirSync(join(archive, 'n1'))).toHaveLength(1);
  await strong.flushall();
  expect(await restore(time)).toMatchObject({ status: 0 });
  for (const key of ['failing', 'hanging']) expect(await strong.getrange(key, -1, -1)).toBe('\x09');
});

it('archives no large value again for EXPIRE, SETBIT or APPEND', SLOW, async () => {
  const { cluster, strong, archive, moment, restore } = await archivingNode();
  const clients = [cluster.client(0, 0), cluster.client(0, 2), strong];
  for (const client of clients) await client.set('large', randomBytes(1 << 20));
  await moment();
  const before = bytesIn(archive);
  for (const client of clients) await client.expire('large', 100_000);
  await strong.setbit('large', 4e6, 1);
  await strong.append('large', 'end');
  const [time, value] = [await moment(), await strong.getBuffer('large')];
  expect(bytesIn(archive) - before).toBeLessThan(500_000);
  await strong.flushall();
  await restore(time);
  expect((await strong.getBuffer('large'))!.equals(value!)).toBe(true);
});

it('archives no users, and leaves nothing behind once it is turned off', SLOW, async () => {
  const { node, strong, data, archive, moment } = await archivingNode();
  await strong.call('ACL', 'SETUSER', 'some-user', 'on', '>password');
  await strong.set('some-key', 1);
  await moment();
  await node.end('SIGKILL');
  const content = globSync(`${archive}/n1/*/*.log`)
    .map(path => readArchiveFile(path).entries().bytes)
    .join();
  expect([content.includes('some-key'), content.includes('some-user')]).toEqual([true, false]);

  const plain = await startCluster(1, ['--data-dir', data]);
  await until('the spool is gone', () => !readdirSync(join(data, 'store')).includes('unarchived'));
  expect(await archiveInfo(plain.port, 'lag_ms')).toBeUndefined();
});

it('takes nothing from a node that has left, and still archives its stale keys', SLOW, async () => {
  const { cluster, strong, archive, moment, restore } = await archivingNode();
  const other = await cluster.add('n2', [ON_DISK, '--archive-dir', archive, '--shutdown-timeout', '1m']);
  await cluster.untilWhole();
  await until('n2 has a base', async () => Number(await archiveInfo(other.port, 'last_time_ms')) > 0);
  await until('n2 has left', async () => (await other.cli('leave')).status === 0);
  await until('n1 knows that', async () => !(await nodesSeenBy(strong)).has('n2'));
  const time = await moment();
  await other.end('SIGTERM');
  expect((await restore(time, '--overwrite')).stdout).toContain(`restoring ${time} from n1\n`);
});

it('restores search indexes and change feeds, and repeats no event', SLOW, async () => {
  const { strong, moment, restore } = await archivingNode();
  await strong.call('COTERIE', 'SETFEED', 'changes', 'MAXLEN', 100, 'PREFIX', 'user:');
  await strong.call('FT.CREATE', 'users', 'PREFIX', 1, 'user:', 'SCHEMA', 'name', 'TEXT');
  await strong.hset('user:1', 'name', 'Ada');
  const time = await moment();
  await strong.hset('user:2', 'name', 'Ada');
  await strong.call('COTERIE', 'DELFEED', 'changes');
  await strong.flushall();
  expect(await restore(time)).toMatchObject({ status: 0, stderr: '' });
  await strong.hset('user:3', 'name', 'Grace');
  expect(String(await strong.xrange('changes', '-', '+')).match(/user:\d/g)).toEqual(['user:1', 'user:3']);
  const search = async (): Promise<string> => String(await strong.call('FT.SEARCH', 'users', 'Ada', 'NOCONTENT'));
  await until('the index has the key', async () => (await search()).includes('user:1'));
  expect(await search()).not.toContain('user:2');
});
