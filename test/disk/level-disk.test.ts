// @module-tag slow
import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { ClassicLevel } from 'classic-level';
import { expect, it, onTestFinished, vi } from 'vitest';
import { LevelDisk } from '../../src/io/disk/level-disk.ts';
import { withChecksum } from '../../src/io/disk/stored-value.ts';
import { segmentPath, segmentsIn } from '../../src/io/disk/wal-segment.ts';
import type { DiskFailure } from '../../src/ports/disk.ts';
import { mayMount, SmallFileSystem } from '../support/small-file-system.ts';
import { type DiskBench, describeDisk } from './conformance.ts';

describeDisk(
  'LevelDisk',
  async (): Promise<DiskBench> => {
    const root = mkdtempSync(join(tmpdir(), 'level-disk-'));
    const at = (name: string) => join(root, name);
    const raw = async (name: string, change: (db: ClassicLevel<Uint8Array, Uint8Array>) => Promise<void>) => {
      // Opening moves the WAL's contents into LevelDB.
      const disk = await LevelDisk.open(at(name));
      if (disk instanceof LevelDisk) await new Promise(resolve => disk.close(resolve));
      const options = { keyEncoding: 'view', valueEncoding: 'view', compression: false };
      const db = new ClassicLevel<Uint8Array, Uint8Array>(at(name), options);
      await db.open();
      await change(db);
      await db.close();
    };
    return {
      open: name => LevelDisk.open(at(name)),
      // What a kill leaves: the files as they are at that moment.
      crash: async (name, disk) => {
        cpSync(at(name), at(`${name}.left`), { recursive: true });
        await new Promise(resolve => disk.close(resolve));
        rmSync(at(name), { recursive: true });
        renameSync(at(`${name}.left`), at(name));
      },
      damage: (name, key) =>
        raw(name, async db => {
          const stored = Buffer.from((await db.get(key))!);
          stored[0]! ^= 1;
          await db.put(key, stored);
        }),
      tear: async name => {
        const log = segmentPath(at(name), segmentsIn(at(name)).at(-1)!);
        const end = readFileSync(log).findLastIndex(byte => byte !== 0);
        truncateSync(log, end - 3);
      },
      pathOf: at,
      setSchemaVersion: (name, version) =>
        raw(name, async db => {
          const key = Buffer.from('\0schema');
          await db.put(key, withChecksum(key, Buffer.of(version)));
        }),
      pass: () => {},
      end: async () => {
        rmSync(root, { recursive: true });
      },
    };
  },
  false,
);

const MIB = 1 << 20;

it.skipIf(!mayMount)('a full LevelDisk reports that it is full until all pending writes are durable', async () => {
  const root = mkdtempSync(join(tmpdir(), 'level-disk-full-'));
  const small = new SmallFileSystem(join(root, 'small'), 64 * MIB);
  onTestFinished(() => {
    small.unmount();
    rmSync(root, { recursive: true });
  });
  const ballast = join(small.path, 'ballast');
  writeFileSync(ballast, Buffer.alloc(56 * MIB));
  const disk = (await LevelDisk.open(join(small.path, 'store'))) as LevelDisk;
  onTestFinished(() => new Promise<void>(resolve => disk.close(() => resolve())));
  disk.put(Buffer.from('large'), Buffer.alloc(24 * MIB));
  expect(await new Promise(resolve => disk.flush(resolve))).toMatchObject({ kind: 'full' });
  // First there is space for LevelDB, but not for the value.
  for (const [ballastBytes, outcome] of [
    [48 * MIB, 'full'],
    [0, undefined],
  ] as const) {
    truncateSync(ballast, ballastBytes);
    let retried: { failure: DiskFailure | undefined } | undefined;
    disk.retry(failure => {
      retried = { failure };
    });
    while (retried === undefined) {
      expect(disk.failure, `with ${ballastBytes} bytes of ballast`).toMatchObject({ kind: 'full' });
      await turn();
    }
    expect([retried.failure?.kind, disk.failure?.kind]).toEqual([outcome, outcome]);
  }
  expect(disk.pendingBytes).toBe(0);
});

it('a closed LevelDisk writes nothing', async () => {
  const root = mkdtempSync(join(tmpdir(), 'level-disk-closed-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const disk = (await LevelDisk.open(root)) as LevelDisk;
  await new Promise(resolve => disk.close(resolve));
  const done = vi.fn();
  disk.put(Buffer.from('late'), Buffer.from('write'));
  disk.flush(done);
  await turn();
  expect([done.mock.calls, disk.failure]).toEqual([[], undefined]);
});
