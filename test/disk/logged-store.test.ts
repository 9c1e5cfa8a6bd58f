import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { BlockWriter } from '../../src/io/disk/batch-block.ts';
import { DamageMarkers } from '../../src/io/disk/damage-markers.ts';
import { LevelStore, MAX_REUSED_BYTES } from '../../src/io/disk/level-store.ts';
import { LoggedStore, type LogPart } from '../../src/io/disk/logged-store.ts';
import { segmentsIn } from '../../src/io/disk/wal-segment.ts';
import { WalWriter } from '../../src/io/disk/wal-writer.ts';
import { plant } from '../support/plant.ts';
import { contentsOf } from './stores.ts';

describe('A LevelDB that failed to apply the WAL', () => {
  let directory: string;
  let path: string;
  let store: LoggedStore;
  let part: LogPart;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'logged-store-'));
    path = join(directory, 'store');
    store = await open();
    const log = new WalWriter(path, store.next);
    const batch = new BlockWriter();
    batch.add('put', Buffer.from('key'), Buffer.from('value'));
    log.append(batch.take());
    log.markDurable();
    part = { segment: log.segment, end: log.durableEnd, isSealed: false };
    log.close();
  });

  afterEach(async () => {
    await store.close();
    rmSync(directory, { recursive: true });
  });

  async function open(): Promise<LoggedStore> {
    const opened = await LoggedStore.open(path);
    if (opened instanceof LoggedStore) return opened;
    throw new Error(opened.message);
  }

  it('is reopened until it succeeds, and closed as often', async () => {
    const sound = { write: LevelStore.prototype.write, close: LevelStore.prototype.close };
    let refusals = 3;
    plant(LevelStore.prototype, 'write', {
      value(this: LevelStore, ...args: Parameters<LevelStore['write']>) {
        return refusals-- > 0 ? Promise.reject(new Error('No space left on device')) : sound.write.apply(this, args);
      },
    });
    const closed: LevelStore[] = [];
    plant(LevelStore.prototype, 'close', {
      value(this: LevelStore) {
        closed.push(this);
        return sound.close.apply(this);
      },
    });
    await expect(store.follow(part)).rejects.toThrow('No space');
    expect(() => store.complete).toThrow('not all that was flushed');
    for (const kind of ['full', 'full', undefined]) expect((await store.retry())?.kind).toBe(kind);
    expect([...(await contentsOf(store.complete))]).toEqual([['key', 'value']]);
    expect([closed.length, new Set(closed).size]).toEqual([3, 3]);
  });

  it("is not mistaken for another process's when it applied a whole segment and the disk filled up only during the fsync", async () => {
    const { write } = LevelStore.prototype;
    let isFull = true;
    plant(LevelStore.prototype, 'write', {
      async value(this: LevelStore, ...args: Parameters<LevelStore['write']>) {
        await write.apply(this, args);
        if (isFull) throw new Error('No space left on device');
      },
    });
    await expect(store.follow({ ...part, isSealed: true })).rejects.toThrow('No space');
    expect((await store.retry())?.kind).toBe('full');
    isFull = false;
    expect(await store.retry()).toBeUndefined();
    expect([...(await contentsOf(store.complete))]).toEqual([['key', 'value']]);
    expect(segmentsIn(path)).toEqual([]);
  });

  it('reports acknowledged damage again to the next process when LevelDB detects corruption', async () => {
    const markers = new DamageMarkers(path);
    const found = { lost: 'a table is damaged', torn: undefined };
    markers.acknowledge(found);
    expect(markers.areNew(found)).toBe(false);
    plant(LevelStore.prototype, 'write', { value: () => Promise.reject(new Error('Corruption: a table')) });
    await expect(store.follow(part)).rejects.toThrow('Corruption');
    expect(markers.areNew(found)).toBe(true);
  });

  it('has everything in tables when it is opened by the next process, which reads them', async () => {
    await store.close();
    store = await open();
    expect([store.complete.isInTables, [...(await contentsOf(store.complete))]]).toEqual([true, [['key', 'value']]]);
  });

  it('frees space for the rest of the WAL while it applies it on open', async () => {
    await store.close();
    const log = new WalWriter(path, part.segment);
    const batch = new BlockWriter();
    for (const key of ['second', 'third']) {
      log.next();
      batch.add('put', Buffer.from(key), Buffer.from('value'));
      log.append(batch.take());
      log.markDurable();
    }
    log.close();
    const { write } = LevelStore.prototype;
    let isFull = true;
    plant(LevelStore.prototype, 'write', {
      value(this: LevelStore, ...args: Parameters<LevelStore['write']>) {
        if (isFull && args[1] === part.segment.number + 1) return Promise.reject(new Error('No space left on device'));
        return write.apply(this, args);
      },
    });
    const numbers = () => segmentsIn(path).map(({ number }) => number - part.segment.number);
    expect(await LoggedStore.open(path)).toMatchObject({ kind: 'full' });
    expect(numbers()).toEqual([1, 2, 3]);
    isFull = false;
    store = await open();
    expect(store.found).toMatchObject({ lost: undefined, torn: undefined });
    expect([...(await contentsOf(store.complete)).keys()]).toEqual(['key', 'second', 'third']);
    expect(numbers()).toHaveLength(1);
  });

  it('is left alone when another process has had it open meanwhile', async () => {
    const { close } = LevelStore.prototype;
    let isAlone = true;
    plant(LevelStore.prototype, 'close', {
      async value(this: LevelStore) {
        await close.apply(this);
        if (!isAlone) return;
        isAlone = false;
        await (await open()).close();
      },
    });
    expect(await store.retry()).toMatchObject({ kind: 'io', message: expect.stringContaining('another process') });
  });
});

