import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { bitsIn, bitsInBytes, indexOfOther } from '../../src/lib/bits.ts';

const onesIn = (text: string): number => text.replaceAll('0', '').length;

it('The set bits of a word are counted, whatever its sign', async () => {
  await fc.assert(fc.property(fc.integer(), word => bitsIn(word) === onesIn((word >>> 0).toString(2))));
});

it('The set bits of some bytes are counted, wherever they lie in memory', async () => {
  const parts = fc.tuple(fc.uint8Array({ maxLength: 40 }), fc.nat(20), fc.nat(20));
  await fc.assert(
    fc.property(parts, ([bytes, start, length]) => {
      const [from, to] = [Math.min(start, bytes.length), Math.min(start + length, bytes.length)];
      const text = [...bytes.subarray(from, to)].map(byte => byte.toString(2)).join('');
      // Views of another alignment.
      return [0, 1, 2, 3].every(shift => {
        const memory = new Uint8Array(bytes.length + shift);
        memory.set(bytes, shift);
        return bitsInBytes(memory.subarray(shift), from, to) === onesIn(text);
      });
    }),
  );
});

it('The first byte that differs is found', () => {
  const bytes = Uint8Array.of(0, 0, 7, 0);
  expect(indexOfOther(bytes, 0, 0, 4)).toBe(2);
  expect(indexOfOther(bytes, 0, 0, 2)).toBe(2);
  expect(indexOfOther(bytes, 0, 3, 4)).toBe(4);
});
