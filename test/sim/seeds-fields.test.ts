import { expect, test } from 'vitest';
import { isLong, SLOW } from '../support/long.ts';
import { fieldsIn, partitionedFields } from './field-runs.ts';
import { expectSound } from './seeds.ts';

const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

test.each(seedsUpTo(isLong ? 200 : 1))('fields keep every guarantee under all faults: seed %i', SLOW, seed => {
  expect(expectSound(seed, fieldsIn(0, 1, 2)).answersChecked).toBeGreaterThan(0);
});

// Between them, these seeds have each kind of hot key: `leased`, `sized` and `mixed`.
test.each(isLong ? seedsUpTo(200) : [3, 18, 19, 20])('fields and their expiries survive partitions: seed %i', seed => {
  expectSound(seed, partitionedFields(2));
  if (isLong) expectSound(seed, partitionedFields(0, 1));
});

test.runIf(isLong).each(seedsUpTo(4))('fields on disks keep every guarantee: seed %i', seed => {
  expectSound(seed, fieldsIn(6, 8));
  expectSound(seed, fieldsIn(10));
});
