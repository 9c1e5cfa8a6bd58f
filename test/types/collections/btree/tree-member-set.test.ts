import { expect, test } from 'vitest';
import { TreeMemberSet } from '../../../../src/types/collections/btree/tree-member-set.ts';
import { SET_ENCODINGS } from '../../../../src/types/collections/encodings.ts';
import type { MemberSet } from '../../../../src/types/collections/interfaces.ts';
import { SLOW } from '../../../support/long.ts';
import { Rng, reopen, SHAPES, TestedPages } from '../tested-pages.ts';

const membersOf = (set: MemberSet): string[] => {
  const found: string[] = [];
  set.visit(0, set.size, member => found.push(member.toString()));
  return found;
};

test.each(SHAPES)('A set behaves like a Set, with $name', SLOW, shape => {
  const rng = new Rng(2);
  const pages = new TestedPages(shape, rng);
  const set = new TreeMemberSet(pages.table);
  const model = new Set<string>();
  const aMember = (): string => (rng.below(30) === 0 ? 'x'.repeat(rng.below(2000)) : `${rng.below(1500)}`);
  for (let i = 0; i < 8000; i++) {
    const member = aMember();
    if (rng.below(10) < (i % 4000 > 2000 ? 2 : 7)) {
      expect(set.add(Buffer.from(member))).toBe(!model.has(member));
      model.add(member);
    } else expect(set.delete(Buffer.from(member))).toBe(model.delete(member));
    pages.step();
    const other = aMember();
    expect(set.has(Buffer.from(other))).toBe(model.has(other));
    if (i % 1000 !== 999) continue;
    const found = membersOf(set);
    expect(found.toSorted()).toEqual([...model].sort());
    const from = rng.below(set.size + 3);
    const some: string[] = [];
    set.visit(from, 7, one => some.push(one.toString()));
    expect(some).toEqual(found.slice(from, from + 7));
    const reopened = reopen(SET_ENCODINGS, pages.reopened(), set.roots);
    expect(membersOf(reopened)).toEqual(found);
    expect(reopened.bytes).toBe(set.bytes);
  }
  // Release it while it is full.
  set.release();
  pages.expectEmpty();
});

test('Members come in the same order whatever the sizes of pages are', () => {
  const orders = [64, 1024].map(leafBytes => {
    const set = new TreeMemberSet(new TestedPages({ name: '', leafBytes }, new Rng(1)).table);
    for (let i = 0; i < 1000; i++) set.add(Buffer.from(`${(i * 7919) % 1000}`));
    for (let i = 0; i < 1000; i += 3) set.delete(Buffer.from(`${i}`));
    const scans: (string | number)[] = [];
    for (let cursor = -1; cursor !== 0; scans.push(cursor))
      cursor = set.scan(Math.max(cursor, 0), 10, member => scans.push(member.toString()));
    return [membersOf(set), scans];
  });
  expect(orders[0]).toEqual(orders[1]);
});

test('A visitor callback may read the same set', () => {
  const set = new TreeMemberSet(new TestedPages({ name: '', leafBytes: 64, fanOut: 4 }, new Rng(1)).table);
  for (let i = 0; i < 500; i++) set.add(Buffer.from(`${i}`));
  let both = 0;
  set.visit(0, 500, member => {
    if (set.has(member) && !set.has(Buffer.from('other'))) both++;
  });
  expect(both).toBe(500);
});

test.each([2 ** 32, 2 ** 32 + 5, 2 ** 64])('A scan from cursor %d, beyond every hash, finds nothing', cursor => {
  const set = new TreeMemberSet(new TestedPages({ name: '', leafBytes: 64 }, new Rng(1)).table);
  for (let i = 0; i < 100; i++) set.add(Buffer.from(`${i}`));
  expect(set.scan(cursor, 10, () => expect.unreachable())).toBe(0);
});
