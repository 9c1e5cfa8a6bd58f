import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ValueCopies } from '../../../src/commands/core/value-copies.ts';
import { UNLIMITED_MEMORY } from '../../../src/types/dataset/command-memory.ts';
import { SLOW } from '../../support/long.ts';

describe('Copies of values', () => {
  const lengths = fc.oneof(fc.integer({ min: 0, max: 40 }), fc.constantFrom(4_095, 4_096, 4_097, 16_384, 1 << 20));
  const value = fc.tuple(lengths, fc.constantFrom(0, 97, 255)).map(([length, byte]) => Buffer.alloc(length, byte));
  const values = fc.array(fc.option(value, { nil: undefined }), { maxLength: 50 });

  it('are the values, and are compared by their bytes, a missing one first', SLOW, async () => {
    await fc.assert(
      fc.property(values, all => {
        const copies = new ValueCopies(UNLIMITED_MEMORY, all.length);
        for (const each of all) copies.add(each);
        for (const [i, each] of all.entries()) expect(copies.at(i)?.equals(each!)).toBe(each && true);
        for (let i = 1; i < all.length; i++) {
          const [a, b] = [all[i - 1], all[i]];
          const expected = a === undefined || b === undefined ? Number(!!a) - Number(!!b) : Buffer.compare(a, b);
          expect(Math.sign(copies.compare(i - 1, i))).toBe(expected);
        }
      }),
      { numRuns: 200 },
    );
  });

  it('are refused when they have more bytes than a reply', () => {
    expect(() => new ValueCopies(UNLIMITED_MEMORY, 2 ** 26)).toThrow('one reply has at most 536870912 bytes');
    const copies = new ValueCopies(UNLIMITED_MEMORY, 2);
    copies.add(Buffer.alloc(1_000));
    expect(() => copies.add(Buffer.alloc(512 << 20))).toThrow('one reply has at most 536870912 bytes');
  });
});
