import { isLong } from '../support/long.ts';

const FIRST = Number(process.env['SEEDS_FROM'] ?? 1);

/** @returns seeds 1 to `last` in `test:long`, and otherwise `count` seeds from 1 or `SEEDS_FROM`. */
export function seedRange(last: number, count: number): readonly number[] {
  const [first, length] = isLong ? [1, last] : [FIRST, count];
  return Array.from({ length }, (_, i) => first + i);
}
