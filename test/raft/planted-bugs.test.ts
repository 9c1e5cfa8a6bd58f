import { describe, expect, test } from 'vitest';
import { Configuration } from '../../src/raft/configuration.ts';
import { ConfigurationHistory } from '../../src/raft/configuration-history.ts';
import { ForwardedCommands } from '../../src/raft/forwarded-commands.ts';
import { Leader } from '../../src/raft/leader.ts';
import { Log } from '../../src/raft/log.ts';
import { Raft } from '../../src/raft/raft.ts';
import { ReadIndex } from '../../src/raft/read-index.ts';
import { Replication } from '../../src/raft/replication.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { plant } from '../support/plant.ts';
import { type Property, PropertyViolated } from './properties.ts';
import { RandomRun } from './random-run.ts';

/** Runs seeds, the known one first, until one violates one of these properties, or fails an assertion in the Raft core. */
function expectCaught(known: number, ...properties: (Property | 'assertion')[]): void {
  expectSomeSeed(known, seed => {
    try {
      new RandomRun(seed).run(3_000);
      return false;
    } catch (error) {
      const caught = error instanceof PropertyViolated ? error.property : 'assertion';
      expect(properties, (error as Error).message).toContain(caught);
      return true;
    }
  });
}

describe('Random runs catch within 50 seeds', { timeout: 600_000 }, () => {
  test('an entry of an earlier term that is committed by counting replicas (figure 8)', () => {
    plant(Replication.prototype, 'isOwnTerm', { value: () => true });
    expectCaught(1, 'commit-rule', 'state-machine-safety', 'leader-completeness');
  });

  test('a vote that is not persisted', () => {
    const { takeEffects } = Raft.prototype;
    const forgetful: typeof takeEffects = function (this: Raft) {
      const effects = takeEffects.call(this);
      if (effects?.hardState === undefined) return effects;
      (effects as { hardState: unknown }).hardState = { term: effects.hardState.term, vote: undefined };
      return effects;
    };
    plant(Raft.prototype, 'takeEffects', { value: forgetful });
    expectCaught(21, 'election-safety', 'log-matching');
  });

  test('a vote for a candidate whose log lacks entries', () => {
    plant(Log.prototype, 'isUpToDate', { value: () => true });
    expectCaught(2, 'leader-completeness', 'state-machine-safety', 'assertion');
  });

  test('a majority that is only half of the voters', () => {
    plant(Configuration.prototype, 'majority', {
      get(this: Configuration) {
        return Math.ceil(this.voters.length / 2);
      },
    });
    expectCaught(1, 'election-safety', 'state-machine-safety', 'leader-completeness', 'reads', 'assertion');
  });

  test('a read before the leader has committed an entry of its own term', () => {
    plant(Leader.prototype, 'hasCommittedOwnTerm', { get: () => true });
    expectCaught(3, 'reads');
  });

  test('a read that no majority has confirmed', () => {
    const { takeConfirmed } = ReadIndex.prototype;
    const everybodyAgrees = { reachedByMajority: () => Number.POSITIVE_INFINITY } as unknown as Configuration;
    plant(ReadIndex.prototype, 'takeConfirmed', {
      value(this: ReadIndex) {
        return takeConfirmed.call(this, everybodyAgrees);
      },
    });
    expectCaught(21, 'reads');
  });

  test('a read that only the leader has confirmed', () => {
    const { takeUncontested } = ReadIndex.prototype;
    plant(ReadIndex.prototype, 'takeUncontested', {
      value(this: ReadIndex, configuration: Configuration) {
        return takeUncontested.call(this, configuration, true);
      },
    });
    expectCaught(9, 'reads');
  });

  test('a change of members before the previous one is committed', () => {
    plant(ConfigurationHistory.prototype, 'hasUncommitted', { value: () => false });
    expectCaught(11, 'election-safety', 'state-machine-safety', 'leader-completeness', 'assertion');
  });

  test('a forwarded command that is appended each time it arrives', () => {
    plant(ForwardedCommands.prototype, 'outcomeOf', { value: () => undefined });
    expectCaught(1, 'decisions');
  });
});
