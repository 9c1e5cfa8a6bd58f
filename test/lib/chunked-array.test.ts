import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ChunkedDoubles, NumberList } from '../../src/lib/chunked-array.ts';

test('a chunked array equals a Map with the default 0, and its clone is independent', async () => {
  const anIndex = fc.oneof(fc.nat(200), fc.integer({ min: 2 ** 32 - 100, max: 2 ** 32 - 1 }));
  await fc.assert(
    fc.property(fc.array(fc.tuple(anIndex, fc.nat())), additions => {
      const [array, model] = [new ChunkedDoubles(), new Map<number, number>()];
      for (const [index, value] of additions) {
        model.set(index, (model.get(index) ?? 0) + value);
        expect(array.add(index, value)).toBe(model.get(index));
      }
      const clone = array.clone();
      for (const index of model.keys()) array.set(index, 0);
      for (const index of [7, 70_000, ...model.keys()]) expect(clone.get(index)).toBe(model.get(index) ?? 0);
    }),
    { numRuns: 30 },
  );
});

test('a list spans chunks, and can be filled again', () => {
  const list = new NumberList();
  for (const offset of [1, 0]) {
    for (let i = 0; i < 70_000; i++) list.push(i + offset);
    expect(list.take(69_998).every((number, i) => number === i + 2 + offset)).toBe(true);
    expect([list.take(5), list.pop()]).toEqual([[offset, offset + 1], undefined]);
  }
});

test('a short array keeps its numbers and its size when its chunks are joined', () => {
  const array = new ChunkedDoubles(16, 64);
  for (const index of [63, 0, 20, 40, 41]) array.set(index, index + 1);
  const clone = array.clone();
  array.set(20, 7);
  expect([0, 1, 20, 40, 41, 63].map(index => clone.get(index))).toEqual([1, 0, 21, 41, 42, 64]);
  expect([array.get(20), array.byteLength]).toEqual([7, 512]);
  array.clear();
  expect([array.get(20), array.byteLength]).toEqual([0, 0]);
});
