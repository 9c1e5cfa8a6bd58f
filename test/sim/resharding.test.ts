import { expect, test } from 'vitest';
import { NO_FAULTS, simulateQueues, simulateResharding, simulateStrong } from '../../src/sim/index.ts';
import { SLOW, slowUnlessFirst } from '../support/long.ts';
import { seedRange } from './seed-range.ts';

for (const [i, seed] of seedRange(500, 3).entries())
  test(`a strong keyspace keeps its guarantees while it is resharded: seed ${seed}`, slowUnlessFirst(i), () => {
    const { failure, summary } = simulateResharding({ seed });
    expect(failure, summary).toBeUndefined();
  });

test('without faults, slots move under the clients, which see no error, and a run is repeatable', SLOW, () => {
  const options = { shards: 2, durationMs: 3_000, faults: NO_FAULTS };
  const { explanation, moves, trace } = simulateStrong(options);
  expect(explanation).toBe('');
  expect(moves).toBeGreaterThan(1);
  expect(simulateStrong(options).trace).toBe(trace);
});

test('without faults, blocked workers and bulk writers see no error either', SLOW, () => {
  const { violation, moves, counts } = simulateQueues({ shards: 3, nodes: 4, durationMs: 8_000, faults: NO_FAULTS });
  expect(violation).toBeUndefined();
  expect(Math.min(moves, counts.jobs)).toBeGreaterThan(0);
});

test('resharding needs several shards and one database', () => {
  expect(() => simulateQueues({ shards: 1 })).toThrow(/Cannot reshard/);
  expect(() => simulateStrong({ shards: 2, databases: 2, durationMs: 1_000 })).toThrow(/Cannot reshard/);
});
