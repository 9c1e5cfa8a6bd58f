import { expect, test } from 'vitest';
import { runAllSteps } from '../../../../src/lib/steps.ts';
import { openTrees } from '../../../../src/types/collections/btree/open-tree.ts';
import { TreeHash } from '../../../../src/types/collections/btree/tree-hash.ts';
import { TreeList } from '../../../../src/types/collections/btree/tree-list.ts';
import { TreeMemberSet } from '../../../../src/types/collections/btree/tree-member-set.ts';
import { TreeSortedSet } from '../../../../src/types/collections/btree/tree-sorted-set.ts';
import { SET_ENCODINGS, SORTED_SET_ENCODINGS } from '../../../../src/types/collections/encodings.ts';
import { PageTable } from '../../../../src/types/collections/pages/page-table.ts';
import { SLOW } from '../../../support/long.ts';
import { reopen } from '../tested-pages.ts';

const aTable = (): PageTable => new PageTable({ hashKey: [1, 2] });

function aSet(table: PageTable, size: number): TreeMemberSet {
  const set = new TreeMemberSet(table);
  for (let i = 0; i < size; i++) set.add(Buffer.from(`member ${i}`));
  return set;
}

type Pages = Map<number, Buffer>;

function pagesOf(table: PageTable): Pages {
  const pages: Pages = new Map();
  const snapshot = table.snapshot();
  for (let page = snapshot.next(); page !== undefined; page = snapshot.next())
    pages.set(page.page, Buffer.concat([page.content, page.tail ?? Buffer.alloc(0)]));
  return pages;
}

function restored(pages: Pages): PageTable {
  const table = aTable();
  for (const [page, content] of pages) table.restore(page, content);
  return table;
}

test('Compaction frees pages that deletions have left nearly empty', SLOW, () => {
  const table = aTable();
  const hash = new TreeHash(table);
  const value = Buffer.alloc(400);
  const count = 60_000;
  for (let i = 0; i < count; i++) hash.set(Buffer.from(`field ${i}`), value);
  for (let i = 0; i < count; i++) if (i % 20 !== 0) hash.delete(Buffer.from(`field ${i}`));
  const before = table.reservedBytes;
  let moved = 0;
  for (let i = 0; i < 2000; i++) moved += Number(table.compact(200));
  expect(moved).toBeGreaterThan(0);
  expect(table.reservedBytes).toBeLessThan(before * 0.7);
  let found = 0;
  for (let i = 0; i < count; i += 20) if (hash.get(Buffer.from(`field ${i}`))?.equals(value)) found++;
  expect([found, hash.size]).toEqual([count / 20, count / 20]);
});

test('Pages of a released collection are freed incrementally', () => {
  const table = aTable();
  const hash = new TreeHash(table);
  for (let i = 0; i < 5000; i++) hash.set(Buffer.from(`${i}`), Buffer.alloc(i % 100 === 0 ? 5000 : 20));
  hash.release();
  const used = table.usedBytes;
  expect(table.freeReleased(10)).toBeGreaterThanOrEqual(10);
  expect(table.usedBytes).toBeGreaterThan(used / 2);
  let steps = 0;
  while (table.freeReleased(10) > 0) steps++;
  expect(steps).toBeGreaterThan(10);
  expect(table.usedBytes).toBe(0);
});

test('An element above 256 KiB is copied once, and goes to disk and into snapshots by reference', () => {
  const table = aTable();
  const list = new TreeList(table);
  const reused = Buffer.allocUnsafeSlow(300_000).fill('x');
  list.insert(0, reused);
  reused.fill('y');
  const large = list.at(0);
  expect(String(large)).toBe('x'.repeat(300_000));
  const tails: unknown[] = [];
  const snapshot = table.snapshot();
  table.takeChanged((_page, _content, tail) => tails.push(tail));
  list.remove(0, 1);
  for (let page = snapshot.next(); page !== undefined; page = snapshot.next()) tails.push(page.tail);
  expect(tails.map(tail => tail === large)).toEqual([false, true, false, true]);
});

test('Only dirty pages are collected for writing', () => {
  const table = aTable();
  const set = aSet(table, 10_000);
  table.takeChanged(() => {});
  const member = Buffer.from('member 77');
  set.has(member);
  set.add(member);
  const changed: [page: number, isThere: boolean][] = [];
  table.takeChanged((page, content) => changed.push([page, content !== undefined]));
  expect(changed).toEqual([]);
  set.delete(member);
  table.takeChanged((page, content) => changed.push([page, content !== undefined]));
  expect(changed).toEqual([[expect.any(Number), true]]);
});

test('Clearing the table aborts the snapshots in progress, and no others', () => {
  const table = aTable();
  aSet(table, 1000);
  const [cut, read] = [table.snapshot(), table.snapshot()];
  cut.next();
  while (read.next() !== undefined);
  table.clear();
  expect([cut.isAborted, cut.next(), read.isAborted]).toEqual([true, undefined, false]);
  expect(table.usedBytes).toBe(0);
  expect(aSet(table, 1000).size).toBe(1000);
});

test('Pages that belong to no collection after a restart are freed', () => {
  const table = aTable();
  const set = aSet(table, 3000);
  const hash = new TreeHash(table);
  for (let i = 0; i < 100; i++) hash.set(Buffer.from(`${i}`), Buffer.alloc(3000));
  hash.release();
  table.freeReleased(20);
  const again = restored(pagesOf(table));
  const reopened = reopen(SET_ENCODINGS, again, set.roots);
  runAllSteps(again.freeUnclaimed());
  expect(reopened.has(Buffer.from('member 2999'))).toBe(true);
  reopened.release();
  while (again.freeReleased(100) > 0);
  expect(again.usedBytes).toBe(0);
});

