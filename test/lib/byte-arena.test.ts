import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ByteArena } from '../../src/lib/byte-arena.ts';

const BLOCK_BYTES = 256;

it('gives out buffers that do not overlap, and uses three quarters of each full block', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(BLOCK_BYTES / 2), { maxLength: 200, size: 'max' }), lengths => {
      const arena = new ByteArena();
      const buffers = lengths.map((length, i) => arena.allocate(length, BLOCK_BYTES).fill(i));
      expect(buffers).toEqual(lengths.map((length, i) => Buffer.alloc(length, i)));
      const blocks = [...new Set(buffers.map(({ buffer }) => buffer))];
      const heldBytes = blocks.reduce((bytes, { byteLength }) => bytes + byteLength, 0);
      expect(0.75 * (heldBytes - BLOCK_BYTES)).toBeLessThanOrEqual(lengths.reduce((a, b) => a + b, 0));
    }),
  );
});
