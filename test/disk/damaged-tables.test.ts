import {
  closeSync,
  cpSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DamageMarkers } from '../../src/io/disk/damage-markers.ts';
import { failureOf } from '../../src/io/disk/level-failure.ts';
import { LevelStore } from '../../src/io/disk/level-store.ts';
import { FOOTER_BYTES, readFooter } from '../../src/io/disk/level-table.ts';
import { findingsIn } from '../../src/io/disk/store-check.ts';
import { TableScan } from '../../src/io/disk/table-scan.ts';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { isLong, SLOW } from '../support/long.ts';
import { changeFile, contentsOf, filesOf, flipBit, openStore, writeTo } from './stores.ts';

const KEYS = 500;
const FLIPS = Number(process.env['DISK_FLIPS'] ?? (isLong ? 20 : 8));

describe('Tables with a flipped bit', () => {
  let directory: string;
  let path: string;
  let broken: string;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'damaged-tables-'));
    path = join(directory, 'store');
    broken = join(directory, 'broken');
    // An old version of each key in one table; in another, that half of them are deleted, and newer versions of the others. Each has several blocks.
    const keys = Array.from({ length: KEYS }, (_, i) => `key ${String(i).padStart(6, '0')}`);
    const histories = [
      keys.map(key => [key, `old ${'o'.repeat(400)}`] as const),
      keys.map((key, i) => [key, i % 2 === 0 ? undefined : `new ${'n'.repeat(600)}`] as const),
    ];
    for (const changes of histories) {
      const store = await openStore(path);
      await writeTo(store, changes);
      await store.close();
    }
    await openStore(path).then(store => store.close());
  });

  afterEach(() => rmSync(directory, { recursive: true }));

  it('never resurrect an old version without the store reporting data loss', {
    ...SLOW,
    timeout: 600_000,
  }, async () => {
    const random = new SeededRandom(7);
    expect(filesOf(path, 'ldb').length).toBeGreaterThan(1);
    for (let flip = 0; flip < FLIPS; flip++) {
      cpSync(path, broken, { recursive: true });
      const files = filesOf(broken, 'ldb');
      const file = files[flip % files.length]!;
      // The last bytes are fixed by the format, and the padding before them is unused.
      flipBit(file, randomBelow(random, statSync(file).size - 48), randomBelow(random, 8));
      const store = await LevelStore.open(broken);
      const reported = store instanceof LevelStore ? store.lost : store.kind;
      expect(reported === 'corrupt' || reported?.includes(file.slice(-10))).toBe(true);
      if (store instanceof LevelStore) await store.close();
      rmSync(broken, { recursive: true });
    }
  });

  it.each([
    ['cut off', (bytes: Buffer) => bytes.subarray(0, -1)],
    ['longer', (bytes: Buffer) => Buffer.concat([bytes, Buffer.alloc(1)])],
    ['empty', () => Buffer.alloc(0)],
    ['without its end', (bytes: Buffer) => bytes.fill(0, bytes.length - 8)],
  ])('are noticed when one is %s', async (_, change) => {
    changeFile(filesOf(path, 'ldb')[0]!, change);
    const store = await LevelStore.open(path);
    expect(store instanceof LevelStore ? store.lost : store.kind).toMatch(/is damaged|corrupt/);
    if (store instanceof LevelStore) await store.close();
  });

  it('are reported at every open until the next write, and again after new damage', SLOW, async () => {
    const [first, second] = filesOf(path, 'ldb');
    flipBit(first!, statSync(first!).size >> 1);
    const reported: (string | undefined)[] = [];
    for (const writes of [false, true, false]) {
      const store = await openStore(path);
      reported.push(store.lost);
      if (writes) await writeTo(store, [['seen', '']]);
      await store.close();
    }
    expect(reported).toEqual([
      expect.stringMatching(/^000\d+\.ldb is damaged: its block at \d+ is damaged$/),
      reported[0],
      undefined,
    ]);
    flipBit(second!, 100);
    const store = await openStore(path);
    expect(store.lost).toContain(`${second!.slice(-10)} is damaged`);
    await store.close();
  });

  it('are not marked as reported by an internal reopen after a failure, which reports to no caller', async () => {
    const before = await openStore(path);
    await before.close();
    flipBit(filesOf(path, 'ldb')[0]!, 100);
    const again = (await LevelStore.open(path, true)) as LevelStore;
    await writeTo(again, [['more', '']]);
    await again.close();
    const next = await openStore(path);
    expect(next.lost).toContain('is damaged');
    await next.close();
  });

  it('do not stay locked by a process that failed to read them: each attempt reports the damage, not a lock', async () => {
    for (const file of filesOf(path, 'ldb')) writeOver(file, 0, Buffer.alloc(20, 255));
    for (const attempt of ['first', 'second'])
      expect(await LevelStore.open(path, true), attempt).toMatchObject({ kind: 'corrupt' });
  });

  it('return all their entries when the flipped bit is in an index key', async () => {
    const whole = await openStore(path).then(async store => {
      const contents = await contentsOf(store);
      await store.close();
      return contents;
    });
    for (const file of filesOf(path, 'ldb')) {
      const bytes = readFileSync(file);
      const { offset, size } = readFooter(bytes.subarray(-FOOTER_BYTES), bytes.length - FOOTER_BYTES)!.index;
      flipBit(file, offset + bytes.subarray(offset, offset + size).indexOf('key ') + 1, 7);
    }
    const store = await openStore(path);
    expect([store.lost, await contentsOf(store)]).toEqual([expect.stringContaining('is damaged'), whole]);
    await store.close();
  });

  it('are either reported as corrupt or readable, whichever index bit is flipped', SLOW, () => {
    const file = filesOf(path, 'ldb')[0]!;
    const bytes = readFileSync(file);
    const { offset, size } = readFooter(bytes.subarray(-FOOTER_BYTES), bytes.length - FOOTER_BYTES)!.index;
    const reported = new Set<string | undefined>();
    for (let at = offset; at < offset + size; at++)
      for (let bit = 0; bit < 8; bit++) {
        writeOver(file, at, Buffer.of(bytes[at]! ^ (1 << bit)));
        reported.add(failureOfReading(file, bytes.length));
        writeOver(file, at, bytes.subarray(at, at + 1));
      }
    expect(reported).toEqual(new Set([undefined, 'corrupt']));
  });

  it('are reported as corrupt when LevelDB would abort the process on a failed assertion', async () => {
    const file = filesOf(path, 'ldb')[0]!;
    const bytes = readFileSync(file);
    const { offset } = readFooter(bytes.subarray(-FOOTER_BYTES), bytes.length - FOOTER_BYTES)!.index;
    // The index says that its first key is shorter than LevelDB's part of it.
    writeOver(file, offset + 1, Buffer.of(1));
    expect(await LevelStore.open(path)).toMatchObject({
      kind: 'corrupt',
      message: expect.stringContaining('its index is damaged'),
    });
  });

  it('are reported as corrupt when LevelDB would abort while compacting them, even if the damage was acknowledged before', async () => {
    for (let table = 0; table < 2; table++) {
      const store = await openStore(path);
      await writeTo(
        store,
        Array.from({ length: KEYS }, (_, i) => [`key ${String(i).padStart(6, '0')}`, String(table)] as const),
      );
      await store.close();
    }
    // Opening makes a table of the log, the fourth, and compacts them. In one the first key comes after the second now.
    const file = filesOf(path, 'ldb')[0]!;
    flipBit(file, readFileSync(file).indexOf('key 000000'), 7);
    const [{ lost }, markers] = [findingsIn(path, true), new DamageMarkers(path)];
    for (const isDamageAcknowledged of [false, true]) {
      if (isDamageAcknowledged) markers.acknowledge({ lost, torn: undefined });
      const message = expect.stringContaining('it makes LevelDB abort');
      expect(await LevelStore.open(path), `acknowledged: ${isDamageAcknowledged}`).toMatchObject({
        kind: 'corrupt',
        message,
      });
    }
  });

  it('count only if the manifest lists them: the output of an unfinished compaction is ignored', async () => {
    const whole = readFileSync(filesOf(path, 'ldb')[0]!);
    writeFileSync(join(path, '000999.ldb'), whole.subarray(0, whole.length >> 1));
    const store = await openStore(path);
    expect([store.lost, (await contentsOf(store)).size]).toEqual([undefined, KEYS / 2]);
    await store.close();
  });

  it.each([
    ['is missing', (file: string) => rmSync(file)],
    ['has zeros for its offsets', (file: string) => writeOver(file, statSync(file).size - 48, Buffer.alloc(40))],
    [
      'has nonsense for its offsets',
      (file: string) => writeOver(file, statSync(file).size - 48, Buffer.alloc(40, 255)),
    ],
    ['has nonsense for entries', (file: string) => writeOver(file, 0, Buffer.alloc(20, 255))],
  ])('are reported as corrupt to readers when one %s that was intact on opening', async (_, damage) => {
    const store = await openStore(path);
    for (const file of filesOf(path, 'ldb')) damage(file);
    const failure = await contentsOf(store).catch(error => failureOf(error, 'read it'));
    expect(failure).toMatchObject({ kind: 'corrupt' });
    await store.close();
  });
});

/** Reads a table without LevelDB. */
function failureOfReading(file: string, bytes: number): string | undefined {
  const scan = new TableScan([[{ path: file, bytes }]], Buffer.of(1), Buffer.of(255));
  try {
    while (scan.next() !== undefined);
    return undefined;
  } catch (error) {
    return failureOf(error, 'read it').kind;
  } finally {
    scan.close();
  }
}

/** Overwrite in place: LevelDB has the file mapped, and would crash if it were truncated. */
function writeOver(path: string, at: number, bytes: Buffer): void {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, at);
  closeSync(file);
}
