// @module-tag heavy
import { describe, test } from 'vitest';
import { NO_STAMP, TICKS_PER_MS } from '../../src/cluster/clocks/hybrid-clock.ts';
import { WriteQuorum } from '../../src/dynamo/keyspace/write-quorum.ts';
import { LeaderlessSession } from '../../src/dynamo/sessions/leaderless-session.ts';
import { SlotVectors } from '../../src/dynamo/sessions/slot-vectors.ts';
import { SyncMarks } from '../../src/dynamo/sessions/sync-marks.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { isFailure } from '../../src/storage/operations/outcome.ts';
import { NO_ENTRIES } from '../../src/storage/records/slot-vector.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

/** Keys are rarely overwritten, so a missed write shows. */
const FEW_WRITERS = {
  keyspaces: [0],
  nodes: 3,
  clients: 4,
  keys: 8,
  faults: { ...NO_FAULTS, partition: 30, crash: 30 },
};

describe('the simulator catches within 50 seeds', () => {
  test('a session that forgets its reads', SLOW, () => {
    plantForgottenReads();
    expectCaught('step-back', { seed: 2, keyspaces: [0] });
  });

  test('a repair that advances no entry', SLOW, () => {
    plant(SlotVectors.prototype, 'repaired', { value: () => {} });
    expectCaught('step-back', { seed: 28, keyspaces: [0] });
  });

  test('a replica that ignores gaps', SLOW, () => {
    const { merged } = SlotVectors.prototype;
    const value: typeof merged = function (this: SlotVectors, slot, record, isNew) {
      merged.call(this, slot, record.previous === undefined ? record : { ...record, previous: NO_STAMP }, isNew);
    };
    plant(SlotVectors.prototype, 'merged', { value });
    expectCaught('step-back', { seed: 28, keyspaces: [0] });
  });

  test('a floor that covers a loss', SLOW, () => {
    plant(SyncMarks.prototype, 'mayBeLost', { value: () => false });
    expectCaught('step-back', {
      ...FEW_WRITERS,
      seed: 3,
      keys: 100,
      durationMs: 30_000,
      faults: { ...FEW_WRITERS.faults, partition: 60, crash: 20 },
    });
  });

  test('a floor that is ahead of the clocks', SLOW, () => {
    const { nextFloor } = SyncMarks.prototype;
    const value: typeof nextFloor = function (this: SyncMarks) {
      return nextFloor.call(this) + 20_000 * TICKS_PER_MS;
    };
    plant(SyncMarks.prototype, 'nextFloor', { value });
    expectCaught('step-back', FEW_WRITERS);
  });

  test('a replica that serves sessions while it is rebuilding', SLOW, () => {
    const { missingOf } = SlotVectors.prototype;
    const value: typeof missingOf = function (this: SlotVectors, slot, vector) {
      return this.serves(slot) ? missingOf.call(this, slot, vector) : NO_ENTRIES;
    };
    plant(SlotVectors.prototype, 'missingOf', { value });
    expectCaught('step-back', FEW_WRITERS);
  });

  test('a loss of which a session is told for ever', SLOW, () => {
    const { record } = LeaderlessSession.prototype;
    const value: typeof record = function (this: LeaderlessSession, operation, outcome) {
      if (!isFailure(outcome)) record.call(this, operation, outcome);
    };
    plant(LeaderlessSession.prototype, 'record', { value });
    expectCaught('lasting-stale', { keyspaces: [0] });
  });

  test('a write that is restamped after it was read', SLOW, () => {
    // The coordinator restamps even while acknowledgements may still arrive.
    plant(WriteQuorum.prototype, 'wouldSuffice', { value: () => false });
    // Timestamps are contested if several owners with different clocks coordinate the same few keys.
    const faults = { ...NO_FAULTS, skew: 500, reordering: 0.3, loss: 0.1 };
    expectCaught('step-back', { keyspaces: [5], keys: 4, durationMs: 10_000, faults });
  });
});

/** Sessions remember their writes only. */
function plantForgottenReads(): void {
  const { mayRead, record, servedHere } = LeaderlessSession.prototype;
  const reading: typeof mayRead = function (this: LeaderlessSession, slot) {
    this.servedHere = () => {};
    const may = mayRead.call(this, slot);
    this.servedHere = servedHere;
    return may;
  };
  const recording: typeof record = function (this: LeaderlessSession, operation, outcome) {
    if (outcome.status !== 'read') record.call(this, operation, outcome);
  };
  plant(LeaderlessSession.prototype, 'mayRead', { value: reading });
  plant(LeaderlessSession.prototype, 'record', { value: recording });
}
