import { expect, it } from 'vitest';
import { growthPerHour, trendOf } from './memory-trend.ts';
import { times } from './rng.ts';

it.each<[string, boolean, (minute: number) => number]>([
  ['a warm-up', true, minute => 100 + 5 * Math.min(minute, 30)],
  ['garbage that is collected', true, minute => 100 + (minute % 3) * minute],
  ['a leak of 1 MiB a minute', false, minute => 100 + minute],
  ['that leak under much garbage', false, minute => 100 + minute + (minute % 2) * 500],
])('after two hours with %s, memory counts as level: %s', (_, isLevel, mibAt) => {
  expect(trendOf(times(120, mibAt)).isLevel).toBe(isLevel);
});

it.each([0, 3])('finds a growth of %i MiB an hour, despite a warm-up and outliers', rate => {
  const mibAt = (i: number): number => 10 * Math.min(i, 6) + (i % 7 === 2 ? 40 : 0) + (rate * i) / 12;
  expect(growthPerHour(times(24, i => [i / 12, mibAt(i)]))).toBeCloseTo(rate);
});
