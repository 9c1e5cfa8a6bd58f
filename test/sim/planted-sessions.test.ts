import { describe, test } from 'vitest';
import { WriteQuorum } from '../../src/keyspaces/leaderless/keyspace/write-quorum.ts';
import { LeaderlessSession } from '../../src/keyspaces/leaderless/sessions/leaderless-session.ts';
import { SlotVectors } from '../../src/keyspaces/leaderless/sessions/slot-vectors.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

describe('the simulator catches within 50 seeds', () => {
  test('a session that forgets its reads', SLOW, () => {
    plantForgottenReads();
    expectCaught('step-back', { seed: 2, keyspaces: [0] });
  });

  test('a repair that advances no entry', SLOW, () => {
    plant(SlotVectors.prototype, 'repaired', { value: () => {} });
    expectCaught('step-back', { seed: 6, keyspaces: [0] });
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
