import { describe, expect, test } from 'vitest';
import type { Disk } from '../../../src/lib/ports/disk.ts';
import { GroupLog } from '../../../src/raft/host/group-log.ts';
import { Log } from '../../../src/raft/log.ts';
import { SimulatedDisk } from '../../../src/sim/disk/simulated-disk.ts';
import { SimulatedStore } from '../../../src/sim/disk/simulated-store.ts';
import { PropertyViolated } from '../../raft/properties.ts';
import { expectSomeSeed } from '../../support/catching.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { DurableRun, LostForNothing, NoRecovery, TwoRings, TwoVotes } from './durable-run.ts';

/** Runs seeds, the known one first, until one fails with one of these errors. */
function expectCaught(known: number, ...kinds: (new (...args: never[]) => Error)[]): void {
  expectSomeSeed(known, seed => {
    try {
      new DurableRun(seed).run(60_000);
      return false;
    } catch (error) {
      expect(kinds, (error as Error).message).toContain((error as Error).constructor);
      return true;
    }
  });
}

describe('Random runs of durable groups catch within 50 seeds', () => {
  test('a vote that is not persisted', SLOW, () => {
    const { put } = GroupLog.prototype;
    const forgetful: typeof put = function (this: GroupLog, { hardState, entries }, snapshot) {
      const term = hardState && { term: hardState.term, vote: undefined };
      put.call(this, { hardState: term, entries }, snapshot);
    };
    plant(GroupLog.prototype, 'put', { value: forgetful });
    expectCaught(3, TwoVotes, PropertyViolated);
  });

  test('a message that is sent before the flush', SLOW, () => {
    const { put } = GroupLog.prototype;
    const hasty: typeof put = function (this: GroupLog, ...args) {
      put.apply(this, args);
      this.flush(() => {});
    };
    plant(GroupLog.prototype, 'put', { value: hasty });
    plant(GroupLog.prototype, 'isDirty', { get: () => false });
    // A learner may be promoted for entries that it then forgets. As a voter it never responds again.
    expectCaught(16, TwoVotes, TwoRings, PropertyViolated, NoRecovery);
  });

  test('old entries that remain after the new ones that replace them', () => {
    const { deleteRange } = SimulatedDisk.prototype;
    const lazy: Disk['deleteRange'] = function (this: SimulatedDisk, from, to) {
      // Ignores deletions of entries that begin after the first one.
      if (from.length < 8 || from.at(-1) === 0) deleteRange.call(this, from, to);
    };
    plant(SimulatedDisk.prototype, 'deleteRange', { value: lazy });
    expectCaught(2, LostForNothing);
  });

  test('a log that is treated as complete although its disk has lost something', () => {
    plant(Log.prototype, 'hadAcknowledged', { value: () => {} });
    const { loseTail } = SimulatedStore.prototype;
    const silent: typeof loseTail = function (this: SimulatedStore, batches) {
      const count = loseTail.call(this, batches);
      this.lost = undefined;
      return count;
    };
    plant(SimulatedStore.prototype, 'loseTail', { value: silent });
    expectCaught(38, TwoVotes, TwoRings, PropertyViolated);
  });
});
