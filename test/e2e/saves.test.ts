// @module-tag heavy
import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  aofOf,
  rdbOf,
  run,
  ServerProcess,
  send,
  serverSite,
  serverSites,
  temporaryDir,
} from '../cli/server-process.ts';
import { freePort } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { mayMount, SmallFileSystem } from '../support/small-file-system.ts';
import { until } from '../support/until.ts';

const STARTED = 'Background saving started';
const SHUTDOWN_FAILED = '-ERR Errors trying to SHUTDOWN. Check logs.';

async function persistence(port: number): Promise<Record<string, string>> {
  const lines = String((await run(port, 'INFO persistence'))[0]).split('\r\n');
  return Object.fromEntries(lines.map(line => line.split(':')));
}

/** The values in these tests are too short to be compressed. */
async function site() {
  const made = await serverSite();
  return {
    ...made,
    has: (value: string, path = made.dump) => existsSync(path) && readFileSync(path).includes(value),
    kept: () => globSync('before-coterie-*/**/*.*', { cwd: made.dir }).map(path => join(made.dir, path)),
  };
}

async function shutDown(server: ServerProcess, port: number, options = ''): Promise<void> {
  await expect(run(port, `SHUTDOWN ${options}`.trim())).rejects.toThrow();
  expect((await server.ended).status).toBe(0);
}

