import fc from 'fast-check';
import { expect, it } from 'vitest';
import { FairQueue, type Queued } from '../../../../src/keyspaces/strong/requests/fair-queue.ts';

interface Item extends Queued {
  readonly name: string;
}

const namesOf = (items: readonly Item[]): string => items.map(({ name }) => name).join(' ');

/** A queue with items such as `a1`, whose letter is its source. */
function queueOf(names: string) {
  const sources = { a: { isCongested: false }, b: { isCongested: false }, c: { isCongested: false } };
  const queue = new FairQueue<Item>();
  const put = (name: string): void => queue.put({ name, bytes: 10, source: sources[name[0] as keyof typeof sources] });
  for (const name of names.split(' ').filter(Boolean)) put(name);
  return { queue, sources, put };
}

it('Sources take turns, within the limits of a batch', () => {
  const { queue } = queueOf('a1 a2 a3 a4 b1 b2 c1');
  expect([queue.take(4, 99), queue.take(9, 25), queue.take(9, 1)].map(namesOf)).toEqual(['a1 b1 c1 a2', 'b2 a3', 'a4']);
});

it('A source whose item was put back goes before one whose item has run', () => {
  const { queue } = queueOf('a1 a2 a3 b1');
  queue.putBack(queue.take(3, 99).slice(1));
  expect(namesOf(queue.take(9, 99))).toBe('b1 a2 a3');
});

it('A congested source keeps its items until it has recovered', () => {
  const { queue, sources } = queueOf('a1 a2 b1');
  sources.a.isCongested = true;
  expect([namesOf(queue.take(9, 99)), queue.length]).toEqual(['b1', 2]);
  sources.a.isCongested = false;
  expect(namesOf(queue.take(9, 99))).toBe('a1 a2');
});

it('Every item leaves once, in the order of its source', () => {
  const step = fc.oneof(
    fc.constantFrom('a', 'b', 'c'),
    fc.tuple(fc.integer({ min: 1, max: 6 }), fc.nat(6)),
    fc.nat(40),
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), steps => {
      const { queue, put } = queueOf('');
      const [entered, left]: [string[], Item[]] = [[], []];
      for (const each of steps) {
        if (typeof each === 'string') put(entered[entered.push(`${each}${entered.length}`) - 1]!);
        else if (typeof each === 'number') left.push(...queue.takeWhile(({ name }) => Number(name.slice(1)) < each));
        else {
          const taken = queue.take(each[0], 99);
          left.push(...taken.slice(0, each[1]));
          queue.putBack(taken.slice(each[1]));
        }
        expect(queue.length).toBe(entered.length - left.length);
      }
      left.push(...queue.take(99, 999));
      const bySource = (a: string, b: string): number => a.charCodeAt(0) - b.charCodeAt(0);
      expect(left.map(({ name }) => name).sort(bySource)).toEqual(entered.sort(bySource));
    }),
  );
});
