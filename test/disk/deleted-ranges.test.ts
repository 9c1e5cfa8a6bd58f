import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { BlockWriter } from '../../src/io/disk/batch-block.ts';
import { DeletedRanges } from '../../src/io/disk/deleted-ranges.ts';
import { ReusedBatch } from '../../src/io/disk/level-batch.ts';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { contentsOf, openStore } from './stores.ts';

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
      const union = [...deleted.union()].map(ends => ends.map(end => Buffer.from(end).toString('latin1')));
      for (let draw = 0; draw < 50; draw++) {
        const key = drawKey(random);
        const last = ranges.findLast(({ from, to }) => key >= from && key < to);
        expect(deleted.lastCovering(bytes(key))).toBe(last?.at ?? -1);
        expect(union.some(([from, to]) => key >= from! && key < to!)).toBe(last !== undefined);
      }
      for (const [i, [from]] of union.entries()) expect(i === 0 || union[i - 1]![1]! < from!).toBe(true);
    }
  });
});

describe('A store whose batches delete ranges', () => {
  async function withStore(use: (store: Awaited<ReturnType<typeof openStore>>) => Promise<void>): Promise<void> {
    const directory = mkdtempSync(join(tmpdir(), 'ranges-'));
    const store = await openStore(join(directory, 'store'));
    await use(store);
    await store.close();
    rmSync(directory, { recursive: true });
  }

  it('holds the result of applying their changes in order', async () => {
    await withStore(async store => {
      const random = new SeededRandom(4);
      const model = new Map<string, string>();
      for (let round = 0; round < 150; round++) {
        const block = new BlockWriter();
        for (let change = 0; change < 12; change++) {
          const [key, other] = [drawKey(random), drawKey(random)];
          const kind = randomBelow(random, 6);
          if (kind === 0) {
            block.add('deleteRange', bytes(key), bytes(other));
            for (const each of model.keys()) if (each >= key && each < other) model.delete(each);
          } else if (kind === 1) {
            block.add('delete', bytes(key), bytes(''));
            model.delete(key);
          } else {
            block.add('put', bytes(key), bytes(`${round}.${change}`));
            model.set(key, `${round}.${change}`);
          }
        }
        await store.write(block.take());
        expect(await contentsOf(store)).toEqual(new Map([...model].sort(([a], [b]) => (a < b ? -1 : 1))));
      }
    });
  });

  it('gives LevelDB only the last change of each key, in key order', async () => {
    const { put } = ReusedBatch.prototype;
    const keys: string[] = [];
    plant(ReusedBatch.prototype, 'put', {
      value(this: ReusedBatch, key: Uint8Array, value: Uint8Array) {
        keys.push(String(Buffer.from(key)));
        put.call(this, key, value);
      },
    });
    await withStore(async store => {
      const block = new BlockWriter();
      for (let i = 0; i < 100; i++)
        for (const key of ['c', 'ab', 'b', 'a']) block.add('put', bytes(key), bytes(`${i}`));
      block.add('deleteRange', bytes('b'), bytes('c'));
      await store.write(block.take());
      expect(keys).toEqual(['a', 'ab', 'c']);
      expect([...(await contentsOf(store)).values()]).toEqual(['99', '99', '99']);
    });
  });

  it('compares each put with few of many ranges: a change of the ring drops thousands of slots', SLOW, async () => {
    const { compare } = Buffer;
    let comparisons = 0;
    plant(Buffer, 'compare', {
      value(a: Uint8Array, b: Uint8Array) {
        comparisons++;
        return compare(a, b);
      },
    });
    await withStore(async store => {
      const block = new BlockWriter();
      const slot = (number: number) => `s${String(number).padStart(5, '0')}`;
      for (let i = 0; i < 40_000; i++) block.add('put', bytes(`${slot(i % 8_000)} ${i}`), bytes('v'));
      for (let i = 0; i < 4_000; i++) block.add('deleteRange', bytes(slot(2 * i)), bytes(slot(2 * i + 1)));
      await store.write(block.take());
      expect(comparisons / 40_000).toBeGreaterThan(1);
      expect(comparisons / 40_000).toBeLessThan(40);
      expect((await contentsOf(store)).size).toBe(20_000);
    });
  });
});
