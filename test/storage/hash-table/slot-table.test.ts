import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { workMeter } from '../../../src/lib/time-slices.ts';
import { Slab } from '../../../src/storage/allocator/slab.ts';
import { KeyIndex } from '../../../src/storage/hash-table/key-index.ts';
import { PackedRecords } from '../../../src/storage/hash-table/packed-records.ts';
import { NO_CELL, type SlotTable } from '../../../src/storage/hash-table/slot-table.ts';
import { visitFrom } from '../../../src/storage/hash-table/slot-walk.ts';
import { SLOW } from '../../support/long.ts';

/** Evenly spread hashes, hashes crowded at both ends, and equal ones. */
const aHash = fc.oneof(
  fc.integer({ min: 0, max: 0xffffffff }),
  fc.integer({ min: 0xfffffff0, max: 0xffffffff }),
  fc.integer({ min: 0, max: 3 }),
  fc.constant(0x80000000),
);

const SLOT = 7;

/** An index with one table. The refs in it belong to no records. */
class TestTable {
  readonly #index: KeyIndex;

  constructor() {
    const slab = new Slab();
    this.#index = new KeyIndex(new PackedRecords(slab), slab);
  }

  get count(): number {
    return this.#index.countOf(SLOT);
  }

  get byteLength(): number {
    return this.#index.usedBytes;
  }

  get view(): SlotTable | undefined {
    return this.#index.tableOf(SLOT);
  }

  insert(hash: number, ref: number): void {
    this.#index.insert(SLOT, hash, ref);
  }

  remove(pair: Pair): void {
    this.#index.remove(SLOT, cellOf(this.view, pair));
  }
}

type Pair = readonly [hash: number, ref: number];

function cellOf(table: SlotTable | undefined, [hash, ref]: Pair): number {
  if (table === undefined) return NO_CELL;
  let cell = table.seek(hash);
  while (cell !== NO_CELL && table.refAt(cell) !== ref) cell = table.following(cell);
  return cell !== NO_CELL && table.hashAt(cell) === hash ? cell : NO_CELL;
}

function contents({ view: table }: TestTable): Pair[] {
  const pairs: Pair[] = [];
  if (table === undefined) return pairs;
  for (let cell = table.seek(0); cell !== NO_CELL; cell = table.following(cell)) {
    pairs.push([table.hashAt(cell), table.refAt(cell)]);
  }
  return pairs;
}

const byHash = (a: Pair, b: Pair) => a[0] - b[0] || a[1] - b[1];

test('a table equals a sorted list after any insertions and removals', SLOW, async () => {
  const aStep = fc.oneof(
    { weight: 3, arbitrary: fc.record({ insert: aHash }) },
    { weight: 2, arbitrary: fc.record({ remove: fc.nat() }) },
  );
  await fc.assert(
    fc.property(fc.array(aStep, { maxLength: 300 }), fc.array(aHash, { maxLength: 5 }), (steps, strangers) => {
      const table = new TestTable();
      const reference: Pair[] = [];
      let ref = 0;
      for (const step of steps) {
        if ('insert' in step) {
          reference.push([step.insert, ++ref]);
          table.insert(step.insert, ref);
        } else if (reference.length > 0) {
          const [pair] = reference.splice(step.remove % reference.length, 1);
          table.remove(pair!);
        }
      }
      expect(table.count).toBe(reference.length);
      const held = contents(table);
      expect(held.map(([hash]) => hash)).toEqual(reference.map(([hash]) => hash).sort((a, b) => a - b));
      expect([...held].sort(byHash)).toEqual([...reference].sort(byHash));
      for (const pair of reference) expect(cellOf(table.view, pair)).not.toBe(NO_CELL);
      for (const hash of strangers) {
        const { view } = table;
        const seeked = view?.seek(hash) ?? NO_CELL;
        const next = Math.min(...reference.map(pair => pair[0]).filter(other => other >= hash));
        expect(seeked === NO_CELL ? Number.POSITIVE_INFINITY : view!.hashAt(seeked)).toBe(next);
      }
    }),
    { numRuns: 200 },
  );
});

test('a table with a thousand equal hashes is slow but correct', () => {
  const table = new TestTable();
  for (let ref = 1; ref <= 1000; ref++) table.insert(0xffffffff, ref);
  expect(table.count).toBe(1000);
  expect(new Set(contents(table).map(([, ref]) => ref)).size).toBe(1000);
  for (let ref = 1; ref <= 1000; ref++) table.remove([0xffffffff, ref]);
  expect(table.count).toBe(0);
});

test('a table is tiny when small, takes less than 24 bytes a record when large, and shrinks again', () => {
  const table = new TestTable();
  expect(table.byteLength).toBeLessThanOrEqual(64);
  const pairs: Pair[] = [];
  for (let ref = 1; ref <= 20_000; ref++) {
    const pair = [Math.imul(ref, 0x9e3779b9) >>> 0, ref] as const;
    pairs.push(pair);
    table.insert(...pair);
  }
  expect(table.byteLength / table.count).toBeLessThan(24);
  for (const pair of pairs.slice(10)) table.remove(pair);
  expect(table.byteLength).toBeLessThan(1000);
  expect(contents(table).length).toBe(10);
});

