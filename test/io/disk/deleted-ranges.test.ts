import { describe, expect, it } from 'vitest';
import { DeletedRanges } from '../../../src/io/disk/lsm/deleted-ranges.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { SLOW } from '../../support/long.ts';

const bytes = (text: string) => Buffer.from(text, 'latin1');

function drawKey(random: SeededRandom): string {
  return Array.from({ length: 1 + randomBelow(random, 2) }, () => 'abcdefgh'[randomBelow(random, 8)]).join('');
}

describe('DeletedRanges', () => {
  it('finds the last range that covers each key, and the union of all ranges, like a linear scan', SLOW, () => {
    const random = new SeededRandom(2);
    for (let round = 0; round < 300; round++) {
      const ranges = Array.from({ length: 1 + randomBelow(random, 8) }, (_, i) => ({
        at: i * 3,
        from: drawKey(random),
        to: drawKey(random),
      }));
      const deleted = new DeletedRanges(ranges.map(({ at, from, to }) => ({ at, from: bytes(from), to: bytes(to) })));
      const union = deleted.all.map(({ from, to }) => [from, to].map(end => Buffer.from(end).toString('latin1')));
      for (let draw = 0; draw < 50; draw++) {
        const key = drawKey(random);
        const last = ranges.findLast(({ from, to }) => key >= from && key < to);
        expect(deleted.lastCovering(bytes(key))).toBe(last?.at ?? -1);
        expect(union.some(([from, to]) => key >= from! && key < to!)).toBe(last !== undefined);
      }
      for (const [i, [from]] of union.entries()) expect(i === 0 || union[i - 1]![1]! <= from!).toBe(true);
    }
  });
});
