import { expect, it, onTestFinished, vi } from 'vitest';
import { OutputLimiter } from '../../../src/io/client-port/output-limit.ts';

it('the time of the soft limit starts again once the client is below it', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const limiter = new OutputLimiter(() => {});
  const isExceededAfter = (ms: number, bytes: number): boolean => {
    vi.advanceTimersByTime(ms);
    return limiter.isExceeded({ hardBytes: 100, softBytes: 10, softMs: 1000 }, bytes);
  };
  const steps = [
    [0, 50],
    [900, 9],
    [0, 50],
    [900, 50],
    [100, 50],
  ] as const;
  expect(steps.map(([ms, bytes]) => isExceededAfter(ms, bytes))).toEqual([false, false, false, false, true]);
});