describe('coterie server', () => {
  it('writes a current dump.rdb, describes it, and keeps the imported one', async () => {
    const { dir, port, dump, start, has, kept } = await site();
    writeFileSync(dump, rdbOf('imported'));
    await start().ready();
    expect(await persistence(port)).toMatchObject({ rdb_changes_since_last_save: '0', rdb_saves: '0' });
    await run(port, 'SET a 1', 'SET b 2');
    expect(await persistence(port)).toMatchObject({ rdb_changes_since_last_save: '2' });

    expect(await run(port, 'SET k first', 'SAVE')).toEqual(['OK', 'OK']);
    expect(has('first')).toBe(true);
    const inProgress = '-ERR Background save already in progress';
    expect(await run(port, 'SET k second', 'BGSAVE', 'BGSAVE', 'SAVE')).toEqual([
      'OK',
      STARTED,
      inProgress,
      inProgress,
    ]);
    await until('it has saved', async () => (await persistence(port))['rdb_bgsave_in_progress'] === '0');
    expect(has('second')).toBe(true);
    const info = await persistence(port);
    expect(info).toMatchObject({ rdb_changes_since_last_save: '0', rdb_saves: '2', rdb_last_bgsave_status: 'ok' });
    expect(await run(port, 'LASTSAVE')).toEqual([Number(info['rdb_last_save_time'])]);
    expect(kept().map(path => readFileSync(path))).toEqual([rdbOf('imported')]);
    expect(readdirSync(dir).filter(name => name.startsWith('temp-'))).toEqual([]);

    expect(await run(port, 'MULTI', 'BGSAVE', 'SET k third', 'EXEC')).toContainEqual([
      'Background saving scheduled',
      'OK',
    ]);
    await until('the file has the whole transaction', () => has('third'));
  });

  it('follows the save rules, also for a change of functions, and those of CONFIG SET', SLOW, async () => {
    const { dir, port, start, has } = await site();
    await start('--save', '1 2', '--enable-protected-configs', 'yes').ready();
    await run(port, 'SET a 1', 'SET k first');
    await until('the rule has applied', () => has('first'));
    const other = join(dir, 'other');
    mkdirSync(other);
    const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
    const requests = [
      ['CONFIG', 'SET', 'save', '1 1', 'dir', other, 'dbfilename', 'x.rdb'],
      ['FUNCTION', 'LOAD', library],
    ];
    expect(await send(port, ...requests)).toEqual(['OK', 'lib']);
    await until('the new rule has applied', () => has('name=lib', join(other, 'x.rdb')));
    expect(has('name=lib')).toBe(false);
  });

  it('loads no stale file after a crash, and knows what the file lacks', SLOW, async () => {
    const { port, dump, start, kept } = await site();
    const first = await start().ready();
    await run(port, 'SET k saved', 'SAVE', 'SET k newer');
    await first.kill();
    const second = await start().ready();
    expect(await run(port, 'GET k', 'LASTSAVE')).toEqual(['newer', Math.floor(statSync(dump).mtimeMs / 1000)]);
    expect(await persistence(port)).toMatchObject({ rdb_changes_since_last_save: '1' });
    expect(second.stdout).not.toContain('files of Redis');
    await run(port, 'SAVE');
    expect(kept()).toEqual([]);
  });

  it('replaces the stale files in a directory of 0.4.0, which has no record of saves', SLOW, async () => {
    const { dir, port, dump, start, has, kept } = await site();
    writeFileSync(dump, rdbOf('imported'));
    const first = await start().ready();
    await run(port, 'SET k newer');
    await shutDown(first, port, 'NOSAVE');
    rmSync(join(dir, 'coterie/saves.json'));
    await start('--save', '1 1').ready();
    await until('it has saved without a further write', () => has('newer'));
    expect(kept().map(path => readFileSync(path))).toEqual([rdbOf('imported')]);
  });

  it('replaces the append-only file that it has loaded, so that no stale one is left', SLOW, async () => {
    const { dir, port, start, has, kept } = await site();
    writeFileSync(join(dir, 'appendonly.aof'), aofOf('SET k imported'));
    const args = ['--appendonly', 'yes', '--save', ''];
    const first = await start(...args).ready();
    expect(await run(port, 'SET k rewritten', 'BGREWRITEAOF', 'BGREWRITEAOF', 'BGSAVE', 'BGSAVE SCHEDULE')).toEqual([
      'OK',
      'Background append only file rewriting started',
      '-ERR Background append only file rewriting already in progress',
      expect.stringContaining('Use BGSAVE SCHEDULE'),
      'Background saving scheduled',
    ]);
    await until('both have ended', async () => (await persistence(port))['rdb_saves'] === '1');
    expect(has('rewritten', join(dir, 'appendonlydir/appendonly.aof.coterie.base.rdb'))).toBe(true);
    expect(existsSync(join(dir, 'appendonly.aof'))).toBe(false);
    expect(kept().map(path => readFileSync(path))).toEqual([aofOf('SET k imported')]);

    await run(port, 'SET k last');
    await shutDown(first, port);
    expect(has('last')).toBe(false);
    rmSync(join(dir, 'coterie'), { recursive: true });
    await start(...args).ready();
    expect(await run(port, 'GET k')).toEqual(['last']);
  });

  it.each([
    ['SIGTERM', [], true],
    ['SIGTERM', ['--shutdown-on-sigterm', 'nosave'], false],
    ['SIGTERM', ['--save', ''], false],
    ['SIGINT', ['--save', '', '--shutdown-on-sigint', 'save'], true],
    ['', [], true],
    ['NOSAVE', [], false],
    ['SAVE', ['--save', ''], true],
  ] as const)('at the shutdown "%s" with %j, saves: %s', SLOW, async (how, args, saves) => {
    const { port, start, has } = await site();
    const server = await start(...args).ready();
    await run(port, 'SET k last');
    if (how === 'SIGTERM' || how === 'SIGINT') server.child.kill(how);
    else await shutDown(server, port, how);
    expect([(await server.ended).status, has('last')]).toEqual([0, saves]);
  });

  it('honours rdbcompression', SLOW, async () => {
    const { port, start, has } = await site();
    const value = 'x'.repeat(100);
    await start('--rdbcompression', 'no').ready();
    await run(port, `SET k ${value}`, 'SAVE');
    expect(has(value)).toBe(true);
    await run(port, 'CONFIG SET rdbcompression yes', 'SAVE');
    expect(has(value)).toBe(false);
  });

  it('accepts writes after a failed background save, whatever stop-writes-on-bgsave-error says', SLOW, async () => {
    const { port, dump, start } = await site();
    const first = await start('--stop-writes-on-bgsave-error', 'yes').ready();
    mkdirSync(dump);
    expect(await run(port, 'BGSAVE')).toEqual([STARTED]);
    await first.printed(/cannot save a snapshot/);
    expect(await persistence(port)).toMatchObject({ rdb_last_bgsave_status: 'err' });
    expect(await run(port, 'SET k later')).toEqual(['OK']);
    await first.kill();
    rmSync(dump, { recursive: true });
    await start().ready();
    expect(await run(port, 'GET k')).toEqual(['later']);
  });

  it('reports a failed save, and does not stop while the file is the only copy', SLOW, async () => {
    const { dir, port, dump, start, has } = await site();
    const server = await start('--save', '', '--shutdown-on-sigterm', 'save').ready();
    mkdirSync(dump);
    const [before] = await run(port, 'LASTSAVE');
    expect(await run(port, 'SET k last', 'SAVE', 'SHUTDOWN SAVE', 'LASTSAVE')).toEqual([
      'OK',
      expect.stringMatching(/^-ERR cannot write the file: EISDIR/),
      SHUTDOWN_FAILED,
      before,
    ]);
    expect(await persistence(port)).toMatchObject({ rdb_last_bgsave_status: 'err', rdb_changes_since_last_save: '1' });
    expect(readdirSync(dir)).toEqual(['dump.rdb']);
    server.child.kill('SIGTERM');
    await server.printed(/not stopping, because the save has failed/);
    rmSync(dump, { recursive: true });
    server.child.kill('SIGTERM');
    expect([(await server.ended).status, has('last')]).toEqual([0, true]);
  });

  it.runIf(mayMount)('keeps the previous file when the disk fills up, and serves writes', SLOW, async () => {
    const port = await freePort();
    const root = temporaryDir();
    const small = new SmallFileSystem(join(root, 'small'), 1 << 20);
    onTestFinished(() => small.unmount());
    await new ServerProcess(small.path, port, '--data-dir', join(root, 'data')).ready();
    await run(port, 'SET k small', 'SAVE');
    const before = readFileSync(join(small.path, 'dump.rdb'));
    expect(await run(port, 'SETRANGE k 8000000 x', 'SAVE', 'SHUTDOWN', 'SET a 1')).toEqual([
      8_000_001,
      expect.stringContaining('no space left'),
      SHUTDOWN_FAILED,
      'OK',
    ]);
    expect([readdirSync(small.path), readFileSync(join(small.path, 'dump.rdb'))]).toEqual([['dump.rdb'], before]);
    small.resize(20 << 20);
    expect(await run(port, 'SAVE')).toEqual(['OK']);
    expect(await persistence(port)).toMatchObject({ rdb_last_bgsave_status: 'ok' });
  });

  it.runIf(mayMount).each([
    ['file', 12, []],
    ['copy for the append-only file', 22, ['--appendonly', 'yes']],
  ])('fails a save whose %s would leave too little space for the data directory', SLOW, async (_, freeMib, args) => {
    const port = await freePort();
    const small = new SmallFileSystem(join(temporaryDir(), 'small'), 100 << 20);
    onTestFinished(() => small.unmount());
    const first = await new ServerProcess(small.path, port, ...args).ready();
    await run(port, 'SETRANGE k 8000000 x');
    // The restart empties the WAL, whose size would still change.
    await shutDown(first, port, 'NOSAVE');
    await new ServerProcess(small.path, port, ...args).ready();
    const { blocks, bfree, bsize } = statfsSync(small.path);
    small.resize((blocks - bfree) * bsize + (freeMib << 20));
    expect(await run(port, 'SAVE', 'SET a 1')).toEqual([
      expect.stringContaining('reserved for the data directory'),
      'OK',
    ]);
    small.resize(100 << 20);
    expect(await run(port, 'SAVE')).toEqual(['OK']);
  });

  it.runIf(mayMount)('names the full disk in the errors of writes', SLOW, async () => {
    const port = await freePort();
    const small = new SmallFileSystem(join(temporaryDir(), 'small'), 20 << 20);
    onTestFinished(() => small.unmount());
    await new ServerProcess(small.path, port).ready();
    await until('the node has its reserve', () => globSync('**/reserve/*', { cwd: small.path }).length >= 2);
    small.fill();
    expect(await run(port, `SET k ${'x'.repeat(4 << 20)}`, 'DEL k')).toEqual([
      expect.stringMatching(/^-MISCONF No disk space for this write/),
      0,
    ]);
  });
});

it('Each of three nodes saves all writes, ignores its file when wiped, and stops without a leader', SLOW, async () => {
  const sites = await serverSites();
  const [a, , c] = sites;
  const nodes = await Promise.all(sites.map(site => site.start().ready()));
  for (const [i, { port, dump }] of sites.entries()) {
    expect(await run(sites[(i + 1) % 3]!.port, `SET k for-${i}`)).toEqual(['OK']);
    expect(await run(port, 'SAVE')).toEqual(['OK']);
    expect(readFileSync(dump).includes(`for-${i}`)).toBe(true);
  }

  await nodes[0]!.kill();
  rmSync(join(a.dir, 'coterie'), { recursive: true });
  nodes[0] = await a.start().ready();
  await until('it has the newer value', async () => (await run(a.port, 'GET k'))[0] === 'for-2');

  await Promise.all([nodes[0].kill(), nodes[1]!.kill()]);
  const before = readFileSync(c.dump);
  await shutDown(nodes[2]!, c.port);
  expect(readFileSync(c.dump)).toEqual(before);
});
