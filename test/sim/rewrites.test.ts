// @module-tag slow
// @module-tag heavy
import { expect, test } from 'vitest';
import { StoreRepair } from '../../src/node/persistence/store-repair.ts';
import { SimulatedDisk } from '../../src/sim/disk/simulated-disk.ts';
import { SimulatedDrive } from '../../src/sim/disk/simulated-drive.ts';
import { SimulatedStore } from '../../src/sim/disk/simulated-store.ts';
import { allFaults } from '../../src/sim/index.ts';
import {
  DURABLE_STRONG_FAULTS,
  formatStrongReport,
  type StrongSimulationReport,
  simulateStrong,
} from '../../src/sim/strong/simulate-strong.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { DEFAULT_LOG_LIMITS } from '../../src/strong/member/log-limits.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { plant } from '../support/plant.ts';
import { seedRange } from './seed-range.ts';
import { expectSound } from './seeds.ts';

const FLUSHES_PER_ALARM = 40;
const ENTRIES_PER_SLICE = 8;

/**
 * Disks report damage again and again, but have none, and do not tell the next process. So nothing is lost unless a
 * rewrite leaves it out.
 */
function raiseFalseAlarms(): { repairs: number } {
  const counts = { flushes: 0, entries: 0, repairs: 0 };
  const [{ flush, endRewrite }, { open }] = [SimulatedDisk.prototype, SimulatedDrive.prototype];
  const [{ take }, { apply }] = [StoreRepair.prototype, SimulatedStore.prototype];
  const stores = new Set<SimulatedStore>();
  plant(SimulatedStore.prototype, 'apply', {
    value(this: SimulatedStore, ...args: Parameters<typeof apply>) {
      stores.add(this);
      apply.apply(this, args);
    },
  });
  plant(SimulatedDrive.prototype, 'open', {
    value(this: SimulatedDrive, ...args: Parameters<typeof open>) {
      for (const store of stores) store.unrepaired = undefined;
      return open.apply(this, args);
    },
  });
  plant(SimulatedDisk.prototype, 'flush', {
    value(this: SimulatedDisk, ...args: Parameters<typeof flush>) {
      const isLoaded = this.openBatch > 10;
      if (isLoaded && this.damage === undefined && ++counts.flushes % FLUSHES_PER_ALARM === 0)
        this.findDamage(`alarm ${counts.flushes}`, () => {});
      flush.apply(this, args);
    },
  });
  plant(SimulatedDisk.prototype, 'endRewrite', {
    value(this: SimulatedDisk, ...args: Parameters<typeof endRewrite>) {
      counts.repairs++;
      endRewrite.apply(this, args);
    },
  });
  plant(StoreRepair.prototype, 'take', {
    value(this: StoreRepair, bytes: number) {
      return ++counts.entries % (ENTRIES_PER_SLICE + 1) > 0 && take.call(this, bytes);
    },
  });
  return counts;
}

function strongRun(seed: number): StrongSimulationReport {
  // Some followers then need snapshots.
  plant(DEFAULT_LOG_LIMITS, 'compactAfterEntries', { value: 8 });
  const faults = { ...DURABLE_STRONG_FAULTS, partition: 15 };
  return simulateStrong({ seed, db: 9, faults, durationMs: 12_000, ...(seed % 2 === 0 && { shards: 2 }) });
}

test.each(seedRange(50, 1))('a strong keyspace is linearizable while its stores are rewritten: seed %i', seed => {
  const counts = raiseFalseAlarms();
  const report = strongRun(seed);
  if (report.verdict !== 'linearizable') expect.fail(formatStrongReport(report));
  expect(counts.repairs).toBeGreaterThan(5);
});

test('a rewrite that leaves out the records is caught', () => {
  raiseFalseAlarms();
  plant(RecordStore.prototype, 'rewrite', { value: () => [] });
  expectSomeSeed(1, seed => strongRun(seed).verdict !== 'linearizable');
});

test.each(seedRange(50, 1))('other keyspaces keep every guarantee while their stores are rewritten: seed %i', seed => {
  const counts = raiseFalseAlarms();
  expectSound(seed, { keyspaces: [6, 7, 10], faults: allFaults('some'), durationMs: 6_000 });
  expect(counts.repairs).toBeGreaterThan(5);
});
