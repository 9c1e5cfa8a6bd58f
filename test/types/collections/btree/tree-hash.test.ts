// @module-tag slow
import { expect, test } from 'vitest';
import { TreeHash } from '../../../../src/types/collections/btree/tree-hash.ts';
import { HASH_ENCODINGS } from '../../../../src/types/collections/encodings.ts';
import type { Hash } from '../../../../src/types/collections/interfaces.ts';
import { Rng, reopen, SHAPES, TestedPages } from '../tested-pages.ts';

type Model = Map<string, string>;

const contentOf = (hash: Hash): Model => {
  const found: Model = new Map();
  hash.visit(0, hash.size, (field, value) => found.set(field.toString(), value.toString()));
  return found;
};

/** Scans while `change` changes the hash, and returns the fields in the order in which they came. */
function scanned(hash: Hash, count: number, change: () => void): string[] {
  const fields: string[] = [];
  let cursor = 0;
  do {
    cursor = hash.scan(cursor, count, field => fields.push(field.toString()));
    change();
  } while (cursor !== 0);
  return fields;
}

test.each(SHAPES)('A hash behaves like a Map, with $name', shape => {
  const rng = new Rng(1);
  const pages = new TestedPages(shape, rng);
  const hash = new TreeHash(pages.table);
  const model: Model = new Map();
  const aField = (): string => (rng.below(30) === 0 ? 'x'.repeat(rng.below(2000)) : `f${rng.below(1000)}`);
  const change = (mostlyRemoves: boolean): void => {
    const field = aField();
    if (rng.below(10) < (mostlyRemoves ? 2 : 7)) {
      const value = rng.text();
      expect(hash.set(Buffer.from(field), Buffer.from(value))).toBe(!model.has(field));
      model.set(field, value);
    } else expect(hash.delete(Buffer.from(field))).toBe(model.delete(field));
    pages.step();
  };
  for (let i = 0; i < 8000; i++) {
    change(i % 4000 > 2000);
    const field = aField();
    expect(hash.get(Buffer.from(field))?.toString()).toBe(model.get(field));
    expect(hash.size).toBe(model.size);
    if (i % 1000 === 999) {
      expect(contentOf(hash)).toEqual(model);
      const reopened = reopen(HASH_ENCODINGS, pages.reopened(), hash.roots);
      expect([...contentOf(reopened)]).toEqual([...contentOf(hash)]);
      expect(reopened.bytes).toBe(hash.bytes);
      const before = new Set(model.keys());
      const found = new Set(
        scanned(hash, 1 + rng.below(20), () => {
          for (let changes = 0; changes < 5; changes++) change(rng.below(2) === 0);
          for (const name of before) if (!model.has(name)) before.delete(name);
        }),
      );
      expect([...before].filter(name => !found.has(name))).toEqual([]);
    }
  }
  for (const field of model.keys()) expect(hash.delete(Buffer.from(field))).toBe(true);
  expect(hash.bytes).toBe(0);
  hash.release();
  pages.expectEmpty();
});

test.each(SHAPES)('A hash that is copied leaf by leaf equals its source and outlives it, with $name', shape => {
  const rng = new Rng(1);
  const pages = new TestedPages(shape, rng);
  const [source, copy] = [new TreeHash(pages.table), new TreeHash(pages.table)];
  for (let i = 0; i < 1000; i++) source.set(Buffer.from(`${rng.text()}${i}`), Buffer.from(rng.text()));
  HASH_ENCODINGS.copy(source, copy, 0, 1);
  while (copy.size < source.size) {
    copy.tree.appendFrom(source.tree, copy.size, Math.min(1 + rng.below(100), source.size - copy.size));
    pages.step();
  }
  const model = contentOf(source);
  expect(copy.bytes).toBe(source.bytes);
  source.release();
  pages.table.freeReleased(Number.POSITIVE_INFINITY);
  expect([...contentOf(reopen(HASH_ENCODINGS, pages.reopened(), copy.roots))]).toEqual([...model]);
  for (const field of model.keys()) expect(copy.delete(Buffer.from(field))).toBe(true);
  copy.release();
  pages.expectEmpty();
});