describe('A LevelDB that applies the WAL', () => {
  /** Applies one segment for each value length. @returns counts of what was left behind or created. */
  async function follow(lengths: readonly number[]): Promise<Record<string, number>> {
    const path = mkdtempSync(join(tmpdir(), 'logged-store-'));
    const store = await LoggedStore.open(path);
    if (!(store instanceof LoggedStore)) throw new Error(store.message);
    const log = new WalWriter(path, store.next);
    const newBatch = vi.spyOn(ClassicLevel.prototype, 'batch');
    const write = vi.spyOn(LevelStore.prototype, 'write');
    onTestFinished(async () => {
      vi.restoreAllMocks();
      log.close();
      await store.close();
      rmSync(path, { recursive: true });
    });
    for (const length of lengths) {
      const batch = new BlockWriter();
      batch.add('deleteRange', Buffer.from('a'), Buffer.from('z'));
      batch.add('put', Buffer.from(`key ${length}`), Buffer.alloc(length));
      log.append(batch.take());
      log.markDurable();
      const part = { segment: log.segment, end: log.durableEnd, isSealed: true };
      log.next();
      await store.follow(part);
    }
    expect([...(await contentsOf(store.complete)).keys()]).toEqual([`key ${lengths.at(-1)}`]);
    const batches: unknown[][] = newBatch.mock.calls;
    return {
      keptSegments: write.mock.calls.filter(([{ block }]) => block.buffer.byteLength > 0).length,
      chainedBatches: batches.filter(args => args.length === 0).length,
      arrayBatches: batches.filter(args => args.length > 0).length,
    };
  }

  it('leaves neither the segments nor its batches to the garbage collector', async () => {
    expect(await follow([100, 200, 300])).toEqual({ keptSegments: 0, chainedBatches: 0, arrayBatches: 0 });
  });

  it('writes a very long segment with a batch that is freed at once', async () => {
    expect(await follow([100, MAX_REUSED_BYTES])).toEqual({ keptSegments: 0, chainedBatches: 0, arrayBatches: 1 });
  });
});
