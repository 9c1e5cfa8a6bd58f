import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { checked, type Field, natural, slot, stamp, u8, u16, u32 } from '../../../src/engine-host/wire/fields.ts';
import type { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { AssertionError } from '../../../src/lib/assert.ts';
import { readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { deltaLimits, stagedBytesOf } from '../../../src/mirror/delta-limits.ts';
import { MirrorMessages } from '../../../src/mirror/messages.ts';
import { archiveBytesOf, baseBytesOf, workingLimitsOf } from '../../../src/node/options/memory-plan.ts';

const NO_RECORDS = undefined as unknown as RecordCodec;
const even = checked(natural, value => (value % 2 === 0 ? undefined : 'it is odd'));

function roundTrip(field: Field<number>, value: number): number | 'refused' {
  const out = new ByteWriter(8, true);
  try {
    field.write({ out, records: NO_RECORDS, body: undefined }, value);
  } catch (error) {
    if (error instanceof AssertionError) return 'refused';
    throw error;
  }
  return field.read(readerOf(out.view()), NO_RECORDS);
}

it.each(Object.entries({ u8, u16, u32, natural, stamp, slot, even }))(
  'The field %s writes only what it reads back',
  (_, field) => {
    const bounds = [8, 14, 16, 32, 52, 53].flatMap(bits => [2 ** bits - 1, 2 ** bits]);
    for (const value of [-1, 0.5, 3, Number.NaN, Number.POSITIVE_INFINITY, ...bounds])
      expect([value, 'refused']).toContain(roundTrip(field, value));
    expect([roundTrip(field, 0), roundTrip(field, 254)]).toEqual([0, 254]);
  },
);

it('A delta of a small node of 0.8.0 is read, although the size of its next part is a fraction', () => {
  const messages = new MirrorMessages(NO_RECORDS);
  const part = { kind: 'delta', id: 1, changes: [], nextBytes: 1_000.25, isLast: false, status: undefined } as const;
  expect(messages.decode(Buffer.from(messages.encode(2, part).head)).message).toEqual(part);
});

it('The memory plan has only whole numbers of bytes', async () => {
  const size = fc.integer({ min: 2 ** 27, max: 2 ** 30 });
  await fc.assert(
    fc.property(size, size, fc.nat(2 ** 30), (residentBytes, heapBytes, usedBytes) => {
      const working = workingLimitsOf({ residentBytes, heapBytes }, usedBytes);
      const shares = { base: baseBytesOf(residentBytes), archive: archiveBytesOf(residentBytes) };
      const plan = { ...shares, ...working, ...deltaLimits(stagedBytesOf(working)) };
      expect(Object.entries(plan).filter(([, bytes]) => !Number.isInteger(bytes))).toEqual([]);
    }),
  );
});
