import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseDouble, parseShortDecimal } from '../../../src/protocol/redis/parse-double.ts';

it('A number is read as C reads it, and a long text in linear time', () => {
  for (const [text, value] of [
    ['1', 1],
    ['-1.50', -1.5],
    ['.5', 0.5],
    ['5.', 5],
    ['+1e3', 1000],
    ['0x10', 16],
    ['-0X.8p1', -1],
    ['0x1.8', 1.5],
    ['Inf', Number.POSITIVE_INFINITY],
    ['-infinity', Number.NEGATIVE_INFINITY],
    ['', undefined],
    ['.', undefined],
    ['0x', undefined],
    ['0x.', undefined],
    ['1 ', undefined],
    ['nan', undefined],
    ['1e999', undefined],
    ['1e-999', undefined],
    [`${'1'.repeat(1_000_000)}x`, undefined],
    [`0x${'1'.repeat(1_000_000)}x`, undefined],
  ] as const)
    expect(parseDouble(text, true), text.slice(0, 20)).toBe(value);
});

it('parseShortDecimal agrees with parseDouble on short decimals, and declines other texts', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...'00123456789..-e'), maxLength: 18, size: 'max' }), text => {
      const isShort = text.length <= 15 && /^\d+\.?\d*$/.test(text);
      expect(parseShortDecimal(Buffer.from(text))).toBe(isShort ? parseDouble(text, true) : undefined);
    }),
    { numRuns: 2_000 },
  );
});
