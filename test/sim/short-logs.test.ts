// @module-tag slow
import { beforeEach, expect, test, vi } from 'vitest';
import { SpilledLog } from '../../src/raft/host/spilled-log.ts';
import { DURABLE_STRONG_FAULTS, formatStrongReport, simulateStrong } from '../../src/sim/strong/simulate-strong.ts';
import { DEFAULT_LOG_LIMITS } from '../../src/strong/member/log-limits.ts';
import { plant } from '../support/plant.ts';
import { seedRange } from './seed-range.ts';

const OPTIONS = { db: 9, faults: { ...DURABLE_STRONG_FAULTS, partition: 15 }, durationMs: 12_000 } as const;

beforeEach(() => {
  plant(DEFAULT_LOG_LIMITS, 'compactAfterEntries', { value: 8 });
  // The simulated dataset is as small as a few entries.
  const { bytesAfter } = SpilledLog.prototype;
  plant(SpilledLog.prototype, 'bytesAfter', {
    value(this: SpilledLog, index: number) {
      return bytesAfter.call(this, index) / 100;
    },
  });
});

test('a strong keyspace is linearizable while followers catch up from spilled logs', () => {
  const read = vi.spyOn(SpilledLog.prototype, 'read');
  for (const seed of seedRange(100, 2)) {
    const report = simulateStrong({ ...OPTIONS, seed });
    if (report.verdict !== 'linearizable') expect.fail(formatStrongReport(report));
  }
  expect(read).toHaveBeenCalled();
  read.mockRestore();
});
