import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  dbOf,
  type Hint,
  HintQueue,
  hashOfHint,
  MAX_GROWTH_BYTES,
  slotOfHint,
  toHint,
} from '../../../src/dynamo/hinted-handoff/hint-queue.ts';

const hints = fc.record({
  db: fc.integer({ min: 0, max: 15 }),
  slot: fc.integer({ min: 0, max: 16_383 }),
  hash: fc.integer({ min: 0, max: 0xffff_ffff }),
});

/** Few slots and hashes, so that hints repeat and collide in the table of recent hints. */
const fewHints = fc
  .record({ slot: fc.integer({ min: 0, max: 2 }), hash: fc.constantFrom(0, 1, 2, 16_384, 16_385, 0xffff_ffff) })
  .map(({ slot, hash }) => toHint(0, slot, hash));

describe('A hint', () => {
  it('is one safe integer that contains keyspace, slot and hash', async () => {
    await fc.assert(
      fc.property(hints, ({ db, slot, hash }) => {
        const hint = toHint(db, slot, hash);
        expect(Number.isSafeInteger(hint)).toBe(true);
        expect([dbOf(hint), slotOfHint(hint), hashOfHint(hint)]).toEqual([db, slot, hash]);
      }),
    );
  });
});

describe('A queue of hints', () => {
  it('returns what was added, first in, first out, and never finds a hint that is not in it', async () => {
    const steps = fc.array(fc.oneof(fewHints, fc.constant('take' as const)), { maxLength: 200 });
    await fc.assert(
      fc.property(steps, all => {
        const queue = new HintQueue();
        const expected: { hint: Hint; second: number }[] = [];
        for (const [second, step] of all.entries()) {
          if (step !== 'take') {
            if (queue.hasRecent(step)) expect(expected.some(({ hint }) => hint === step)).toBe(true);
            queue.add(step, second);
            expected.push({ hint: step, second });
            expect(queue.hasRecent(step)).toBe(true);
          } else if (expected.length > 0) {
            expect(queue.firstSecond).toBe(expected[0]!.second);
            expect(queue.take()).toBe(expected.shift()!.hint);
          }
          expect(queue.size).toBe(expected.length);
          for (const { hint } of expected) expect(queue.has(hint)).toBe(true);
        }
      }),
    );
  });

  it('drops unwanted hints block by block after a change of the ring, keeps their order, and returns none from unchecked blocks', async () => {
    const step = fc.oneof(
      { weight: 4, arbitrary: fc.integer({ min: 1, max: 5_000 }) },
      fc.constantFrom('uncheck', 'check', 'take' as const),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), fc.integer({ min: 1, max: 9 }), (steps, share) => {
        const queue = new HintQueue();
        const isWanted = (hint: Hint) => hashOfHint(hint) % share === 0;
        let expected: { hint: Hint; second: number; isChecked: boolean }[] = [];
        let next = 0;
        const checkAll = () => {
          while (queue.checkBlock(isWanted));
          expected = expected.filter(({ hint, isChecked }) => isChecked || isWanted(hint));
          for (const each of expected) each.isChecked = true;
        };
        for (const [second, what] of steps.entries()) {
          if (typeof what === 'number') {
            for (const end = next + what; next < end; next++) {
              const hint = toHint(0, 1, next);
              queue.add(hint, second);
              expected.push({ hint, second, isChecked: true });
            }
          } else if (what === 'uncheck') {
            queue.uncheckAll();
            for (const each of expected) each.isChecked = false;
          } else if (what === 'check') checkAll();
          else if (expected.length > 0 && queue.isFirstChecked) {
            expect(queue.firstSecond).toBe(expected[0]!.second);
            expect(queue.take()).toBe(expected.shift()!.hint);
          }
          expect(queue.size).toBe(expected.length);
        }
        checkAll();
        expect(expected.findIndex(({ hint }) => queue.take() !== hint)).toBe(-1);
        expect([queue.size, queue.byteLength]).toEqual([0, new HintQueue().byteLength]);
      }),
      { numRuns: 50 },
    );
  });

  it('moves hints into few blocks when few of each block are left', () => {
    const queue = new HintQueue();
    for (let i = 0; i < 80_000; i++) queue.add(toHint(0, 1, i), 0);
    const before = queue.byteLength;
    queue.uncheckAll();
    expect([queue.isFirstChecked, queue.hasRecent(toHint(0, 1, 79_999))]).toEqual([false, false]);
    while (queue.checkBlock(hint => hashOfHint(hint) % 8 === 0));
    expect(queue.size).toBe(10_000);
    expect(queue.byteLength).toBeLessThan(before / 3);
  });

  it('drops old hints wherever they are, block by block', () => {
    const queue = new HintQueue();
    for (let i = 0; i < 10_000; i++) queue.add(toHint(0, 1, i), 20 + i);
    queue.add(toHint(0, 1, 10_000), 5);
    const dropped: number[] = [];
    const drop = () => queue.dropOlderThan(22, hint => dropped.push(hashOfHint(hint)));
    expect([drop(), drop(), drop()]).toEqual([true, true, false]);
    expect(dropped).toEqual([0, 1, 10_000]);
    expect([queue.size, queue.firstSecond, queue.take()]).toEqual([9_998, 22, toHint(0, 1, 2)]);
    expect([queue.dropOlderThan(24, hint => dropped.push(hashOfHint(hint))), dropped.at(-1)]).toEqual([true, 3]);
    queue.uncheckAll();
    expect(queue.dropOlderThan(99_999, () => {})).toBe(false);
  });

  it.each([950, 9_500])('neither returns the %d old hints that it has dropped nor finds them', count => {
    const queue = new HintQueue();
    for (let i = 0; i < count + 50; i++) queue.add(toHint(0, 1, i), i < count ? 0 : 9);
    const dropped: Hint[] = [];
    while (queue.dropOlderThan(5, hint => dropped.push(hint)));
    expect([dropped.length, dropped.some(hint => queue.hasRecent(hint))]).toEqual([count, false]);
    expect([queue.size, queue.take()]).toEqual([50, toHint(0, 1, count)]);
  });

  it('grows over many blocks, and frees them again', () => {
    const queue = new HintQueue();
    const empty = queue.byteLength;
    const all = Array.from({ length: 50_000 }, (_, i) => toHint(1, i % 16_384, i));
    const growths = all.map((hint, second) => {
      const before = queue.byteLength;
      const wasFull = queue.isFull;
      queue.add(hint, second);
      return { wasFull, bytes: queue.byteLength - before };
    });
    expect(growths.filter(({ wasFull, bytes }) => wasFull !== bytes > 0 || bytes > MAX_GROWTH_BYTES)).toEqual([]);
    expect(queue.byteLength).toBeLessThan(all.length * 15);
    expect(all.filter(hint => queue.take() !== hint)).toEqual([]);
    expect([queue.size, queue.byteLength]).toEqual([0, empty]);
  });

  it('does not find a hint that was removed', () => {
    const queue = new HintQueue();
    const hint = toHint(0, 1, 2);
    queue.add(hint, 0);
    queue.add(toHint(0, 1, 3), 0);
    expect(queue.take()).toBe(hint);
    expect(queue.hasRecent(hint)).toBe(false);
    expect(queue.has(hint)).toBe(false);
  });

  it('stores a repeatedly recorded hint about once per block at most', () => {
    const queue = new HintQueue();
    const hot = toHint(0, 7, 0x9000_0000);
    for (let i = 0; i < 40_000; i++) {
      if (!queue.hasRecent(hot)) queue.add(hot, 0);
      queue.add(toHint(0, i % 16_384, i), 0);
    }
    expect(queue.size - 40_000).toBeLessThanOrEqual(2 * Math.ceil(40_000 / 8192));
  });

  it('knows its oldest hint, wherever that is', async () => {
    const batch = fc.record({ count: fc.integer({ min: 1, max: 6_000 }), second: fc.option(fc.nat(99), { freq: 3 }) });
    await fc.assert(
      fc.property(fc.array(batch, { maxLength: 12 }), batches => {
        const queue = new HintQueue();
        const seconds: number[] = [];
        for (const { count, second } of batches) {
          if (second === null) for (const _ of seconds.splice(0, count)) queue.take();
          else for (let i = 0; i < count; i++) queue.add(toHint(0, 1, seconds.push(second)), second);
          expect(queue.oldestSecond).toBe(Math.min(...new Set(seconds)));
        }
      }),
    );
  });

  it('has no first hint when it is empty', () => {
    expect(() => new HintQueue().firstSecond).toThrow('the queue is empty');
    expect(() => new HintQueue().take()).toThrow('the queue is empty');
  });
});
