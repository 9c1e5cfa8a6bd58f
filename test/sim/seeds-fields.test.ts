import { expect, test } from 'vitest';
import { isLong } from '../long.ts';
import { fieldsIn } from './field-runs.ts';
import { expectSound } from './seeds.ts';

const LONG = { timeout: 600_000 };

const seedsUpTo = (last: number): number[] => Array.from({ length: isLong ? last : 1 }, (_, i) => i + 1);

test.each(seedsUpTo(200))('fields keep every promise under all faults: seed %i', LONG, seed => {
  expect(expectSound(seed, fieldsIn(0, 1, 2)).answersChecked).toBeGreaterThan(0);
});
