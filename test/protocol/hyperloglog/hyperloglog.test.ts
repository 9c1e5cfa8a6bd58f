import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { cardinalityOf } from '../../../src/protocol/hyperloglog/cardinality.ts';
import { HyperLogLog, isHyperLogLog, REGISTERS, unionOf } from '../../../src/protocol/hyperloglog/hyperloglog.ts';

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

  it.each([
    [0, 100],
    [500, 1_200],
    [500, 3_000],
    [3_000, 100],
  ])('of %i elements gets the same bytes from the registers of %i at once as one by one', (held, added) => {
    const registers = new Uint8Array(REGISTERS);
    withElements(added).raiseAll(registers);
    registers.reverse();
    const [atOnce, oneByOne] = [withElements(held), withElements(held)];
    atOnce.raiseTo(registers);
    for (const [index, value] of registers.entries()) if (value > 0) oneByOne.raise(index, value);
    expect(atOnce.invalidateAndGetBytes()).toEqual(oneByOne.invalidateAndGetBytes());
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

describe('The union of HyperLogLogs', () => {
  const registersOf = (...values: readonly Buffer[]): Buffer => {
    const registers = Buffer.alloc(REGISTERS);
    for (const value of values) HyperLogLog.of(value).raiseAll(registers);
    return registers;
  };

  it.each([0, 1, 300, 1_500, 5_000])('has the bytes that PFADD leaves after %i elements', count => {
    const value = withElements(count).invalidateAndGetBytes();
    expect(unionOf([value]).equals(value)).toBe(true);
  });

  it('has the maximum of each register, in bytes that depend on no order, encoding or cached cardinality', async () => {
    const anIndex = fc.oneof(fc.nat(12), fc.nat(REGISTERS - 1), fc.constant(REGISTERS - 1));
    const aValue = fc.oneof({ weight: 30, arbitrary: fc.constantFrom(1, 1, 1, 2, 32) }, fc.constantFrom(33, 51));
    const raised = (pairs: readonly (readonly [number, number])[], log = HyperLogLog.empty()): Buffer => {
      for (const [index, value] of pairs) log.raise(index, value);
      return log.invalidateAndGetBytes();
    };
    const pairs = fc.array(fc.tuple(anIndex, aValue), { maxLength: 40, size: 'max' });
    await fc.assert(
      fc.property(pairs, pairs, (a, b) => {
        const dense = HyperLogLog.empty();
        dense.makeDense();
        const whole = raised([...b, ...a].toReversed(), dense);
        whole.writeBigUInt64LE(7n, 8);
        const union = unionOf([raised(a), raised(b)]);
        expect(registersOf(union).equals(registersOf(whole))).toBe(true);
        expect(union.equals(unionOf([whole]))).toBe(true);
        expect(HyperLogLog.of(union).cachedCount).toBeUndefined();
      }),
    );
  });

  it('is a HyperLogLog even if its parts are not', () => {
    const whole = withElements(10).invalidateAndGetBytes();
    const parts = [Buffer.from('text'), whole.subarray(0, -2), Buffer.concat([whole, Buffer.of(0xff)])];
    expect(parts.map(isHyperLogLog)).toEqual([false, false, false]);
    expect(isHyperLogLog(unionOf(parts))).toBe(true);
  });
});
