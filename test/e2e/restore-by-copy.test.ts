// @module-tag slow
// @module-tag heavy

import { cpSync, globSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { MANIFEST_FILES } from '../../src/io/disk/lsm/manifest.ts';
import { run, ServerProcess, serverSite, serverSites, temporaryDir } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/until.ts';

function keptIn(dir: string): readonly Buffer[] {
  return globSync('before-coterie-*/*.rdb', { cwd: dir })
    .sort()
    .map(path => readFileSync(join(dir, path)));
}

describe('A backup that is copied into dir', () => {
  it('is restored by the flag that the refusal names, once, with the password and the old data kept', async () => {
    const { dir, port, dump, start } = await serverSite();
    const first = await start().ready();
    await run(port, 'SET k backed-up', 'SAVE', 'SET k newer', 'CONFIG SET requirepass secret');
    await first.kill();
    // It has the contents of the node's last save.
    writeFileSync(dump, readFileSync(dump));
    const flag = await start().expectRefusal('may have newer data');
    const restored = await start(...flag).ready();
    expect(await run(port, 'GET k', 'AUTH secret', 'GET k', 'SET k later')).toEqual([
      expect.stringMatching(/^-NOAUTH/),
      'OK',
      'backed-up',
      'OK',
    ]);
    expect(globSync('coterie/set-aside-*/CURRENT', { cwd: dir })).toHaveLength(1);
    await restored.kill();
    await start(...flag).ready();
    expect(await run(port, 'AUTH secret', 'GET k')).toEqual(['OK', 'later']);
  });

  it('is restored in place of an append-only file, and not under a wrong name or value', async () => {
    const { dir, port, dump, start } = await serverSite();
    const aof = ['--appendonly', 'yes'];
    const first = await start(...aof).ready();
    await run(port, 'SET k backed-up', 'SAVE');
    const backup = readFileSync(dump);
    await run(port, 'SET k newer', 'SAVE');
    await first.kill();
    writeFileSync(join(dir, 'renamed.rdb'), backup);
    await start('--dbfilename', 'renamed.rdb').expectRefusal('was saved from');
    writeFileSync(dump, backup);
    const flag = await start(...aof).expectRefusal(dump);
    expect(await start(...aof, '--restore', `${flag[1]!.slice(0, 9)}00000000`).expectRefusal(dump)).toEqual(flag);
    await start(...aof, ...flag).ready();
    expect(await run(port, 'GET k')).toEqual(['backed-up']);
    expect(globSync('before-coterie-*/appendonlydir/*', { cwd: dir })).toHaveLength(2);
  });

  it('is kept by a save, each time', async () => {
    const { dir, port, dump, start } = await serverSite();
    await start().ready();
    const backups: Buffer[] = [];
    for (const value of ['first', 'second']) {
      await run(port, `SET k ${value}`, 'SAVE');
      backups.push(readFileSync(dump));
    }
    for (const backup of backups) {
      writeFileSync(dump, backup);
      expect(await run(port, 'SAVE', 'SAVE')).toEqual(['OK', 'OK']);
    }
    expect(new Set(keptIn(dir))).toEqual(new Set(backups));
  });

  it('is restored on three nodes, although another one wrote it and the advice is followed late', async () => {
    const [a, b, c] = await serverSites();
    const nodes = await Promise.all([a, b, c].map(site => site.start().ready()));
    await run(b.port, 'SET k backed-up', 'SAVE');
    const backup = readFileSync(b.dump);
    await run(b.port, 'SET k newer', 'SAVE');
    await nodes[2]!.kill();
    writeFileSync(c.dump, backup);
    const flag = await c.start().expectRefusal('stop all nodes');
    expect(await c.start(...flag).expectRefusal('other nodes still have the old data')).toEqual(flag);
    await Promise.all(nodes.map(node => node.kill()));

    // A majority without the file forms no cluster.
    const early = [a, b].map(site => site.start(...flag, '--expect-nodes', '2'));
    await early[0]!.printed(/cannot bootstrap a cluster/);
    await Promise.all([...early, c.start(...flag)].map(node => node.ready()));
    for (const { port } of [a, b, c]) expect(await run(port, 'GET k')).toEqual(['backed-up']);
  });
});

describe('A node starts beside its own file', () => {
  it('after a move of dir, a crash during the rename, and an upgrade from 0.5.0', async () => {
    const { dir, port, dump, start } = await serverSite();
    const recordPath = join(dir, 'coterie/saves.json');
    const readRecord = () => JSON.parse(readFileSync(recordPath, 'utf8'));
    const expectStart = async (at = dir) => {
      const server = await new ServerProcess(at, port).ready();
      expect(await run(port, 'GET k', 'SAVE')).toEqual(['newer', 'OK']);
      expect(keptIn(at)).toEqual([]);
      await server.kill();
    };
    const first = await start().ready();
    await run(port, 'SET k saved', 'SAVE', 'SET k newer');
    await first.kill();

    const moved = temporaryDir();
    cpSync(dir, moved, { recursive: true });
    const seconds = Math.floor(statSync(dump).mtimeMs / 1000);
    utimesSync(join(moved, 'dump.rdb'), seconds, seconds);
    await expectStart(moved);

    const record = readRecord();
    const unrenamed = { ...record.files[0], fingerprint: '0'.repeat(32) };
    writeFileSync(recordPath, JSON.stringify({ ...record, files: [unrenamed, ...record.files] }));
    await expectStart();

    const { cluster, files } = readRecord();
    const rdb = { path: '../dump.rdb', fingerprints: [files[0].fingerprint] };
    const aof = { path: '../appendonlydir/appendonly.aof.coterie.base.rdb', fingerprints: [] };
    writeFileSync(recordPath, JSON.stringify({ cluster, rdb, aof }));
    rmSync(join(dir, 'coterie/member'));
    await expectStart();
  });

  it('if another node of its cluster shares dir and has saved last', async () => {
    const [ports, dir] = [await freePorts(4), temporaryDir()];
    const seeds = ports.slice(2).map(port => `127.0.0.1:${port}`);
    const start = (i: number) =>
      new ServerProcess(dir, ports[i]!, '--data-dir', `n${i}`, '--bus-port', `${ports[2 + i]}`, '--join', seeds.join());
    const nodes = await Promise.all([0, 1].map(i => start(i).ready()));
    for (const i of [0, 1, 0, 1]) expect(await run(ports[i]!, 'INCR n', 'SAVE')).toEqual([expect.any(Number), 'OK']);
    await nodes[0]!.kill();
    await start(0).ready();
    expect(keptIn(dir)).toEqual([]);
  });
});

describe('A single server with a damaged store', () => {
  function flipBit(store: string, kind: RegExp): void {
    const path = join(store, readdirSync(store).find(name => kind.test(name))!);
    const bytes = readFileSync(path);
    bytes[bytes.length >> 1]! ^= 0x10;
    writeFileSync(path, bytes);
  }

  /** Its store has a table, and a key that dump.rdb lacks. */
  async function stoppedServer() {
    const made = await serverSite();
    for (const commands of [['SET k saved', 'SAVE'], ['SET later 1']]) {
      const server = await made.start().ready();
      await run(made.port, ...commands);
      await server.kill();
    }
    return { ...made, store: join(made.dir, 'coterie/store') };
  }

  it.each([
    ['manifests', (store: string) => [/^MANIFEST$/, /^MANIFEST\.copy$/].map(name => flipBit(store, name))],
    ['directory', (store: string) => rmSync(store, { recursive: true })],
  ])('(%s) refuses to start each time, and restores dump.rdb with the flag that it names', async (_, damage) => {
    const { port, store, start } = await stoppedServer();
    damage(store);
    const flag = await start().expectRefusal('is damaged');
    expect(await start().expectRefusal('is damaged')).toEqual(flag);
    await start(...flag).ready();
    expect(await run(port, 'GET k')).toEqual(['saved']);
  });

  it('refuses to start if entries may be missing, and keeps the others with salvage', async () => {
    const { port, store, start } = await stoppedServer();
    writeFileSync(join(store, 'lost'), 'wal-1 is missing');
    for (let i = 0; i < 2; i++) await start().expectRefusal('--salvage yes');
    await start('--salvage', 'yes').ready();
    expect(await run(port, 'MGET k later')).toEqual([['saved', '1']]);
  });
});

it('Nodes whose stores are all damaged form no empty cluster', async () => {
  const ports = await freePorts(4);
  const dirs = [temporaryDir(), temporaryDir()];
  const seeds = ports.slice(2).map(port => `127.0.0.1:${port}`);
  const start = (i: number, ...more: readonly string[]) =>
    new ServerProcess(dirs[i]!, ports[i]!, '--bus-port', `${ports[2 + i]}`, '--join', seeds.join(), ...more);
  const nodes = await Promise.all([0, 1].map(i => start(i).ready()));
  await Promise.all(nodes.map(node => node.kill()));
  for (const dir of dirs)
    for (const name of MANIFEST_FILES) writeFileSync(join(dir, 'coterie/store', name), 'nonsense');
  await Promise.all([0, 1].map(i => start(i).printed(/waits for a member that has it[\s\S]*listening/)));
  await until('clients learn why', async () => /has lost its data/.test(String(await run(ports[0]!, 'GET k'))));
});
