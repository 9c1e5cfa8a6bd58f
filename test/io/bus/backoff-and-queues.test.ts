import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Backpressure } from '../../../src/io/backpressure.ts';
import { backoffMs } from '../../../src/io/bus/backoff.ts';
import { FlushQueue } from '../../../src/io/flush-queue.ts';
import { Fifo } from '../../../src/lib/fifo.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';

describe('a queue', () => {
  test('behaves like an array with push and shift', async () => {
    const steps = fc.array(fc.record({ put: fc.nat(3_000), drop: fc.nat(3_000) }), { maxLength: 12 });
    await fc.assert(
      fc.property(steps, rounds => {
        const queue = new Fifo<number>();
        const reference: number[] = [];
        let next = 0;
        for (const { put, drop } of rounds) {
          for (let i = 0; i < put; i++) {
            queue.put(next);
            reference.push(next++);
          }
          for (let i = 0; i < drop && reference.length > 0; i++) {
            if (queue.peek() !== reference.shift()) return false;
            queue.drop();
          }
          if (queue.isEmpty !== (reference.length === 0) || queue.peek() !== reference[0]) return false;
        }
        return true;
      }),
      { numRuns: 50 },
    );
  });
});

describe('the back-off', () => {
  test('is uniform in a range that doubles with each attempt, up to its limit', () => {
    const random = new SeededRandom(7);
    for (const [attempt, span] of [50, 100, 200, 400, 800, 1_600, 2_000, 2_000].entries()) {
      const draws = Array.from({ length: 300 }, () => backoffMs(random, attempt, 50, 2_000));
      expect(Math.max(...draws)).toBeLessThan(span);
      expect(Math.max(...draws)).toBeGreaterThan(span * 0.9);
      expect(Math.min(...draws)).toBeLessThan(span * 0.1);
    }
    expect(backoffMs(random, 5_000, 50, 2_000)).toBeLessThan(2_000);
  });
});

describe('pressure', () => {
  test('is on while any link is behind, and each change is reported once', () => {
    const reports: boolean[] = [];
    const pressure = new Backpressure(on => reports.push(on));
    const [a, b] = [{}, {}];
    pressure.set(a, true);
    pressure.set(b, true);
    pressure.set(a, false);
    pressure.set(a, false);
    expect([pressure.on, reports]).toEqual([true, [true]]);
    pressure.set(b, false);
    expect([pressure.on, reports]).toEqual([false, [true, false]]);
  });
});

describe('a flush queue', () => {
  test('flushes each item once at the end of the event-loop iteration, and an item added by a flush in the next one', async () => {
    const queue = new FlushQueue();
    const log: string[] = [];
    const again = { flush: () => void log.push('again') };
    const once = {
      flush() {
        log.push('once');
        queue.add(again);
      },
    };
    queue.add(once);
    expect(log).toEqual([]);
    await new Promise(setImmediate);
    expect(log).toEqual(['once']);
    await new Promise(setImmediate);
    expect(log).toEqual(['once', 'again']);
  });
});
