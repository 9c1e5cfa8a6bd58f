// The stores of these tests are written by the LevelDB of the earlier releases.

import { spawnSync } from 'node:child_process';
import fs, { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ClassicLevel } from 'classic-level';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LevelSource } from '../../../src/io/disk/leveldb/level-source.ts';
import { isLevelDb } from '../../../src/io/disk/leveldb/migration.ts';
import { measure } from '../../../src/io/disk/leveldb/move-entries.ts';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { LsmTree } from '../../../src/io/disk/lsm/lsm-tree.ts';
import { makeSegment, segmentPath } from '../../../src/io/disk/wal/wal-segment.ts';
import { WalWriter } from '../../../src/io/disk/wal/wal-writer.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { afterPowerCuts } from './power-cuts.ts';
import { blockOf, bytes, type Contents, contentsOf, filesOf, flipBit, interceptChanges, Model } from './stores.ts';

const OPTIONS = { keyEncoding: 'buffer', valueEncoding: 'buffer', writeBufferSize: 64 << 10 };

/** A store of schema 6 with tables, and three batches in LevelDB's log, of which the last is still in the WAL. */
async function oldStore(
  batches: number,
  compression = false,
  prefixOf = (_batch: number) => '',
): Promise<readonly [string, Contents]> {
  const [path, model, random] = [temporaryDir(), new Model(), new SeededRandom(batches)];
  const level = new ClassicLevel<Buffer, Buffer>(path, { ...OPTIONS, compression });
  let changes: Contents = [];
  for (let number = 1; number <= batches; number++) {
    if (number === batches - 2) await level.close();
    await level.open();
    changes = Array.from({ length: 40 }, (_, i) => [
      `${prefixOf(number)}key ${randomBelow(random, 20 * batches)}`,
      i % 5 ? `value ${number}.${i}`.padEnd(randomBelow(random, 4 * batches)) : undefined,
    ]);
    // The log also hides keys of the tables.
    if (prefixOf(number) !== '' && number === batches - 1)
      changes = model.contents.filter((_, i) => i % 15 === 0).map(([key], i) => [key, i % 2 ? 'new' : undefined]);
    model.apply(changes);
    const reserved = Object.entries({ '\0schema': '\x06', '\0segment': String.fromCharCode(number).padEnd(6, '\0') });
    const batch = level.batch();
    // With the reserved keys all tables would overlap, and be merged into one.
    const isDisjoint = prefixOf(number) !== '' && number < batches;
    for (const [key, value] of [...changes, ...(isDisjoint ? [] : reserved)])
      if (value === undefined) batch.del(bytes(key));
      else
        batch.put(
          bytes(key),
          Buffer.concat([bytes(value), Buffer.from(Uint32Array.of(crc32(bytes(key + value))).buffer)]),
        );
    await batch.write();
  }
  await level.close();
  const segment = makeSegment(batches);
  writeFileSync(segmentPath(path, segment), '');
  const log = new WalWriter(path, segment);
  log.append(blockOf(changes));
  log.next();
  log.append(blockOf([['only in the WAL', '1']]));
  log.close();
  return [path, model.set('only in the WAL', '1').contents];
}

function migrate(path: string): { readonly lost: string | undefined; readonly contents: Contents } {
  const store = LoggedStore.open(path);
  const contents = contentsOf(store);
  store.close();
  return { lost: store.found.lost ?? store.found.torn, contents };
}

const levelFilesOf = (path: string) =>
  [...filesOf(path, 'ldb'), ...filesOf(path, 'log'), join(path, 'CURRENT')].map(file => crc32(readFileSync(file)));

it.each([false, true])(
  'A LevelDB is migrated whole, and then refuses the store; compressed: %s',
  SLOW,
  async compression => {
    const [path, contents] = await oldStore(250, compression);
    expect(migrate(path)).toEqual({ lost: undefined, contents });
    expect(readdirSync(path).filter(name => /ldb|log/i.test(name))).toEqual([]);
    await expect(new ClassicLevel(path).open()).rejects.toMatchObject({
      cause: { message: expect.stringMatching(/^Invalid argument: .*needs coterie 0\.7\.0/) },
    });
    expect(migrate(path)).toEqual({ lost: undefined, contents });
  },
);

it('A power cut during a migration leaves either the unchanged LevelDB or the new store', SLOW, async () => {
  const [path, contents] = await oldStore(5);
  const before = levelFilesOf(path);
  const formats = new Set<boolean>();
  for (const left of afterPowerCuts(path, () => migrate(path))) {
    formats.add(isLevelDb(left));
    if (isLevelDb(left)) expect(levelFilesOf(left)).toEqual(before);
    expect(migrate(left), left).toEqual({ lost: undefined, contents });
  }
  expect(formats.size).toBe(2);
});

it('A migration that fills the disk gives the space back', async () => {
  const [path] = await oldStore(5);
  const before = readdirSync(path);
  const fail = (call: string): void => {
    if (call === 'fsyncSync') throw Object.assign(new Error('planted'), { code: 'ENOSPC' });
  };
  expect(() => interceptChanges(fail, () => migrate(path))).toThrow('needs about 2 MiB');
  expect(readdirSync(path)).toEqual(before);
});

