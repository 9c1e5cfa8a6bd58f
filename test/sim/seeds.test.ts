import { expect, test } from 'vitest';
import { DEFAULT_RATES } from '../../src/sim/index.ts';
import { SLOW, slowUnlessFirst } from '../support/long.ts';
import { seedRange } from './seed-range.ts';
import { expectSound } from './seeds.ts';

for (const [i, seed] of seedRange(200, 2).entries())
  test(`five nodes keep every guarantee under all faults: seed ${seed}`, slowUnlessFirst(i), () => {
    const { availability } = expectSound(seed);
    expect(availability['fault-free'].operations).toBeGreaterThan(0);
    expect(availability['one-down'].operations).toBeGreaterThan(0);
  });

const CHURN_SEEDS = seedRange(30, 1);

test(`a ring that changes keeps every guarantee under all faults: seeds ${CHURN_SEEDS.join(', ')}`, SLOW, () => {
  const sum = { join: 0, leave: 0, forget: 0, replace: 0 };
  for (const seed of CHURN_SEEDS) {
    const { churn } = expectSound(seed, { durationMs: 40_000, faults: { ...DEFAULT_RATES, churn: 20 } });
    for (const kind of Object.keys(sum) as (keyof typeof sum)[]) sum[kind] += churn[kind];
  }
  // Few seeds need not have every kind of change; simulation.test.ts has one that does.
  if (CHURN_SEEDS.length >= 30) for (const count of Object.values(sum)) expect(count).toBeGreaterThan(0);
});
