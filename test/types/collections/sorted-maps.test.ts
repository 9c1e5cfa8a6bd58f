import { expect, test } from 'vitest';
import { TreeSortedMap } from '../../../src/types/collections/btree/tree-sorted-map.ts';
import { SORTED_MAP_ENCODINGS } from '../../../src/types/collections/encodings.ts';
import type { SortedMap } from '../../../src/types/collections/interfaces.ts';
import { PackedSortedMap } from '../../../src/types/collections/packed/packed-sorted-map.ts';
import { SLOW } from '../../support/long.ts';
import { Rng, reopen, SHAPES, TestedPages } from './tested-pages.ts';

type Pair = readonly [key: string, value: string];

function pairsOf(map: SortedMap, from = 0, count = map.size): Pair[] {
  const found: Pair[] = [];
  map.visit(from, count, (key, value) => found.push([key.toString('latin1'), value.toString('latin1')]));
  return found;
}

const inOrder = (model: ReadonlyMap<string, string>): Pair[] =>
  [...model].sort(([a], [b]) => Buffer.compare(Buffer.from(a, 'latin1'), Buffer.from(b, 'latin1')));

/** Keys that share their first bytes, are prefixes of each other, and have zeros at the end. */
const keyBy = (rng: Rng, most: number): string =>
  String.fromCharCode(...Array.from({ length: rng.below(most) }, () => [0, 1, 254, 255][rng.below(4)]!));

function change(map: SortedMap, model: Map<string, string>, rng: Rng, text: string): void {
  const key = keyBy(rng, 7);
  const kind = rng.below(100);
  if (kind < 60) {
    expect(map.set(Buffer.from(key, 'latin1'), Buffer.from(text))).toBe(!model.has(key));
    model.set(key, text);
  } else if (kind < 97) expect(map.delete(Buffer.from(key, 'latin1'))).toBe(model.delete(key));
  else {
    const position = rng.below(model.size + 1);
    const count = rng.below(40);
    for (const [each] of inOrder(model).slice(position, position + count)) model.delete(each);
    map.remove(position, count);
  }
  const other = keyBy(rng, 7);
  expect(map.get(Buffer.from(other, 'latin1'))?.toString()).toBe(model.get(other));
  expect(map.size).toBe(model.size);
}

function compareAll(map: SortedMap, model: ReadonlyMap<string, string>, rng: Rng): void {
  const pairs = inOrder(model);
  expect(pairsOf(map)).toEqual(pairs);
  const from = rng.below(pairs.length + 2);
  expect(pairsOf(map, from, 5)).toEqual(pairs.slice(from, from + 5));
  const key = Buffer.from(keyBy(rng, 7), 'latin1');
  const before = pairs.filter(([each]) => Buffer.compare(Buffer.from(each, 'latin1'), key) < 0);
  expect(map.countBefore(key)).toBe(before.length);
}

test.each(SHAPES.map(shape => ({ shape, pages: shape.name })))(
  'A large sorted map behaves like a sorted array, with $pages',
  SLOW,
  ({ shape }) => {
    const rng = new Rng(6);
    const pages = new TestedPages(shape, rng);
    const map = new TreeSortedMap(pages.table);
    const model = new Map<string, string>();
    for (let i = 0; i < 4000; i++) {
      change(map, model, rng, rng.text());
      pages.step();
      if (i % 200 === 199) compareAll(map, model, rng);
      if (i % 1000 !== 999) continue;
      const reopened = reopen(SORTED_MAP_ENCODINGS, pages.reopened(), map.roots);
      expect(pairsOf(reopened)).toEqual(pairsOf(map));
      expect(reopened.bytes).toBe(map.bytes);
    }
    map.release();
    pages.expectEmpty();
  },
);

test('A small sorted map behaves like a sorted array', () => {
  const rng = new Rng(7);
  const map = new PackedSortedMap(undefined);
  const model = new Map<string, string>();
  for (let i = 0; i < 2000; i++) {
    change(map, model, rng, rng.text().slice(0, 300));
    if (i % 20 === 0) compareAll(map, model, rng);
  }
  expect(pairsOf(new PackedSortedMap(map.elements))).toEqual(inOrder(model));
});
