import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { type BatchOperation, BlockWriter, type FilledBlock } from '../../src/io/disk/batch-block.ts';
import { ReusedBatch } from '../../src/io/disk/level-batch.ts';
import { LevelDisk } from '../../src/io/disk/level-disk.ts';
import type { LevelStore } from '../../src/io/disk/level-store.ts';
import { RangeTombstones } from '../../src/io/disk/range-tombstones.ts';
import { decodeValue, withEpoch } from '../../src/io/disk/stored-value.ts';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { RANGE_TOMBSTONES_SCHEMA } from '../../src/store/disk-tables.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { DEADLINE_MS } from '../support/until.ts';
import { contentsOf, filesOf, iterate, openStore, readAll } from './stores.ts';

type Change = readonly [BatchOperation, string, string];

let directory: string;
let store: LevelStore;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'tombstones-'));
  return open();
});

afterEach(async () => {
  await store.close();
  rmSync(directory, { recursive: true });
});

async function open(): Promise<void> {
  store = await openStore(join(directory, 'store'));
  store.directDeletionLimits = { ...store.directDeletionLimits, keys: 2 };
}

function blockOf(changes: readonly Change[]): FilledBlock {
  const block = new BlockWriter();
  for (const [operation, key, value] of changes) block.add(operation, Buffer.from(key), Buffer.from(value));
  return block.take();
}

/** Fills a range, deletes it, and writes one of its keys again. */
async function dropAndRewrite(): Promise<void> {
  await store.write(blockOf(Array.from({ length: 100 }, (_, i) => ['put', `k${i}`, 'old'])));
  await store.write(blockOf([['deleteRange', 'k', 'l']]));
  await store.write(blockOf([['put', 'k50', 'new']]));
}

/** Every write to LevelDB is atomic and synced, so reopening between two leaves what a power cut would. */
async function compareWithMap(): Promise<void> {
  const random = new SeededRandom(1);
  const randomKey = (): string => `${10 + randomBelow(random, 40)}`;
  const model = new Map<string, string>();
  for (let round = 0; round < 80; round++) {
    const changes = Array.from({ length: 12 }, (_, i): Change => {
      const kind = randomBelow(random, 12);
      if (kind === 0) return ['deleteRange', randomKey(), randomKey()];
      return kind === 1 ? ['delete', randomKey(), ''] : ['put', randomKey(), `${round}.${i}`];
    });
    for (const [operation, key, value] of changes) {
      if (operation === 'put') model.set(key, value);
      else if (operation === 'delete') model.delete(key);
      else for (const each of model.keys()) if (each >= key && each < value) model.delete(each);
    }
    await store.write(blockOf(changes));
    for (let steps = randomBelow(random, 5); steps > 0 && store.needsSweep; steps--) await store.sweep();
    if (randomBelow(random, 4) === 0) {
      await store.close();
      await open();
      expect(await contentsOf(store)).toEqual(model);
      // The WAL replays a segment that was applied in part.
      await store.write(blockOf(changes));
    }
    expect([await contentsOf(store), await iterate(store)]).toEqual([model, model]);
  }
}

it('A store with range tombstones equals a map, across sweeps, restarts and replays', SLOW, compareWithMap);

it.each([
  ['an epoch is reused', 'after', () => new RangeTombstones()],
  ['the sweep deletes newer values', 'hides', () => true],
  ['tombstones are not stored', 'encode', () => Buffer.alloc(4)],
])('That comparison fails if %s', SLOW, async (_, method, value) => {
  plant(RangeTombstones.prototype, method, { value });
  await expect(compareWithMap()).rejects.toThrow('to deeply equal');
});

it('A large range is deleted without work for each key, and older releases then reject the store', async () => {
  const deleted = vi.spyOn(ReusedBatch.prototype, 'delete');
  await dropAndRewrite();
  expect([deleted.mock.calls.length, store.schema]).toEqual([2, RANGE_TOMBSTONES_SCHEMA]);
  deleted.mockRestore();
  expect(store.get(Buffer.from('k60'))).toBeUndefined();
});

it('A small range leaves the schema version as it is', async () => {
  await store.write(blockOf([['put', 'k', 'old']]));
  await store.write(blockOf([['deleteRange', 'k', 'l']]));
  expect([store.needsSweep, store.schema]).toEqual([false, 2]);
});

it('A scan and a backup omit deleted keys, although the sweep ends before they do', async () => {
  await dropAndRewrite();
  const scan = await store.scan(Buffer.of(1), Buffer.of(255));
  const backedUp = store.backup(join(directory, 'backup'));
  while (store.needsSweep) await store.sweep();
  await backedUp;
  const backup = await openStore(join(directory, 'backup'));
  for (const found of [await readAll(scan), await contentsOf(backup)]) expect([...found]).toEqual([['k50', 'new']]);
  await backup.close();
});

it('Any flipped bit in a value with an epoch is damage', () => {
  const key = Buffer.from('key');
  const stored = withEpoch(key, Buffer.from('value'), 3);
  for (let bit = 0; bit < 8 * stored.length; bit++)
    expect(decodeValue(key, stored.with(bit >> 3, stored[bit >> 3]! ^ (1 << (bit & 7))), 3)).toBe('damaged');
});

it('LevelDB does not get changes to a range that a later segment deletes', async () => {
  await store.write(blockOf(['a', 'b'].map(key => ['put', key, ''])), 1, [[Buffer.from('a'), Buffer.from('b')]]);
  expect([...(await contentsOf(store)).keys()]).toEqual(['b']);
});

it('An idle disk gives the space of a deleted range back', SLOW, async () => {
  const path = join(directory, 'disk');
  const tableBytes = (): number => filesOf(path, 'ldb').reduce((sum, file) => sum + statSync(file).size, 0);
  const before = (await LevelDisk.open(path)) as LevelDisk;
  for (let i = 0; i < 70_000; i++) before.put(Buffer.from(`k${i}`), Buffer.alloc(200));
  await new Promise(resolve => before.close(resolve));
  const disk = (await LevelDisk.open(path)) as LevelDisk;
  const fullBytes = tableBytes();
  disk.deleteRange(Buffer.from('k'), Buffer.from('l'));
  await new Promise(resolve => disk.flush(resolve));
  await vi.waitFor(() => expect(tableBytes()).toBeLessThan(fullBytes / 10), DEADLINE_MS);
  await new Promise(resolve => disk.close(resolve));
});
