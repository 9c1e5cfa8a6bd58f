// @module-tag slow
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { TableScan } from '../../src/io/disk/table-scan.ts';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { contentsOf, filesOf, iterate, openStore, readAll, writeTo } from './stores.ts';

const ROUNDS = 30;
const CHANGES = 300;

describe('A scan, which reads the tables itself', () => {
  let directory: string;
  let path: string;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'table-scan-'));
    path = join(directory, 'store');
  });

  afterEach(() => rmSync(directory, { recursive: true }));

  it('returns the same as a LevelDB iterator for any range, however often a key was written', async () => {
    const random = new SeededRandom(11);
    const draw = (bound: number) => randomBelow(random, bound);
    // Some keys are prefixes of others, some are longer than all earlier ones, and a few values span several reads.
    const keyOf = (i: number) => `${'k'.repeat(1 + (i % 7))}${i % 50 === 0 ? 'long'.repeat(i) : ''}${i}`;
    const drawValue = () => 'v'.repeat(draw(500) === 0 ? 2 << 20 : draw(3) * draw(200));
    let store = await openStore(path);
    for (let round = 0; round < ROUNDS; round++) {
      const changes = Array.from({ length: CHANGES }, (): [string, string | undefined] => [
        keyOf(draw(1000)),
        draw(3) === 0 ? undefined : drawValue(),
      ]);
      await writeTo(store, changes);
      // Opening leaves what was written in a table of its own, which overlaps others until they are merged.
      if (draw(2) === 0) {
        await store.close();
        store = await openStore(path);
      }
      const [from, to] = [keyOf(draw(1000)), keyOf(draw(1000))].sort();
      const range = [Buffer.from(from!), Buffer.from(to!)] as const;
      expect([...(await readAll(await store.scan(...range)))]).toEqual([...(await iterate(store, ...range))]);
    }
    expect((await contentsOf(store)).size).toBeGreaterThan(300);
    await store.close();
  });

  it('finds the start of a range among the tables of a run', async () => {
    const keyOf = (i: number): string => `key ${100 + i}`;
    let store = await openStore(path);
    // Fewer tables than start a compaction, of several blocks each.
    for (const first of [0, 10, 20]) {
      await writeTo(
        store,
        Array.from({ length: 10 }, (_, i) => [keyOf(first + i), 'v'.repeat(30_000)] as const),
      );
      await store.close();
      store = await openStore(path);
    }
    await store.close();
    const run = filesOf(path, 'ldb').map(file => ({ path: file, bytes: statSync(file).size }));
    expect(run).toHaveLength(3);
    for (let i = 0; i <= 30; i++) {
      const scan = new TableScan([run], Buffer.from(keyOf(i)), Buffer.of(255));
      expect((await readAll({ next: () => scan.next(), close: async () => scan.close() })).size).toBe(30 - i);
    }
  });

  it('returns the data as of its start, even if that is overwritten and its tables are compacted', async () => {
    let store = await openStore(path);
    const keys = Array.from({ length: 10_000 }, (_, i) => `key ${i}`);
    /** Overwrites all keys repeatedly, until LevelDB has deleted one of these tables. */
    const writeOver = async (letter: string): Promise<void> => {
      const before = filesOf(path, 'ldb');
      const made = new Set<string>();
      for (let isMerged = false; !isMerged; ) {
        await writeTo(
          store,
          keys.map(key => [key, letter.repeat(1000)] as const),
        );
        const now = filesOf(path, 'ldb');
        isMerged = [...made].some(table => !now.includes(table));
        for (const table of now) if (!before.includes(table)) made.add(table);
      }
    };
    await writeOver('a');
    await store.close();
    store = await openStore(path);
    const scan = await store.scan(Buffer.of(1), Buffer.of(255));
    await writeOver('b');
    const found = await readAll(scan);
    expect([found.size, [...new Set(found.values())].map(value => value?.[0])]).toEqual([keys.length, ['a']]);
    await store.close();
  });
});
