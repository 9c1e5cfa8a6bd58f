import { expect, it } from 'vitest';
import { workingLimitsOf } from '../../../src/node/options/memory-plan.ts';

const MIB = 2 ** 20;

// The examples in docs/operating/sizing.md, a small container, and a small heap on a large machine.
it.each([
  { container: 512, heap: 304, data: 0, expected: [256, 124] },
  { container: 512, heap: 304, data: 100, expected: [137, 68] },
  { container: 16_384, heap: 4_096, data: 8_192, expected: [6_400, 2_400] },
  { container: 16_384, heap: 4_096, data: 12_800, expected: [928, 464] },
  { container: 256, heap: 280, data: 64, expected: [68, 34] },
  { container: 16_384, heap: 100, data: 0, expected: [16_128, 8] },
])(
  'the working memory of $container MiB with $data MiB of data is $expected',
  ({ container, heap, data, expected }) => {
    const limits = workingLimitsOf({ residentBytes: container * MIB, heapBytes: heap * MIB }, data * MIB);
    expect([limits.totalBytes, limits.heapBytes].map(bytes => Math.floor(bytes / MIB))).toEqual(expected);
  },
);

it('an empty node keeps the memory for its limit free, if that fits', () => {
  const limits = { residentBytes: 512 * MIB, heapBytes: 304 * MIB };
  expect(workingLimitsOf(limits, 0, 100 * MIB)).toEqual(workingLimitsOf(limits, 100 * MIB));
  expect(workingLimitsOf(limits, 0, 400 * MIB)).toEqual(workingLimitsOf(limits, 0));
});

it('memory that the archive needs is not working memory', () => {
  const limits = { residentBytes: 512 * MIB, heapBytes: 304 * MIB, archiveBytes: 64 * MIB };
  expect(workingLimitsOf(limits, 0).totalBytes).toBe(192 * MIB);
});
