import { expect, test } from 'vitest';
import { TreeSortedSet } from '../../../../src/types/collections/btree/tree-sorted-set.ts';
import { SORTED_SET_ENCODINGS } from '../../../../src/types/collections/encodings.ts';
import type { SortedSet } from '../../../../src/types/collections/interfaces.ts';
import { SLOW } from '../../../support/long.ts';
import { Rng, reopen, SHAPES, TestedPages } from '../tested-pages.ts';

type Member = readonly [name: string, score: number];

const membersOf = (set: SortedSet, from = 0, count = set.size): Member[] => {
  const found: Member[] = [];
  set.visit(from, count, (member, score) => found.push([member.toString(), score]));
  return found;
};

const inOrder = (model: ReadonlyMap<string, number>): Member[] =>
  [...model].sort(([a, x], [b, y]) => (x === y ? Buffer.compare(Buffer.from(a), Buffer.from(b)) : x < y ? -1 : 1));

const SCORES = [0, -0, 1, -1, 0.1, -0.1, Number.MAX_VALUE, 5e-324, -5e-324, Infinity, -Infinity];

test.each(SHAPES.flatMap(shape => [0, 3, 1000].map(scores => ({ shape, scores, pages: shape.name }))))(
  'A sorted set behaves like a sorted array, with $pages and $scores scores',
  SLOW,
  ({ shape, scores }) => {
    const rng = new Rng(4);
    const pages = new TestedPages(shape, rng);
    const set = new TreeSortedSet(pages.table);
    const model = new Map<string, number>();
    const aMember = (): string => (rng.below(50) === 0 ? 'x'.repeat(rng.below(2000)) : `m${rng.below(700)}`);
    const aScore = (): number =>
      scores === 0 ? SCORES[rng.below(SCORES.length)]! : (rng.below(scores) - scores / 2) / 4;

    function compareAll(): void {
      const members = inOrder(model);
      expect(membersOf(set)).toEqual(members.map(([name, score]) => [name, score + 0]));
      const from = rng.below(members.length + 2);
      expect(membersOf(set, from, 5).map(([name]) => name)).toEqual(
        members.slice(from, from + 5).map(([name]) => name),
      );
      const score = aScore();
      expect(set.countBelow(score, false)).toBe(members.filter(([, other]) => other < score).length);
      expect(set.countBelow(score, true)).toBe(members.filter(([, other]) => other <= score).length);
      const name = aMember();
      const rank = members.findIndex(([other]) => other === name);
      expect(set.rank(Buffer.from(name))).toBe(rank < 0 ? undefined : rank);
      const scanned = new Map<string, number>();
      let cursor = 0;
      do cursor = set.scan(cursor, 10, (member, one) => scanned.set(member.toString(), one));
      while (cursor !== 0);
      expect(scanned.size).toBe(model.size);
      for (const [member, one] of model) expect(scanned.get(member)).toBe(one + 0);
    }

    for (let i = 0; i < 4000; i++) {
      const member = aMember();
      const kind = rng.below(100);
      if (kind < (i % 2000 > 1200 ? 30 : 70)) {
        const score = aScore();
        expect(set.set(Buffer.from(member), score)).toBe(!model.has(member));
        model.set(member, score);
      } else if (kind < 99) expect(set.delete(Buffer.from(member))).toBe(model.delete(member));
      else {
        const position = rng.below(model.size + 1);
        const count = rng.below(100);
        for (const [name] of inOrder(model).slice(position, position + count)) model.delete(name);
        set.remove(position, count);
      }
      pages.step();
      const other = aMember();
      const expected = model.get(other);
      expect(set.score(Buffer.from(other))).toBe(expected === undefined ? undefined : expected + 0);
      expect(set.size).toBe(model.size);
      if (i % 200 === 199) compareAll();
      if (i % 1000 !== 999) continue;
      const reopened = reopen(SORTED_SET_ENCODINGS, pages.reopened(), set.roots);
      expect(membersOf(reopened)).toEqual(membersOf(set));
      expect(reopened.bytes).toBe(set.bytes);
    }
    set.remove(0, set.size);
    expect(set.bytes).toBe(0);
    set.release();
    pages.expectEmpty();
  },
);

test('With equal scores members can be counted by their names', () => {
  const set = new TreeSortedSet(new TestedPages({ name: '', leafBytes: 64, fanOut: 4 }, new Rng(1)).table);
  expect(set.countBefore(Buffer.from('a'), true)).toBe(0);
  for (let i = 100; i < 400; i++) set.set(Buffer.from(`${i}`), -7.5);
  for (const [name, before, orEqual] of [
    ['', 0, 0],
    ['100', 0, 1],
    ['2', 100, 100],
    ['250', 150, 151],
    ['2500', 151, 151],
    ['399', 299, 300],
    ['4', 300, 300],
  ] as const) {
    expect(set.countBefore(Buffer.from(name), false)).toBe(before);
    expect(set.countBefore(Buffer.from(name), true)).toBe(orEqual);
  }
});
