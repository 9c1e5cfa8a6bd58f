import * as fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { firstOperationId } from '../../src/engine-host/operation-id.ts';
import { DeadlineQueue } from '../../src/lib/deadline-queue.ts';

const startedAt = (startedMs: number) => ({ startedMs });

function visited(queue: DeadlineQueue<{ startedMs: number }>, nowMs: number, waitMs: number): number[] {
  const ids: number[] = [];
  queue.forEachOlderThan(nowMs, waitMs, (_, id) => ids.push(id));
  return ids;
}

describe('A deadline queue', () => {
  it('numbers operations from the first number on, and never gives a number twice', () => {
    const queue = new DeadlineQueue<{ startedMs: number }>(7);
    const first = queue.add(startedAt(0));
    queue.remove(first);
    expect([first, queue.add(startedAt(0)), queue.add(startedAt(0))]).toEqual([7, 8, 9]);
    expect(queue.size).toBe(2);
    expect(queue.get(7)).toBeUndefined();
  });

  it('visits what has waited at least the given time, oldest first', () => {
    const queue = new DeadlineQueue<{ startedMs: number }>(1);
    for (const ms of [0, 10, 20, 30]) queue.add(startedAt(ms));
    expect(visited(queue, 120, 100)).toEqual([1, 2, 3]);
    expect(visited(queue, 99, 100)).toEqual([]);
    expect(visited(queue, Number.POSITIVE_INFINITY, 0)).toEqual([1, 2, 3, 4]);
  });

  it('lets the visitor remove the current item and add more', () => {
    const queue = new DeadlineQueue<{ startedMs: number }>(1);
    for (const ms of [0, 0, 0]) queue.add(startedAt(ms));
    const seen: number[] = [];
    queue.forEachOlderThan(100, 100, (_, id) => {
      seen.push(id);
      queue.remove(id);
      queue.add(startedAt(100));
    });
    expect(seen).toEqual([1, 2, 3]);
    const left: unknown[] = [];
    queue.forEachOlderThan(Number.POSITIVE_INFINITY, 0, operation => left.push(operation));
    expect(left).toEqual([startedAt(100), startedAt(100), startedAt(100)]);
  });
});

test('a deadline queue equals a list, while some operations wait much longer than others', async () => {
  const aStep = fc.oneof(
    { weight: 3, arbitrary: fc.record({ add: fc.integer({ min: 1, max: 40 }) }) },
    { weight: 2, arbitrary: fc.record({ removeNewest: fc.integer({ min: 1, max: 40 }) }) },
    { weight: 1, arbitrary: fc.record({ remove: fc.nat() }) },
    { weight: 1, arbitrary: fc.record({ take: fc.integer({ min: 1, max: 40 }) }) },
  );
  await fc.assert(
    fc.property(fc.array(aStep, { maxLength: 200 }), steps => {
      const queue = new DeadlineQueue<{ startedMs: number }>(5);
      const waiting: number[] = [];
      let nowMs = 0;
      for (const step of steps) {
        if ('add' in step) for (let i = 0; i < step.add; i++) waiting.push(queue.add(startedAt(nowMs++)));
        else if ('take' in step) for (let i = 0; i < step.take; i++) expect(queue.takeId()).toBe(5 + nowMs++);
        else if ('remove' in step)
          for (const id of waiting.splice(step.remove % (waiting.length + 1), 1)) queue.remove(id);
        else for (const id of waiting.splice(-step.removeNewest)) queue.remove(id);
        expect(queue.size).toBe(waiting.length);
      }
      expect(visited(queue, Number.POSITIVE_INFINITY, 0)).toEqual(waiting);
      expect([...queue.values()].map(({ startedMs }) => startedMs + 5)).toEqual(waiting);
      for (let id = 0; id < nowMs + 10; id++)
        expect(queue.get(id)?.startedMs).toBe(waiting.includes(id) ? id - 5 : undefined);
    }),
    { numRuns: 200 },
  );
});

describe('Operation numbers', () => {
  it('start elsewhere at every restart, never at 0, which means that no response is wanted', () => {
    const actors = new Actors();
    const first = (actor: string) => firstOperationId({ actors, actor });
    expect(first('n1.0000000000000001')).not.toBe(first('n1.0000000000000002'));
    for (let i = 0; i < 1000; i++) {
      const id = first(`n1.${i}`);
      expect(id > 0 && Number.isSafeInteger(id + 2 ** 52)).toBe(true);
    }
  });
});
