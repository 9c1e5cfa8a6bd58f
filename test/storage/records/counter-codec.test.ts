import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { CounterCodec } from '../../../src/storage/records/counter-codec.ts';

const CODEC = new CounterCodec({
  writeDot: (out, _actor, stamp) => out.f64(stamp),
  readDot: input => ({ actor: 0, stamp: input.f64() }),
  readStamp: input => input.f64(),
});

/** A sum as the format defines it, in hexadecimal. */
function hexOf(sum: bigint): string {
  const digits = (sum < 0n ? -2n * sum + 1n : 2n * sum).toString(16);
  const length = Math.ceil(digits.length / 2);
  return length.toString(16).padStart(2, '0') + digits.padStart(2 * length, '0');
}

const aSum = fc.integer({ min: 0, max: 2_038 }).chain(bits => {
  const limit = 1n << BigInt(bits);
  return fc.oneof(fc.bigInt(-limit, limit), fc.constantFrom(limit, limit - 1n, -limit));
});

test('a sum of any size has the bytes of its format, and is read as it was written', async () => {
  await fc.assert(
    fc.property(aSum, aSum, (sum, replaced) => {
      const totals = [{ actor: 0, since: 0, sum, stamp: 0, replaced, replacedStamp: 0, isFolded: false }];
      const out = new ByteWriter();
      CODEC.writeTotals(out, totals);
      const stamp = '00'.repeat(8);
      expect(out.view().toString('hex')).toBe(`0001${stamp}${stamp}${hexOf(sum)}${stamp}${hexOf(replaced)}`);
      expect(CODEC.readTotals(readerOf(out.view()))).toEqual(totals);
    }),
  );
});
