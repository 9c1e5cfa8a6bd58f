// @module-tag slow

import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { RdbFileOutput } from '../../src/protocol/rdb/file-output.ts';
import { coterie, failure, startCoterie } from '../cli/coterie-process.ts';
import { aofOf, emptyRdbOf, run, ServerProcess, temporaryDir } from '../cli/server-process.ts';
import { hasRedis } from '../commands/redis-process.ts';
import { startRedis } from '../migration/redis-server.ts';
import { recordOf } from '../protocol/rdb/redis-records.ts';
import { freePorts } from '../support/free-ports.ts';
import { DEADLINE_MS } from '../support/until.ts';
import { PRESET, sharedCluster } from './test-cluster.ts';

const BOOKS = [
  'HSET b:1 title dune year 1965',
  'FT.CREATE bücher PREFIX 1 b: SCHEMA title TEXT',
  'FT.ALTER bücher SCHEMA ADD year NUMERIC',
  'FT.ALIASADD shelf bücher',
];
const SEARCH = 'FT.SEARCH shelf @year>1960 NOCONTENT DIALECT 2';
const FOUND = [1, 'b:1'];

/** `BOOKS` among other changes, under the names that Redis logs. */
const LOGGED = aofOf(
  'SELECT 0',
  'FT._CREATEIFNX old SCHEMA title TAG',
  'FT._ALIASADDIFNX shelf old',
  '_FT._CREATEIFNX bücher PREFIX 1 b: SCHEMA title TEXT',
  'HSET b:1 title dune year 1965',
  'FT._ALTERIFNX bücher SCHEMA ADD year NUMERIC',
  'FT._ALTERIFNX bücher SCHEMA ADD year NUMERIC',
  'FT.ALIASUPDATE shelf bücher',
  'FT._DROPINDEXIFX old _FORCEKEEPDOCS',
  'FT._DROPINDEXIFX absent _FORCEKEEPDOCS',
  'FT._ALIASDELIFX absent',
  'FT._CREATEIFNX shapes SCHEMA area GEOSHAPE',
  'FT.SYNUPDATE bücher group a b',
);
const REFUSALS = [
  'search index "stack" of database 0 (its encoding version is 99, and this release reads 17 to 27)',
  'FT.CREATE "shapes" (ERR GEOSHAPE is not supported)',
  'FT.SYNUPDATE "bücher" (ERR FT.SYNUPDATE is not supported)',
];

/** An index of an unknown version, and the empty list of dictionaries that Redis Stack always writes. */
const STACK_RDB = Buffer.concat([
  emptyRdbOf('7.4.0').subarray(0, -9),
  recordOf('ft_index0', 99, 'stack 51'),
  recordOf('scdtype00', 1),
  emptyRdbOf('7.4.0').subarray(-9),
]);

const cluster = sharedCluster(1, PRESET);
beforeEach(() => run(cluster.port, 'FLUSHALL'));

it('an index alone is an unsaved change, and comes back from dump.rdb', async () => {
  const [dir, other, [own]] = [temporaryDir(), temporaryDir(), await freePorts(1)];
  const first = await new ServerProcess(dir, own!, '--save', '3600', '1').ready();
  const replies = await run(own!, 'SELECT 5', ...BOOKS.toSpliced(1, 0, 'SAVE'), 'INFO persistence');
  expect(replies.at(-1)).toMatch(/rdb_changes_since_last_save:[1-9]/);
  await first.end('SIGTERM');
  copyFileSync(join(dir, 'dump.rdb'), join(other, 'dump.rdb'));
  await new ServerProcess(other, own!).ready();
  expect(await run(own!, 'FT._LIST', 'SELECT 5', SEARCH)).toEqual([[], 'OK', FOUND]);
});

it('an import maps the database of an index, accepts an equal one, and replaces no other index or alias', async () => {
  const path = join(temporaryDir(), 'export.rdb');
  await run(cluster.port, 'SELECT 1', ...BOOKS, 'SELECT 2', ...BOOKS, 'SELECT 3', ...BOOKS, 'SELECT 4', ...BOOKS);
  await cluster.cli('export', path, '--map', '1=0,2=2,3=3,4=4');
  await run(cluster.port, 'SELECT 6', 'FT.CREATE bücher SCHEMA x TAG', 'SELECT 7', 'FT.CREATE shelf SCHEMA x TAG');
  expect(await cluster.cli('import', path, '--map', '0=5,2=2,3=6,4=7')).toMatchObject({
    status: 1,
    stderr:
      'coterie: not imported: search index "bücher" of database 3 (the name is in use, with another definition)\n' +
      'coterie: not imported: alias "shelf" of search index "bücher" of database 4 (Alias conflicts with an existing index name)\n',
  });
  expect(await run(cluster.port, 'SELECT 5', SEARCH)).toEqual(['OK', FOUND]);
  expect(await run(cluster.port, 'SELECT 6', 'DBSIZE', 'FT.TAGVALS bücher x')).toEqual(['OK', 1, []]);
});

it('an import creates indexes and aliases when the keys have filled the memory', async () => {
  const path = join(temporaryDir(), 'export.rdb');
  await run(cluster.port, ...BOOKS.slice(1));
  await cluster.cli('export', path);
  await run(cluster.port, 'FLUSHALL', BOOKS[0]!, 'SETRANGE filler 1100000 x');
  expect(await run(cluster.port, 'CONFIG SET maxmemory 1mb', 'SET a b')).toEqual([
    'OK',
    expect.stringMatching(/^-OOM/),
  ]);
  const imported = await cluster.cli('import', path);
  await run(cluster.port, 'CONFIG SET maxmemory 0');
  expect(imported).toMatchObject({ status: 0, stderr: '' });
  expect(await run(cluster.port, SEARCH)).toEqual([FOUND]);
});

