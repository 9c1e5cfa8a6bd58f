// @module-tag slow
import { describe, expect, test } from 'vitest';
import { formatReport, simulate } from '../../src/sim/index.ts';
import { isLong } from '../support/long.ts';

describe('a sloppy keyspace in the simulator', () => {
  test.each(isLong ? [1, 2, 3, 4] : [1])('converges, using fallback replicas and hinted handoff: seed %d', seed => {
    const report = simulate({ seed, durationMs: 20_000, keyspaces: [4] });
    expect(report.violation, formatReport(report)).toBeUndefined();
    expect(report.counters.standInsAsked).toBeGreaterThan(0);
    expect(report.counters.hintsReplayed).toBeGreaterThan(0);
  });
});
