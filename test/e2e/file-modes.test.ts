import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/io/startup/start-node.ts';
import { coterie } from '../cli/coterie-process.ts';
import { run, startWithFile, temporaryDir } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';

/** The files with content that a user can read whose permission bits are at this position of the mode. */
function readableBy(shift: 0 | 3, root: string, directory = root): string[] {
  return readdirSync(directory).flatMap(name => {
    const path = join(directory, name);
    const stats = statSync(path, { throwIfNoEntry: false });
    const bits = (stats?.mode ?? 0) >> shift;
    if (stats?.isDirectory()) return bits & 0o5 ? readableBy(shift, root, path) : [];
    return bits & 0o4 && stats!.size > 0 ? [relative(root, path)] : [];
  });
}

const [OTHERS, GROUP] = [0, 3] as const;

let umask: number;
beforeEach(() => {
  umask = process.umask(0o022);
});
afterEach(() => void process.umask(umask));

it('Other users cannot read the store, backups and archive of an embedded node, and its group can', SLOW, async () => {
  const root = temporaryDir();
  // As with mounted volumes, the directories exist.
  const [data, backups, archive] = [join(root, 'data'), join(root, 'backups'), join(root, 'archive')];
  for (const path of [data, backups, archive]) mkdirSync(path);
  const settings = { name: 'n1', port: 0, 'data-dir': data, 'backup-dir': backups, 'archive-dir': archive };
  const node = await startNode(settings, { info() {}, warn() {}, error() {} });
  onTestFinished(() => node.stop());
  const port = String(node.client.port);
  await until('the node serves', async () => (await run(node.client.port, 'SET k v'))[0] === 'OK');
  expect(await coterie(['backup', '-p', port, 'first'])).toMatchObject({ status: 0 });
  await until('the archive has begun', () => readableBy(GROUP, archive).length > 0);
  await node.stop();
  expect(readableBy(OTHERS, root)).toEqual([]);
  for (const path of [data, backups, archive]) expect(readableBy(GROUP, path)).not.toEqual([]);
});

it('Other users cannot read what a server saves, nor its configuration once that has a password', SLOW, async () => {
  const dir = temporaryDir();
  const [port] = (await freePorts(1)) as [number];
  const file = join(dir, 'redis.conf');
  writeFileSync(file, `dir ${dir}\nport ${port}\nappendonly yes\naclfile users.acl\n`);
  writeFileSync(join(dir, 'users.acl'), 'user ann on nopass\n');
  chmodSync(file, 0o664);
  await startWithFile(file);
  expect(await run(port, 'SET k v', 'SAVE', 'CONFIG SET timeout 9', 'CONFIG REWRITE')).toEqual(Array(4).fill('OK'));
  expect(readableBy(OTHERS, dir)).toEqual(['redis.conf', 'users.acl']);
  expect(await run(port, 'CONFIG SET requirepass p', 'ACL SAVE', 'CONFIG REWRITE')).toEqual(Array(3).fill('OK'));
  expect(readableBy(OTHERS, dir)).toEqual([]);
  expect(readableBy(GROUP, dir)).toContain('dump.rdb');
  expect(statSync(file).mode & 0o777).toBe(0o660);
});