it.runIf(hasRedis())('Redis loads a file with indexes, and an export names those that Redis refuses', async () => {
  const dir = temporaryDir();
  await run(cluster.port, ...BOOKS);
  await cluster.cli('export', join(dir, 'dump.rdb'));
  const redis = await startRedis(['--dir', dir]);
  expect(await run(redis.port, 'DEL b:1')).toEqual([1]);
  expect(await cluster.cli('export', redis.url)).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('1 keys'),
    stderr: expect.stringMatching(/not exported: search index "bücher" .* unknown command 'FT.CREATE'/),
  });
});

it('a file of Redis brings its indexes, aliases and template hashes, at a start and in an import', async () => {
  const [dir, [own]] = [temporaryDir(), await freePorts(1)];
  const rule = 'HASH 1 b: 0 0 0 0 1 0 0';
  const indexes = [
    `shapes 0x53 1 area 0 32 0 0 1 ${rule} 0 0`,
    `books 0x153 1 year 0 2 0 0 ${rule} 2 a 1 g b 1 g 0 1 shelf`,
  ];
  const items = [
    '\xf2\x09\x01\x04year\xfe\0',
    // Redis Enterprise's opcodes 121 and 107.
    '\x79\x05\x6b\x3c',
    '\x20\x03b:1\x09\x041965',
    '\x1e\x03b:2\x0b\x0b\0\0\0\x02\0\x09\x01\x07\x01\xff',
    '\xff\0\0\0\0\0\0\0\0',
  ];
  const parts = [
    Buffer.from('REDIS0015'),
    recordOf('ft_index0', 27, ...indexes),
    Buffer.from(items.join(''), 'latin1'),
  ];
  writeFileSync(join(dir, 'dump.rdb'), Buffer.concat(parts));
  expect(await cluster.cli('import', join(dir, 'dump.rdb'))).toMatchObject({
    status: 1,
    stderr:
      'coterie: not imported: 2 synonyms of search index "books" of database 0 (synonyms are not supported)\n' +
      'coterie: not imported: search index "shapes" of database 0 (ERR GEOSHAPE is not supported)\n',
  });
  const server = await new ServerProcess(dir, own!).ready();
  await expect.poll(() => server.stdout.match(/not loaded: /g), { timeout: DEADLINE_MS }).toHaveLength(2);
  for (const each of [cluster.port, own!])
    expect(await run(each, 'FT._LIST', SEARCH, 'HGET b:2 year')).toEqual([['books'], FOUND, '7']);
});

it('a save and an export name a key for which Redis would refuse the file', async () => {
  const [dir, [own]] = [temporaryDir(), await freePorts(1)];
  const server = await new ServerProcess(dir, own!).ready();
  await run(own!, `JSON.SET deep $ ${'['.repeat(128)}${']'.repeat(128)}`, 'SAVE');
  await expect.poll(() => server.stdout, { timeout: DEADLINE_MS }).toMatch(/deep.* of 128 levels/);
  const path = join(temporaryDir(), 'export.rdb');
  expect(await coterie(['export', path, '-p', `${own}`])).toMatchObject({
    status: 0,
    stderr: 'coterie: Redis would refuse this file: the key "deep" of database 0 is a JSON document of 128 levels\n',
  });
  expect(await cluster.cli('import', path)).toMatchObject({ status: 0, stderr: '' });
});

it('an append-only file is loaded and imported with its indexes, and the others are named', async () => {
  const [dir, [own]] = [temporaryDir(), await freePorts(1)];
  writeFileSync(join(dir, 'appendonly.aof'), Buffer.concat([STACK_RDB, LOGGED]));
  expect(await cluster.cli('import', join(dir, 'appendonly.aof'))).toMatchObject(
    failure(REFUSALS.map(what => `coterie: not imported: ${what}\n`).join('')),
  );
  const server = await new ServerProcess(dir, own!, '--appendonly', 'yes').ready();
  expect(server.stdout.match(/not loaded: /g)).toHaveLength(REFUSALS.length);
  for (const each of [cluster.port, own!]) expect(await run(each, 'FT._LIST', SEARCH)).toEqual([['bücher'], FOUND]);
});

it('a followed stream changes indexes, and continues after one that is refused', async () => {
  const header = new RdbFileOutput(11);
  header.addIndex({ db: 0, name: 'first', args: ['SCHEMA', 'x', 'TAG'], aliases: [] });
  const snapshot = Buffer.concat([header.take(), STACK_RDB.subarray(9)]);
  const sync = Buffer.concat([
    Buffer.from(`+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${snapshot.length}\r\n`),
    snapshot,
    LOGGED,
  ]);
  // Plays Redis Stack, which the tests do not have.
  const master = createServer(socket =>
    socket
      .on('data', request => request.includes('ACK') || socket.write(request.includes('PSYNC') ? sync : '+OK\r\n'))
      .on('error', () => {}),
  ).listen(0, '127.0.0.1');
  await once(master, 'listening');
  const url = `redis://127.0.0.1:${(master.address() as AddressInfo).port}`;
  const follower = startCoterie(['import', '--follow', url, '-p', `${cluster.port}`]);
  onTestFinished(() => void master.close());
  for (const what of REFUSALS) await expect.poll(() => follower.stderr, { timeout: DEADLINE_MS }).toContain(what);
  expect(await run(cluster.port, 'FT._LIST', SEARCH)).toEqual([['first', 'bücher'], FOUND]);
});
