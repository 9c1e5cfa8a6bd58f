import { describe, expect, test } from 'vitest';
import { NO_FAULTS } from '../../src/sim/faults/fault-kinds.ts';
import {
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  formatStrongReport,
  LOCAL_READS,
  type StrongSimulationOptions,
  type StrongSimulationReport,
  simulateStrong,
} from '../../src/sim/strong/simulate-strong.ts';
import { SLOW, slowUnlessFirst } from '../support/long.ts';
import { seedRange } from './seed-range.ts';

/** So that a short run surely loses a node. */
const LOSING = { ...DEFAULT_STRONG_FAULTS, crash: 20 };

function expectLinearizable(options: Partial<StrongSimulationOptions>): StrongSimulationReport {
  const report = simulateStrong({ durationMs: 12_000, ...options });
  if (report.verdict !== 'linearizable') expect.fail(formatStrongReport(report));
  return report;
}

describe('a strong keyspace is linearizable', () => {
  test('without faults, and the same options give the same run', SLOW, () => {
    const options = { durationMs: 5_000, faults: NO_FAULTS };
    const { operations, trace } = expectLinearizable(options);
    expect(operations.completed).toBeGreaterThan(500);
    // Blocked clients sometimes disconnect.
    expect(operations.indeterminate).toBeLessThan(20);
    expect(expectLinearizable(options).trace).toBe(trace);
  });

  for (const [i, seed] of [4, 15, 16].entries())
    test(`in memory, while nodes and links fail: seed ${seed}`, slowUnlessFirst(i), () => {
      const { operations, faults } = expectLinearizable({ seed, faults: LOSING });
      expect(operations.completed).toBeGreaterThan(100);
      expect(faults.crash + faults.restart).toBeGreaterThan(0);
    });

  test.each([
    { db: 3, faults: LOSING },
    { db: 9, faults: DURABLE_STRONG_FAULTS },
  ] as const)('with JSON and Bloom filters: $db', SLOW, options => {
    const { history } = expectLinearizable({ ...options, modules: true, durationMs: 8_000 });
    const changes = history.filter(({ reply }) => Number(reply) > 0).map(({ command }) => command[0]);
    expect(changes).toEqual(expect.arrayContaining(['JSON.ARRAPPEND', 'BF.ADD']));
  });

  test.each([
    { seed: 1, db: 3, faults: DEFAULT_STRONG_FAULTS },
    { seed: 5, db: 9, faults: { ...DURABLE_STRONG_FAULTS, 'power-cut': 10 } },
  ] as const)('while clients flush it and count its keys: $db', SLOW, options => {
    const { history } = expectLinearizable({ ...options, flushes: true, durationMs: 5_000 });
    expect(history.some(({ command, reply }) => command[0] === 'FLUSHDB' && reply === 'OK')).toBe(true);
    expect(history.some(({ command, reply }) => command[0] === 'DBSIZE' && Number(reply) > 2)).toBe(true);
  });

  test.each([
    { seed: 2, db: 3, faults: LOSING },
    { seed: 1, db: 9, faults: { ...DURABLE_STRONG_FAULTS, 'power-cut': 10 } },
  ] as const)('over several databases, with MOVE and SWAPDB: $db', SLOW, options => {
    const { history, faults } = expectLinearizable({ ...options, databases: 3, flushes: true, durationMs: 8_000 });
    expect(history.some(({ command, reply }) => command[0] === 'MOVE' && reply === 1)).toBe(true);
    expect(history.some(({ command, reply }) => command[0] === 'SWAPDB' && reply === 'OK')).toBe(true);
    expect(faults.crash + faults['power-cut']).toBeGreaterThan(0);
  });

  test.each([
    { nodes: 4, seed: 2, db: 3, faults: LOSING },
    { nodes: 5, seed: 1, db: 3, faults: LOSING },
    { nodes: 5, seed: 2, db: 9, faults: DURABLE_STRONG_FAULTS },
  ] as const)('while nodes that are no voters replace others: $nodes nodes, $db', SLOW, options => {
    expect(expectLinearizable(options).operations.completed).toBeGreaterThan(100);
  });

  test.each([4, 7, 14])('on disk, while the power fails and disks are full as well: seed %i', SLOW, seed => {
    const { operations } = expectLinearizable({ seed, db: 9, faults: { ...DURABLE_STRONG_FAULTS, 'power-cut': 10 } });
    expect(operations.completed).toBeGreaterThan(100);
  });
});

test.each(seedRange(100, 4))('with reads: local, no read is stale: seed %i', SLOW, seed => {
  const onDisk = seed % 2 === 0 && ({ db: 9, faults: DURABLE_STRONG_FAULTS } as const);
  const { operations } = expectLinearizable({ ...LOCAL_READS, ...onDisk, seed, nodes: seed % 4 < 2 ? 3 : 5 });
  expect(operations.completed).toBeGreaterThan(20);
});

test('a power cut needs disks', () => {
  expect(() => simulateStrong({ faults: DURABLE_STRONG_FAULTS })).toThrow(RangeError);
});
