import { expect, test } from 'vitest';
import { TreeList } from '../../../../src/types/collections/btree/tree-list.ts';
import { LIST_ENCODINGS } from '../../../../src/types/collections/encodings.ts';
import type { List } from '../../../../src/types/collections/interfaces.ts';
import { SLOW } from '../../../support/long.ts';
import { Rng, reopen, SHAPES, TestedPages } from '../tested-pages.ts';

const valuesOf = (list: List, from = 0, count = list.size): string[] => {
  const found: string[] = [];
  list.visit(from, count, value => found.push(value.toString()));
  return found;
};

test.each(SHAPES)('A list behaves like an array, with $name', SLOW, shape => {
  const rng = new Rng(3);
  const pages = new TestedPages(shape, rng);
  const list = new TreeList(pages.table);
  const model: string[] = [];
  /** Often at an end, as in a queue. */
  const aPosition = (end: number): number => [0, end, rng.below(end + 1)][rng.below(3)]!;
  for (let i = 0; i < 8000; i++) {
    const kind = rng.below(20);
    if (kind < (i % 4000 > 2000 ? 5 : 12) || model.length === 0) {
      const position = aPosition(model.length);
      const value = rng.text();
      list.insert(position, Buffer.from(value));
      model.splice(position, 0, value);
    } else if (kind < 18) {
      const position = aPosition(model.length - 1);
      const count = rng.below(50) === 0 ? rng.below(300) : 1;
      list.remove(position, count);
      model.splice(position, count);
    } else {
      const position = aPosition(model.length - 1);
      const value = rng.text();
      list.set(position, Buffer.from(value));
      model[position] = value;
    }
    pages.step();
    const position = rng.below(model.length + 2);
    expect(list.at(position)?.toString()).toBe(model[position]);
    expect(list.size).toBe(model.length);
    if (i % 1000 !== 999) continue;
    expect(valuesOf(list)).toEqual(model);
    expect(valuesOf(list, position, 9)).toEqual(model.slice(position, position + 9));
    const reopened = reopen(LIST_ENCODINGS, pages.reopened(), list.roots);
    expect(valuesOf(reopened)).toEqual(model);
    expect(reopened.bytes).toBe(list.bytes);
  }
  list.remove(0, list.size);
  expect(list.bytes).toBe(0);
  expect(valuesOf(reopen(LIST_ENCODINGS, pages.reopened(), list.roots))).toEqual([]);
  list.release();
  pages.expectEmpty();
});

test('A queue keeps few pages, and its first page', SLOW, () => {
  const pages = new TestedPages({ name: '' }, new Rng(1));
  const list = new TreeList(pages.table);
  const { roots } = list;
  for (let i = 0; i < 100_000; i++) {
    list.insert(list.size, Buffer.from(`job ${i}`));
    if (i >= 100) {
      expect(list.at(0)?.toString()).toBe(`job ${i - 100}`);
      list.remove(0, 1);
    }
  }
  expect(list.roots).toEqual(roots);
  expect(pages.table.usedBytes).toBeLessThan(8000);
});
