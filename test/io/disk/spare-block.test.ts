import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SpareBlock } from '../../../src/io/disk/wal/spare-block.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it('A kept block serves one later request, even a slightly larger one', () => {
  const spare = new SpareBlock(1_000);
  const first = spare.take(100);
  spare.keep(first);
  const [second, third] = [spare.take(120), spare.take(120)];
  expect([second.length, second.buffer === first.buffer, third.buffer === first.buffer]).toEqual([120, true, false]);
  vi.runAllTimers();
  expect(second.buffer.detached).toBe(false);
});

it('A block is freed after five seconds, when it is too small, and at once if it is too large', () => {
  const spare = new SpareBlock(1_000);
  const [unused, small, large] = [100, 100, 1_001].map(bytes => spare.take(bytes));
  spare.keep(unused!);
  vi.advanceTimersByTime(5_000);
  expect(unused!.buffer.detached).toBe(true);
  spare.keep(small!);
  spare.take(200);
  spare.keep(large!);
  expect([small!.buffer.detached, large!.buffer.detached]).toEqual([true, true]);
});
