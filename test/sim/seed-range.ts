import { isLong, seedCount } from '../support/long.ts';

const FIRST = Number(process.env['SEEDS_FROM'] ?? 1);

/** @returns `seedCount` seeds from 1 or `SEEDS_FROM`. `test:long` skips those that every commit runs. */
export function seedRange(long: number, short: number): readonly number[] {
  const first = isLong ? FIRST + short : FIRST;
  return Array.from({ length: seedCount(long, short) }, (_, i) => first + i);
}