test('A large collection is opened in time slices', SLOW, () => {
  const table = new PageTable({ hashKey: [1, 2], leafBytes: 64 });
  const { roots } = aSet(table, 80_000);
  const again = new PageTable({ hashKey: [1, 2], leafBytes: 64 });
  for (const [page, content] of pagesOf(table)) again.restore(page, content);
  const opening = openTrees(again, SET_ENCODINGS.layouts, roots);
  let slices = 1;
  while (!opening.next().done) slices++;
  expect(slices).toBeGreaterThan(3);
  let frees = 1;
  for (const _ of again.freeUnclaimed()) frees++;
  expect(frees).toBeGreaterThan(3);
});

test('A damaged chain of leaves is refused with its page', () => {
  const table = aTable();
  const set = aSet(table, 1000);
  const [first] = set.roots;
  const pages = pagesOf(table);
  const open = (change: (pages: Pages) => void): (() => unknown) => {
    const changed = new Map(pages);
    change(changed);
    return () => reopen(SET_ENCODINGS, restored(changed), set.roots);
  };
  expect(open(() => {})).not.toThrow();
  expect(open(changed => changed.delete(first!))).toThrow('page 1 is no leaf');
  const next = pages.get(first!)!.readUInt32BE(1);
  expect(open(changed => changed.delete(next))).toThrow(`page ${next} is no leaf`);
  expect(open(changed => changed.set(next, pages.get(first!)!))).toThrow('out of order');
  expect(open(changed => changed.set(next, Buffer.from([1, 0, 0, 0, 0, 0, 0, 0, 0])))).toThrow('another type');
  expect(open(changed => changed.set(next, Buffer.from([2, 0, 0, 0, 0, 0, 0, 0, 0])))).toThrow('is empty');
  expect(open(changed => changed.set(next, pages.get(next)!.subarray(0, -1)))).toThrow('Cannot read');
  expect(open(changed => changed.set(next, Buffer.from([99])))).toThrow('no layout');
});

test('The content of a page is the same whatever its block', () => {
  const table = aTable();
  const hash = new TreeHash(table);
  for (let i = 0; i < 3000; i++) hash.set(Buffer.from(`${i % 1000}`), Buffer.alloc((i * 7) % 90));
  for (let i = 0; i < 1000; i += 3) hash.delete(Buffer.from(`${i}`));
  const pages = pagesOf(table);
  const again = restored(pages);
  expect(again.usedBytes).toBeLessThan(table.usedBytes);
  expect(pagesOf(again)).toEqual(pages);
});

test('A page has this form on disk', () => {
  const table = aTable();
  const hash = new TreeHash(table);
  hash.set(Buffer.from('field'), Buffer.from('value'));
  hash.set(Buffer.from('f'.repeat(200)), Buffer.alloc(0));
  const ranking = new TreeSortedSet(table);
  ranking.set(Buffer.from('one'), 1);
  const form = [...pagesOf(table).values()].map(page => page.toString('latin1'));
  const [short, long] = ['\x0b\x05fieldvalue', `\xca\x01\xc8\x01${'f'.repeat(200)}`];
  expect([`\x03\0\0\0\0\0\x02\0\xd5${short}${long}`, `\x03\0\0\0\0\0\x02\0\xd5${long}${short}`]).toContain(form[0]);
  expect(form[1]).toBe('\x04\0\0\0\0\0\x01\0\x03\x03\xbf\xf0\0\0\0\0\0\0one');
  expect(form[2]).toBe('\x05\0\0\0\0\0\x01\0\x03\x03\xbf\xf0\0\0\0\0\0\0one');
});

test('A collection that was released cannot be used', () => {
  const set = aSet(aTable(), 1000);
  set.release();
  expect(() => set.has(Buffer.from('member 1'))).toThrow('has been released');
});

test('A collection that cannot be opened leaks nothing', SLOW, () => {
  const table = aTable();
  const set = new TreeSortedSet(table);
  for (let i = 0; i < 1000; i++) set.set(Buffer.from(i % 100 === 0 ? `${i}`.repeat(1000) : `${i}`), i);
  const pages = pagesOf(table);
  for (const missing of pages.keys()) {
    const again = restored(new Map([...pages].filter(([page]) => page !== missing)));
    expect(() => reopen(SORTED_SET_ENCODINGS, again, set.roots)).toThrow('Cannot open');
    runAllSteps(again.freeUnclaimed());
    while (again.freeReleased(100) > 0);
    expect(again.usedBytes).toBe(0);
  }
});

test('Two collections cannot share a page', () => {
  const table = aTable();
  const { roots } = aSet(table, 1000);
  const again = restored(pagesOf(table));
  reopen(SET_ENCODINGS, again, roots);
  expect(() => reopen(SET_ENCODINGS, again, roots)).toThrow('belongs to another tree');
});

test('A sorted set whose trees differ is refused', () => {
  const table = aTable();
  const sets = [1, 2].map(size => {
    const set = new TreeSortedSet(table);
    for (let i = 0; i < size; i++) set.set(Buffer.from(`${i}`), i);
    return set;
  });
  const mixed = [sets[0]!.roots[0]!, sets[1]!.roots[1]!];
  expect(() => reopen(SORTED_SET_ENCODINGS, restored(pagesOf(table)), mixed)).toThrow(
    'its trees have 1 and 2 elements',
  );
});
