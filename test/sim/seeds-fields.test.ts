import { expect, test } from 'vitest';
import { isLong } from '../long.ts';
import { fieldsIn } from './field-runs.ts';
import { expectSound } from './seeds.ts';

const LONG = { timeout: 600_000 };

const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1);

test.each(seedsUpTo(isLong ? 200 : 1))('fields keep every promise under all faults: seed %i', LONG, seed => {
  expect(expectSound(seed, fieldsIn(0, 1, 2)).answersChecked).toBeGreaterThan(0);
});

test.runIf(isLong).each(seedsUpTo(4))('fields on disks keep every promise: seed %i', LONG, seed => {
  expectSound(seed, fieldsIn(6, 8));
  expectSound(seed, fieldsIn(10));
});
