import fs, { readdirSync, readFileSync, readlinkSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FileDisk } from '../../../src/io/disk/file-disk.ts';
import { DataDir, DataDirError } from '../../../src/io/startup/data-dir.ts';
import { LostDataError, loadNode } from '../../../src/io/startup/load-node.ts';
import type { Disk } from '../../../src/lib/ports/disk.ts';
import type { Log } from '../../../src/lib/ports/log.ts';
import type { Node } from '../../../src/node/node.ts';
import type { DiskProblem } from '../../../src/node/persistence/node-storage.ts';
import { SLOW } from '../../support/long.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const LOG: Log = { info: () => {}, warn: () => {}, error: () => {} };
const OPTIONS = { hasSeeds: true, isRestoring: false, log: LOG };

/** The part of a node that `loadNode` uses. It has read its disk. */
function nodeWith(problem: DiskProblem | undefined): Node {
  return { storage: { problem, isLoading: false } } as unknown as Node;
}

describe('loadNode', () => {
  let root: string;
  let dataDir: string;
  const disks: Disk[] = [];
  let hasSeeds: boolean;
  let mayBootstrap: boolean;

  beforeEach(() => {
    root = temporaryDirectory();
    dataDir = join(root, 'data');
    hasSeeds = true;
  });

  afterEach(async () => {
    for (const disk of disks.splice(0)) await ended(disk);
    rmSync(root, { recursive: true });
  });

  function ended(disk: Disk): Promise<unknown> {
    return new Promise(resolve => disk.close(resolve));
  }

  /** Loads nodes that find this on their disks, one after another. */
  async function load(...found: (DiskProblem | undefined)[]): Promise<void> {
    await loadNode(
      new DataDir(dataDir),
      (disk, { onlyJoins }) => {
        const problem = found.shift();
        if (problem === undefined) disks.push(disk);
        mayBootstrap = !onlyJoins;
        return nodeWith(problem);
      },
      { ...OPTIONS, hasSeeds },
    );
  }

  it('creates the store in the data directory', SLOW, async () => {
    await load(undefined);
    expect(readdirSync(dataDir)).toEqual(['store']);
  });

  it('makes the name of each new directory durable', async () => {
    const synced: string[] = [];
    const { fsyncSync } = fs;
    fs.fsyncSync = file => {
      synced.push(readlinkSync(`/proc/self/fd/${file}`));
      fsyncSync(file);
    };
    syncBuiltinESMExports();
    try {
      dataDir = join(root, 'a', 'b', 'c');
      await load(undefined);
    } finally {
      fs.fsyncSync = fsyncSync;
      syncBuiltinESMExports();
    }
    expect(synced).toEqual(expect.arrayContaining([root, join(root, 'a'), join(root, 'a', 'b')]));
  });

  it('sets a store aside within the data directory, which may be a volume that cannot be renamed', SLOW, async () => {
    await load(undefined);
    await ended(disks.pop()!);
    const { ino } = statSync(dataDir);
    await load({ found: 'corrupt', reason: 'something is gone' }, undefined);
    expect(statSync(dataDir).ino).toBe(ino);
    expect(readdirSync(dataDir)).toEqual(['member', expect.stringMatching(/^set-aside-\d+$/), 'store']);
  });

  it('sets a corrupt store aside that cannot be opened', SLOW, async () => {
    await load(undefined);
    await ended(disks.pop()!);
    // Only a LevelDB cannot do without this file.
    for (const name of ['CURRENT', '000003.ldb']) writeFileSync(join(dataDir, 'store', name), 'nonsense');
    await load(undefined);
    const [, aside] = readdirSync(dataDir);
    expect(readFileSync(join(dataDir, aside!, 'CURRENT'), 'utf8')).toBe('nonsense');
  });

  it('lets a node that has lost its store only join, also after a restart', SLOW, async () => {
    await load({ found: 'corrupt', reason: 'something is gone' }, undefined);
    expect(mayBootstrap).toBe(false);
    await ended(disks.pop()!);
    await load(undefined);
    expect(mayBootstrap).toBe(false);
    await ended(disks.pop()!);
    await load({ found: 'obsolete', reason: 'it has left' }, undefined);
    expect(mayBootstrap).toBe(true);
  });

  it.each([
    ['corrupt', false, '--join'],
    ['irreplaceable', true, '--salvage yes'],
  ] as const)('leaves a store in place that is %s (seeds: %s), and names %s', async (found, seeds, flag) => {
    hasSeeds = seeds;
    const loading = load({ found, reason: 'something is gone' });
    await expect(loading).rejects.toThrow(flag);
    await expect(loading).rejects.toBeInstanceOf(LostDataError);
    expect(readdirSync(dataDir)).toEqual(['store']);
  });

  it('waits up to 3 s for another process to release the store, then fails', SLOW, async () => {
    await load(undefined);
    await expect(load(undefined)).rejects.toThrow('another process uses it');
    const waiting = load(undefined);
    await ended(disks.pop()!);
    await waiting;
  });

  it('reports an error of the operating system in one line', async () => {
    writeFileSync(dataDir, '');
    await expect(load(undefined)).rejects.toThrow(/^the data-dir \S+ cannot be used: EEXIST: .*$/);
    rmSync(dataDir);
    const removing = loadNode(
      new DataDir(dataDir),
      () => {
        rmSync(join(dataDir, 'store'), { recursive: true });
        return nodeWith({ found: 'corrupt', reason: 'something is gone' });
      },
      OPTIONS,
    );
    await expect(removing).rejects.toThrow(/^the data-dir \S+ cannot be used: ENOENT: .* rename .*$/);
    await expect(removing).rejects.toBeInstanceOf(DataDirError);
  });

  it('refuses a data directory that is a backup or a store itself, and does not change it', SLOW, async () => {
    await load(undefined);
    const disk = disks[0]!;
    dataDir = join(root, 'copy');
    await new Promise(resolve => disk.backup(dataDir, resolve));
    const files = readdirSync(dataDir);
    await expect(load(undefined)).rejects.toThrow('it is a backup');
    dataDir = join(root, 'bare');
    await ended((await FileDisk.open(dataDir)) as FileDisk);
    await expect(load(undefined)).rejects.toThrow('it is itself a store');
    expect(readdirSync(join(root, 'copy'))).toEqual(files);
  });
});