test(
  'the pages of a scan neither miss nor repeat a record while the table grows and shrinks between them',
  SLOW,
  async () => {
    const aPage = fc.record({ limit: fc.integer({ min: 1, max: 5 }), inserts: fc.array(aHash), removes: fc.nat(20) });
    await fc.assert(
      fc.property(fc.array(aHash, { minLength: 1, maxLength: 60 }), fc.array(aPage), (hashes, pages) => {
        const table = new TestTable();
        let ref = 0;
        const staying = hashes.map(hash => [hash, ++ref] as const);
        for (const pair of staying) table.insert(...pair);
        const passing: Pair[] = [];
        const seen: number[] = [];
        let from = 0;
        for (let page = 0; from >= 0; page++) {
          const { limit, inserts, removes } = pages[page] ?? { limit: 3, inserts: [], removes: 0 };
          const view = table.view!;
          from = visitFrom(view, from, limit, cell => seen.push(view.refAt(cell))).hash;
          for (const hash of inserts) {
            passing.push([hash, ++ref]);
            table.insert(hash, ref);
          }
          for (const pair of passing.splice(0, removes)) table.remove(pair);
        }
        expect(new Set(seen).size).toBe(seen.length);
        for (const [, stayed] of staying) expect(seen).toContain(stayed);
      }),
      { numRuns: 200 },
    );
  },
);

test('a page of a scan never ends between equal hashes', () => {
  const table = new TestTable();
  for (let ref = 1; ref <= 10; ref++) table.insert(ref <= 6 ? 100 : 200, ref);
  let visited = 0;
  const stop = visitFrom(table.view!, 0, 2, () => visited++);
  expect([visited, stop.hash]).toEqual([6, 200]);
  expect(visitFrom(table.view!, 200, 4, () => visited++).hash).toBe(-1);
});

test('Keys that come and go in the order of their hashes take linear work', SLOW, () => {
  const slab = new Slab();
  const index = new KeyIndex(new PackedRecords(slab), slab);
  const count = 50_000;
  const hashOf = (i: number): number => Math.floor((i / count) * 2 ** 32);
  const { units } = workMeter;
  for (let i = 0; i < count; i++) index.insert(SLOT, hashOf(i), i + 1);
  for (let i = 0; i < count; i++) {
    const cell = index.tableOf(SLOT)!.find(hashOf(i));
    expect(index.refAt(SLOT, cell)).toBe(i + 1);
    index.remove(SLOT, cell);
  }
  expect(workMeter.units - units).toBeLessThan(count);
  expect(index.usedBytes).toBe(0);
});

test('Keys that come in the order of their hashes take linear work also if others come in between', () => {
  const slab = new Slab();
  const index = new KeyIndex(new PackedRecords(slab), slab);
  const count = 100_000;
  const random = new SeededRandom(1);
  const { units } = workMeter;
  for (let i = 0; i < count; i++) {
    index.insert(SLOT, Math.floor((i / count) * 2 ** 32), i + 1);
    if (i % 4 === 0) index.insert(SLOT, random.uint32(), count + i + 1);
  }
  expect(workMeter.units - units).toBeLessThan(5 * count);
  expect(index.usedBytes).toBeLessThan(64 * count);
});

test('A range of hashes is found empty without passing the empty cells behind it', () => {
  const slab = new Slab();
  const index = new KeyIndex(new PackedRecords(slab), slab);
  const count = 50_000;
  for (let i = 0; i < count; i++) index.insert(SLOT, i * 2 ** 12, i + 1);
  const table = index.tableOf(SLOT)!;
  const { units } = workMeter;
  for (let fromHash = 2 ** 30; fromHash < 2 ** 32; fromHash += 2 ** 22)
    expect(visitFrom(table, fromHash, count, () => {}, fromHash + 2 ** 22 - 1)).toEqual({ hash: -1, visited: 0 });
  expect(workMeter.units - units).toBeLessThan(1_000);
});

test('A visit to a range of hashes finds exactly those in it', async () => {
  await fc.assert(
    fc.property(fc.array(aHash, { minLength: 1, maxLength: 200 }), aHash, aHash, (hashes, fromHash, toHash) => {
      const slab = new Slab();
      const index = new KeyIndex(new PackedRecords(slab), slab);
      for (const [i, hash] of hashes.entries()) index.insert(SLOT, hash, i + 1);
      const table = index.tableOf(SLOT)!;
      const found: number[] = [];
      visitFrom(table, fromHash, hashes.length, cell => found.push(table.hashAt(cell)), toHash);
      expect(found).toEqual(hashes.filter(hash => hash >= fromHash && hash <= toHash).sort((a, b) => a - b));
    }),
  );
});