describe('A LevelDB whose copy does not fit beside it', () => {
  const bytesIn = (path: string) => readdirSync(path).reduce((sum, name) => sum + statSync(join(path, name)).size, 0);

  /** Tables are small, and the volume reports what a move needs plus `extraBytes`. */
  async function crampedStore(extraBytes: number) {
    const [path, contents] = await oldStore(20, false, batch => `${'prefix '.repeat(50)}${100 + batch}`);
    for (const name of ['create', 'open'] as const) {
      const real = LsmTree[name];
      plant(LsmTree, name, { value: (directory: string) => Object.assign(real(directory), { minTableBytes: 1 }) });
    }
    const needed = measure(new LevelSource(path));
    const { statfsSync } = fs;
    const cramped = { ...statfsSync(path), bsize: 1, frsize: 1, bavail: needed.toMove + extraBytes };
    const spy = vi.spyOn(fs, 'statfsSync');
    spy.mockImplementation(((at: string) => (isLevelDb(path) && at === path ? cramped : statfsSync(at))) as never);
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
    return { path, contents, needed };
  }

  it('is not changed if it cannot be moved either, and the error names the space for that', async () => {
    const { path, needed } = await crampedStore(-1);
    const before = [readdirSync(path), levelFilesOf(path)];
    expect(() => migrate(path)).toThrow(`needs about ${Math.ceil(needed.toMove / 2 ** 20)} MiB`);
    expect([readdirSync(path).filter(name => name !== 'lock'), levelFilesOf(path)]).toEqual(before);
  });

  it('is moved, and goes on where it stopped if the disk fills meanwhile', async () => {
    const { path, contents } = await crampedStore(0);
    const [tableCount, bytes] = [filesOf(path, 'ldb').length, bytesIn(path)];
    const fail = (call: string): void => {
      if (call === 'writeFileSync' && filesOf(path, 'ldb').length < tableCount - 1)
        throw Object.assign(new Error('planted'), { code: 'ENOSPC' });
    };
    expect(() => interceptChanges(fail, () => migrate(path))).toThrow('start this release again');
    expect(bytesIn(path) - bytes).toBeLessThan(
      filesOf(path, 'table').reduce((sum, file) => sum + statSync(file).size, 0),
    );
    await expect(new ClassicLevel(path).open()).rejects.toMatchObject({
      cause: { message: expect.stringContaining('needs coterie') },
    });
    expect(migrate(path)).toEqual({ lost: undefined, contents });
    expect(readdirSync(path).filter(name => /ldb|log|dbtmp/i.test(name))).toEqual([]);
  });

  it('loses nothing in a power cut at any moment', SLOW, async () => {
    const { path, contents } = await crampedStore(0);
    const before = levelFilesOf(path);
    const tableCounts = new Set<number>();
    const seen = new Set<string>();
    for (const left of afterPowerCuts(path, () => migrate(path))) {
      const files = String(readdirSync(left).map(name => [name, crc32(readFileSync(join(left, name)))]));
      if (seen.has(files)) continue;
      seen.add(files);
      if (isLevelDb(left)) expect(levelFilesOf(left)).toEqual(before);
      else if (readdirSync(left).includes('000000.dbtmp')) tableCounts.add(filesOf(left, 'ldb').length);
      expect(migrate(left), left).toEqual({ lost: undefined, contents });
    }
    expect(tableCounts.size).toBeGreaterThan(2);
  });
});

it("A torn batch in LevelDB's log is taken from the WAL", async () => {
  const [path, contents] = await oldStore(5);
  const log = filesOf(path, 'log')[0]!;
  truncateSync(log, statSync(log).size - 100);
  expect(migrate(path)).toEqual({ lost: undefined, contents });
});

it('A missing log of LevelDB is reported, and the other files are kept', async () => {
  const [path] = await oldStore(5);
  rmSync(filesOf(path, 'log')[0]!);
  expect(migrate(path).lost).toContain('is missing');
  expect(filesOf(path, 'damaged')).toContainEqual(expect.stringContaining('.ldb'));
});

it('A flipped bit in a LevelDB is reported or harmless', SLOW, async () => {
  const [path, whole] = await oldStore(12);
  const random = new SeededRandom(1);
  const names = readdirSync(path).filter(name => /ldb|log|MANIFEST/.test(name));
  const outcomes = new Set<unknown>();
  for (let flip = 0; flip < 90; flip++) {
    const copy = temporaryDir();
    cpSync(path, copy, { recursive: true });
    const file = join(copy, names[flip % names.length]!);
    flipBit(file, randomBelow(random, statSync(file).size), randomBelow(random, 8));
    try {
      const { lost, contents } = migrate(copy);
      outcomes.add(lost === undefined ? String(contents) === String(whole) && 'harmless' : 'lost');
    } catch (error) {
      outcomes.add((error as { kind?: string }).kind ?? error);
    }
  }
  expect(outcomes).toEqual(new Set(['lost', 'corrupt', 'harmless']));
});

it('The LevelDB of another application is refused, and one in use is locked', SLOW, async () => {
  const path = temporaryDir();
  const other = new ClassicLevel(path);
  await other.put('key', 'value');
  const { stdout, stderr } = spawnSync(process.execPath, [join(import.meta.dirname, 'disk-child.ts'), 'read', path]);
  expect([JSON.parse(String(stdout)), String(stderr)]).toEqual([{ failure: 'locked' }, '']);
  await other.close();
  expect(() => migrate(path)).toThrow('not a Coterie store');
});
