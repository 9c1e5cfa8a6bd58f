import { describe, expect, test } from 'vitest';
import { allFaults, DISK_KINDS, type FaultRates, onDiskOf, parseFaults } from '../../src/sim/index.ts';
import { isLong, SLOW } from '../support/long.ts';
import { expectSound } from './seeds.ts';

/** Runs one seed, or the given number in `test:long`. Every requested fault must occur in each. */
function expectSeedsSound(seeds: number, keyspaces: readonly number[], faults: FaultRates): void {
  for (let seed = 1; seed <= (isLong ? seeds : 1); seed++) {
    const report = expectSound(seed, { keyspaces, faults });
    for (const kind of DISK_KINDS) if (faults[kind] > 0) expect(report.faults[kind], kind).toBeGreaterThan(0);
  }
}

describe('five nodes with disks keep every guarantee', () => {
  test('when what is acknowledged is on disk, and the power is cut', SLOW, () => {
    expectSeedsSound(3, [6, 8], parseFaults('disk', onDiskOf([6, 8])) as FaultRates);
  });

  test('under all faults', SLOW, () => {
    expectSeedsSound(2, [6], allFaults('all'));
  });

  test('when the last writes may be lost with a node', SLOW, () => {
    expectSeedsSound(3, [7], parseFaults('disk', onDiskOf([7])) as FaultRates);
  });

  test('on a ring that changes', SLOW, () => {
    expectSeedsSound(1, [6, 7], { ...allFaults('some'), churn: 20 });
  });
});
