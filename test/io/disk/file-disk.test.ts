// @module-tag slow
// @module-tag heavy

import { cpSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { expect, it, onTestFinished, vi } from 'vitest';
import { FileDisk } from '../../../src/io/disk/file-disk.ts';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { segmentPath, segmentsIn } from '../../../src/io/disk/wal/wal-segment.ts';
import type { DiskFailure } from '../../../src/lib/ports/disk.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { mayMount, SmallFileSystem } from '../../support/small-file-system.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';
import { type DiskBench, describeDisk } from './conformance.ts';
import { changeFile, filesOf, flipBit, forgetLastFlush } from './stores.ts';

describeDisk(
  'FileDisk',
  async (): Promise<DiskBench> => {
    const root = temporaryDirectory();
    const at = (name: string) => join(root, name);
    return {
      open: name => FileDisk.open(at(name)),
      // What a kill leaves: the files as they are at that moment.
      crash: async (name, disk) => {
        cpSync(at(name), at(`${name}.left`), { recursive: true });
        await new Promise(resolve => disk.close(resolve));
        rmSync(at(name), { recursive: true });
        renameSync(at(`${name}.left`), at(name));
      },
      damage: async (name, key) => {
        // Opening moves the WAL's contents into a table.
        LoggedStore.open(at(name)).close();
        const table = filesOf(at(name), 'table')[0]!;
        flipBit(table, readFileSync(table).indexOf(Buffer.of(0, ...key)) + 1 + key.length);
      },
      tear: async name => {
        const log = segmentPath(at(name), segmentsIn(at(name)).at(-1)!);
        const end = readFileSync(log).findLastIndex(byte => byte !== 0);
        truncateSync(log, end - 3);
        forgetLastFlush(at(name));
      },
      pathOf: at,
      setSchemaVersion: async (name, version) =>
        changeFile(join(at(name), 'MANIFEST'), content => {
          const line = String(content).replace(/^\d+ \{"schema":\d+/, `{"schema":${version}`);
          return Buffer.from(`${crc32(line)} ${line}`);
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

it.skipIf(!mayMount)('a full FileDisk reports that it is full until all pending writes are durable', async () => {
  const root = temporaryDirectory();
  const small = new SmallFileSystem(join(root, 'small'), 64 * MIB);
  onTestFinished(() => {
    small.unmount();
    rmSync(root, { recursive: true });
  });
  const ballast = join(small.path, 'ballast');
  writeFileSync(ballast, Buffer.alloc(56 * MIB));
  const disk = (await FileDisk.open(join(small.path, 'store'))) as FileDisk;
  onTestFinished(() => new Promise<void>(resolve => disk.close(() => resolve())));
  disk.put(Buffer.from('large'), Buffer.alloc(24 * MIB));
  expect(await new Promise(resolve => disk.flush(resolve))).toMatchObject({ kind: 'full' });
  // First there is space for a checkpoint, but not for the value.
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

it('a closed FileDisk writes nothing', async () => {
  const root = temporaryDirectory();
  onTestFinished(() => rmSync(root, { recursive: true }));
  const disk = (await FileDisk.open(root)) as FileDisk;
  await new Promise(resolve => disk.close(resolve));
  const done = vi.fn();
  disk.put(Buffer.from('late'), Buffer.from('write'));
  disk.flush(done);
  await turn();
  expect([done.mock.calls, disk.failure]).toEqual([[], undefined]);
});

it.each(['the same', 'the next'])('an idle disk frees the space of a deleted range, in %s process', async which => {
  const path = temporaryDir();
  let disk = (await FileDisk.open(path)) as FileDisk;
  const reopen = async (): Promise<void> => {
    await new Promise(resolve => disk.close(resolve));
    disk = (await FileDisk.open(path)) as FileDisk;
  };
  for (let i = 0; i < 100; i++) disk.put(Buffer.from(`key ${i}`), Buffer.alloc(100_000));
  await reopen();
  expect(filesOf(path, 'table')).toHaveLength(3);
  disk.deleteRange(Buffer.from('k'), Buffer.from('l'));
  await (which === 'the next' ? reopen() : new Promise(resolve => disk.flush(resolve)));
  await until('the tables are gone', () => filesOf(path, 'table').length === 0);
  await new Promise(resolve => disk.close(resolve));
});

it('a scan that its disk does not finish before it closes ends with a failure', async () => {
  const disk = (await FileDisk.open(temporaryDir())) as FileDisk;
  for (let i = 0; i < 100; i++) disk.put(Buffer.from(`key ${i}`), Buffer.alloc(100_000));
  await new Promise(resolve => disk.flush(resolve));
  const ended = new Promise(end => disk.scan(Buffer.of(1), Buffer.of(255), { entry() {}, damaged() {}, end }));
  await new Promise(resolve => disk.close(resolve));
  expect(await ended).toMatchObject({ kind: 'io' });
});

it.skipIf(!mayMount)('overwrites at full speed never fill a disk that is half empty', async () => {
  const small = new SmallFileSystem(join(temporaryDir(), 'small'), 128 * MIB);
  onTestFinished(() => small.unmount());
  const disk = (await FileDisk.open(small.path)) as FileDisk;
  onTestFinished(() => new Promise<void>(resolve => disk.close(() => resolve())));
  const value = Buffer.alloc(50_000);
  for (let i = 0; i < 8_000; i++) {
    disk.put(Buffer.from(`key ${(i * 7919) % 1_200}`), value);
    if (i % 10 === 0) expect(await new Promise(resolve => disk.flush(resolve))).toBeUndefined();
  }
});
