import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { BackupDirectory } from '../../src/io/backup-directory.ts';
import { FileDisk } from '../../src/io/disk/file-disk.ts';
import type { BackupResult } from '../../src/lib/ports/disk.ts';
import { SLOW } from '../support/long.ts';
import { mayMount, SmallFileSystem } from '../support/small-file-system.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

let root: string;
let disk: FileDisk;
beforeEach(async () => {
  root = temporaryDirectory();
  disk = (await FileDisk.open(join(root, 'data'))) as FileDisk;
  for (let i = 0; i < 6; i++) disk.put(Buffer.of(3, i), Buffer.alloc(1 << 20, i));
  await new Promise(resolve => disk.flush(resolve));
});
afterEach(async () => {
  await new Promise(resolve => disk.close(resolve));
  rmSync(root, { recursive: true });
});

const make = (directory: BackupDirectory, name: string) =>
  new Promise<BackupResult>(resolve => directory.make(name, resolve));

it(
  'makes each backup at <backup-dir>/<name of the backup>/<name of the node>, by default beside the data',
  SLOW,
  async () => {
    const beside = new BackupDirectory(disk, 'n1', `${root}/data/`, undefined);
    expect(await make(beside, 'monday')).toEqual({ path: join(root, 'data-backups', 'monday', 'n1') });
    const elsewhere = new BackupDirectory(disk, 'n1', join(root, 'data'), join(root, 'copies'));
    expect(await make(elsewhere, 'monday')).toEqual({ path: join(root, 'copies', 'monday', 'n1') });
    expect(readdirSync(join(root, 'copies', 'monday'))).toEqual(['n1']);
  },
);

it('does not overwrite an existing backup', SLOW, async () => {
  const path = join(root, 'data-backups', 'monday', 'n1');
  mkdirSync(path, { recursive: true });
  writeFileSync(join(path, 'file'), 'x');
  const made = await make(new BackupDirectory(disk, 'n1', join(root, 'data'), undefined), 'monday');
  expect(made).toEqual({ error: `ERR Cannot back ${join(root, 'data')} up to ${path}: it exists` });
  expect(readdirSync(path)).toEqual(['file']);
});

it('replaces an unfinished backup of a killed process', SLOW, async () => {
  const left = join(root, 'data-backups', 'monday', '.n1.unfinished');
  mkdirSync(left, { recursive: true });
  writeFileSync(join(left, 'CURRENT'), 'MANIFEST-000099\n');
  const made = await make(new BackupDirectory(disk, 'n1', join(root, 'data'), undefined), 'monday');
  expect(made).toHaveProperty('path');
  expect(existsSync(left)).toBe(false);
});

it.each(['../x', 'a/b', '..', ''])('fails an assertion for the name %j', SLOW, name => {
  expect(() => new BackupDirectory(disk, 'n1', 'data', root).make(name, () => {})).toThrow('not an identifier');
});

it.skipIf(!mayMount)('removes a backup for which there is no space, and the node keeps running', async () => {
  const small = new SmallFileSystem(join(root, 'small'), 2 << 20);
  try {
    const directory = new BackupDirectory(disk, 'n1', join(root, 'data'), join(small.path, 'copies'));
    expect(await make(directory, 'monday')).toEqual({
      error: expect.stringMatching(/^ERR .*no space left on device/),
    });
    expect(readdirSync(join(small.path, 'copies'))).toEqual([]);
    expect(disk.failure).toBeUndefined();
    disk.put(Buffer.of(3, 99), Buffer.of(1));
    expect(await new Promise(resolve => disk.flush(resolve))).toBeUndefined();
  } finally {
    small.unmount();
  }
});
