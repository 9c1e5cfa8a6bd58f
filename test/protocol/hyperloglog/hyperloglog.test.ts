import { describe, expect, it } from 'vitest';
import { cardinalityOf } from '../../../src/protocol/hyperloglog/cardinality.ts';
import { HyperLogLog, REGISTERS } from '../../../src/protocol/hyperloglog/hyperloglog.ts';

function withElements(count: number, log = HyperLogLog.empty()): HyperLogLog {
  for (let i = 0; i < count; i++) log.add(Buffer.from(`element ${i}`));
  return log;
}

function countOf(...logs: readonly HyperLogLog[]): number {
  const registers = new Uint8Array(REGISTERS);
  for (const log of logs) log.raiseAll(registers);
  return cardinalityOf(registers);
}

describe('A HyperLogLog', () => {
  it.each([0, 1, 10, 1_000, 100_000])('estimates %i elements with an error of at most 2 %%', count => {
    expect(Math.abs(countOf(withElements(count)) - count)).toBeLessThanOrEqual(0.02 * count);
  });

  it('has the same registers in both encodings', () => {
    const dense = HyperLogLog.empty();
    dense.makeDense();
    const sparse = withElements(500);
    expect([sparse.isDense, withElements(500, dense).isDense]).toEqual([false, true]);
    sparse.makeDense();
    expect(sparse.invalidateAndGetBytes()).toEqual(dense.invalidateAndGetBytes());
  });

  it('becomes dense when it would take more than 3,000 bytes', () => {
    const log = HyperLogLog.empty();
    for (let i = 0; !log.isDense; i++) {
      expect(log.invalidateAndGetBytes().length).toBeLessThanOrEqual(3_000);
      log.add(Buffer.from(`element ${i}`));
    }
    expect(log.invalidateAndGetBytes()).toHaveLength(12_304);
  });

  it('has the elements of two after a merge', () => {
    const other = HyperLogLog.empty();
    for (let i = 0; i < 1_000; i++) other.add(Buffer.from(`other ${i}`));
    expect(Math.abs(countOf(withElements(1_000), other) - 2_000)).toBeLessThan(40);
  });
});
