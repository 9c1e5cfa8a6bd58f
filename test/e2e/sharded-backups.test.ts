// @module-tag slow
// @module-tag heavy

import { join } from 'node:path';
import { beforeAll, beforeEach, expect, it } from 'vitest';
import { fieldOf, type Reply } from '../../src/tools/redis-client/resp-client.ts';
import { coterie } from '../cli/coterie-process.ts';
import { run } from '../cli/server-process.ts';
import { until } from '../support/until.ts';
import { proxyTo } from './request-proxy.ts';
import { reshard, shardsField, untilShards } from './shards-of.ts';
import { ON_DISK, PRESET, sharedCluster, type TestNode } from './test-cluster.ts';

const KEYS = Array.from({ length: 300 }, (_, i) => `key${i}`);
const ITEMS = Array.from({ length: 5_000 }, (_, i) => `item${i}`);
const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
const READS = [
  'DBSIZE',
  `MGET ${KEYS.join(' ')}`,
  'FCALL one 1 a',
  'FCALL one 1 b',
  'SELECT 5',
  'DBSIZE',
  'LRANGE a 0 -1',
  'LRANGE b 0 -1',
  'XRANGE s - +',
  'XINFO GROUPS s',
  'EXPIRETIME b',
  'FT.SEARCH alias * NOCONTENT',
  ...['json', 'large-json'].map(key => `JSON.GET ${key}`),
  ...['bloom', 'large-bloom'].flatMap(key => [`BF.DEBUG ${key}`, `BF.MEXISTS ${key} a b c`]),
];

const source = sharedCluster(4, ({ dir }) => ['--shards', '3', '--backup-dir', join(dir, '..')], {
  subcommand: 'server',
});
const target = sharedCluster(1, [PRESET, '--shards', '2', ON_DISK]);
/** A node that is no voter of some shard. */
let partial: TestNode;

beforeAll(async () => {
  const { port } = source;
  await untilShards(port, 3);
  await untilShards(target.port, 2);
  await source.client(0).function('LOAD', LIBRARY);
  await run(
    port,
    ...KEYS.map(key => `SET ${key} ${key}`),
    'SELECT 5',
    ...['a', 'b'].map(key => `RPUSH ${key} ${ITEMS.join(' ')}`),
    'EXPIREAT b 9000000000',
    'XADD s 1-1 f v',
    'XGROUP CREATE s g 0',
    'JSON.SET json $ [1.0]',
    `JSON.SET large-json $ ${JSON.stringify(ITEMS)}`,
    'FT.CREATE numbers ON JSON PREFIX 1 json SCHEMA $[0] AS first NUMERIC',
    'FT.ALIASADD alias numbers',
    'BF.ADD bloom a',
    'BF.INSERT large-bloom CAPACITY 1000000 ITEMS a b',
  );
});
beforeEach(async () => {
  await run(target.port, 'FLUSHALL', 'FUNCTION FLUSH');
  const shards = (await shardsField(source.port, 'shards')) as Reply[];
  const votes = ({ name }: TestNode): number =>
    shards.filter(shard => String(fieldOf(shard, 'voters')).includes(name)).length;
  partial = source.nodes.toSorted((a, b) => votes(a) - votes(b))[0]!;
  expect(votes(partial)).toBeLessThan(shards.length);
});

async function expectCopy(command: string, ...args: readonly string[]): Promise<void> {
  const { status, stdout, stderr } = await target.cli(command, ...args);
  expect([status, stdout], stderr).toEqual([
    0,
    expect.stringMatching(/^keyspace 0 \S+ 300 keys\nkeyspace 5 \S+ 7 keys\n/),
  ]);
  const { port } = source.nodes.find(({ isRunning }) => isRunning)!;
  expect(await run(target.port, ...READS)).toEqual(await run(port, ...READS));
}

it('the backups of all nodes restore a sharded keyspace, and those that lack slots are refused', async () => {
  expect(await partial.cli('backup', '--all', 'all')).toMatchObject({ status: 0 });
  const pathOf = ({ name }: TestNode): string => join(source.directory, 'all', name);
  expect(await target.cli('restore', '--from', pathOf(partial))).toEqual({
    status: 1,
    stdout: '',
    stderr: expect.stringMatching(/^coterie: the backups lack slots [-,\d]+ of keyspace 0: add those of n.*\n$/),
  });
  expect(await target.cli('restore', '--partial', '--from', pathOf(partial))).toEqual({
    status: 1,
    stdout: expect.stringContaining('left out'),
    stderr: expect.stringContaining('the backups lack slots'),
  });
  await expectCopy('restore', '--from', ...source.nodes.map(pathOf));
  await run(target.port, 'SELECT 5', 'FT.ALTER numbers SCHEMA ADD $[1] NUMERIC');
  expect(await target.cli('restore', '--from', ...source.nodes.map(pathOf))).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('not restored: search index "numbers" of database 5 (the name is in use'),
  });
});

it('a node that lacks shards exports all of them', async () => {
  const path = join(source.directory, 'export.rdb');
  expect(await partial.cli('export', path)).toMatchObject({ status: 0 });
  await expectCopy('import', path);
});

it('a node that lacks shards is the source of an import', () =>
  expectCopy('import', `redis://127.0.0.1:${partial.port}`));

it('a backup fails if slots have moved meanwhile', async () => {
  const { port } = target;
  const proxy = await proxyTo(port, 'BACKUP', async (batch, node) => {
    await reshard(port, 3);
    node.write(batch);
  });
  expect(await coterie(['backup', '-p', `${proxy}`, 'moved'])).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/^coterie: keyspace 0 was being resharded/),
  });
});

it('a node that lacks shards saves all of them, counts their changes, and saves them again when it stops', async () => {
  const path = join(source.directory, partial.name, 'dump.rdb');
  expect(await run(partial.port, 'SAVE')).toEqual(['OK']);
  await expectCopy('import', path);
  await run(partial.port, ...KEYS.map(key => `SET ${key} changed`));
  await until(
    'all changes are counted',
    async () =>
      Number(/rdb_changes_since_last_save:(\d+)/.exec(String(await run(partial.port, 'INFO persistence')))![1]) >=
      KEYS.length,
  );
  expect(await partial.end('SIGTERM')).toBe(0);
  expect(partial.output).not.toContain('cannot save');
  await expectCopy('import', path);
});
