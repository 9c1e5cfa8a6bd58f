import { expect, test } from 'vitest';
import { isLong, LONG_ONLY, SLOW, seedCount, slowUnlessFirst } from '../support/long.ts';
import { fieldsIn, partitionedFields } from './field-runs.ts';
import { expectSound } from './seeds.ts';

const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

test.each(seedsUpTo(seedCount(200, 1)))('fields keep every guarantee under all faults: seed %i', SLOW, seed => {
  expect(expectSound(seed, fieldsIn(0, 1, 2)).answersChecked).toBeGreaterThan(0);
});

// Between them, these seeds have each kind of hot key: `leased`, `sized` and `mixed`.
const PARTITION_SEEDS = isLong ? seedsUpTo(seedCount(200, 20)) : [3, 18, 19, 20];

for (const [i, seed] of PARTITION_SEEDS.entries())
  test(`fields and their expiries survive partitions: seed ${seed}`, slowUnlessFirst(i), () => {
    expectSound(seed, partitionedFields(2));
    if (isLong) expectSound(seed, partitionedFields(0, 1));
  });

test.each(seedsUpTo(4))('fields on disks keep every guarantee: seed %i', LONG_ONLY, seed => {
  expectSound(seed, fieldsIn(6, 8));
  expectSound(seed, fieldsIn(10));
});
