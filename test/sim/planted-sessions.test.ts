import { describe, test } from 'vitest';
import { WriteQuorum } from '../../src/keyspaces/leaderless/keyspace/write-quorum.ts';
import { LeaderlessSession } from '../../src/keyspaces/leaderless/session-guarantees/leaderless-session.ts';
import { SessionSink } from '../../src/keyspaces/leaderless/session-guarantees/session-sink.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

describe('the simulator catches within 50 seeds', () => {
  test('a session that forgets its reads', SLOW, () => {
    plantForgottenReads();
    expectCaught('step-back', { seed: 2, keyspaces: [0] });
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
  const { mayRead, recordLocal, recordLocalKey, recordRemote } = LeaderlessSession.prototype;
  const { complete } = SessionSink.prototype;
  /** Whether the next version to be recorded was read. */
  let isRead = false;
  const unlessRead = <A extends unknown[]>(record: (this: LeaderlessSession, ...version: A) => void) =>
    function (this: LeaderlessSession, ...version: A): void {
      if (!isRead) record.apply(this, version);
      isRead = false;
    };
  plant(LeaderlessSession.prototype, 'recordLocal', { value: unlessRead(recordLocal) });
  plant(LeaderlessSession.prototype, 'recordLocalKey', { value: unlessRead(recordLocalKey) });
  plant(LeaderlessSession.prototype, 'recordRemote', { value: unlessRead(recordRemote) });
  const reading: typeof mayRead = function (this: LeaderlessSession, store, slot, hash, ref) {
    isRead = true;
    const may = mayRead.call(this, store, slot, hash, ref);
    isRead = false;
    return may;
  };
  plant(LeaderlessSession.prototype, 'mayRead', { value: reading });
  const completing: typeof complete = function (this: SessionSink, outcome) {
    isRead = outcome.status === 'read';
    complete.call(this, outcome);
  };
  plant(SessionSink.prototype, 'complete', { value: completing });
}
