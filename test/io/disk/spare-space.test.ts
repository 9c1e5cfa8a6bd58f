import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { FileDisk } from '../../../src/io/disk/file-disk.ts';
import { SpareSpace } from '../../../src/io/disk/space/spare-space.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { mayMount, SmallFileSystem } from '../../support/small-file-system.ts';

const RESERVED = 'reserved for the data directory';

function volumeOf(bytes: number): string {
  const volume = new SmallFileSystem(join(temporaryDir(), 'volume'), bytes);
  onTestFinished(() => volume.unmount());
  return volume.path;
}

describe('A job that writes files', () => {
  it('counts its own writes, and notices when the store needs more', () => {
    let spareBytes = 100;
    const space = new SpareSpace(temporaryDir(), temporaryDir(), () => spareBytes);
    space.take(60);
    expect(() => space.take(41)).toThrow(RESERVED);
    space.take(30);
    spareBytes = 9;
    expect(() => space.take(10)).toThrow(RESERVED);
  });

  it.runIf(mayMount)('is not limited on another volume', () => {
    expect(() => new SpareSpace(volumeOf(100 << 20), volumeOf(50 << 20), () => -1).take(1)).not.toThrow();
  });

  it.runIf(mayMount)("is limited on another device that takes its space from the store's", () => {
    const store = volumeOf(50 << 20);
    for (const name of ['lower', 'upper', 'work', 'overlay']) mkdirSync(join(store, name));
    const options = 'lowerdir=lower,upperdir=upper,workdir=work';
    execFileSync('mount', ['-t', 'overlay', '-o', options, 'none', 'overlay'], { cwd: store });
    const overlay = join(store, 'overlay');
    expect(statSync(overlay).dev).not.toBe(statSync(store).dev);
    expect(() => new SpareSpace(overlay, store, () => 0).take(1)).toThrow(RESERVED);
  });
});

it.runIf(mayMount)('A backup that would fit on the volume fails if the store needs the space', async () => {
  const volume = volumeOf(32 << 20);
  const disk = (await FileDisk.open(join(volume, 'store'))) as FileDisk;
  onTestFinished(() => new Promise<void>(resolve => disk.close(() => resolve())));
  for (let key = 1; key <= 13; key++) {
    disk.put(Uint8Array.of(key), Buffer.alloc(1 << 20));
    await new Promise(resolve => disk.flush(resolve));
  }
  const backUp = (to: string) => new Promise(resolve => disk.backup(join(to, 'backup'), resolve));
  expect(await backUp(volume)).toEqual({ kind: 'full', message: expect.stringContaining(RESERVED) });
  expect(readdirSync(volume)).toEqual(['store']);
  expect(await backUp(temporaryDir())).toBeUndefined();
});
