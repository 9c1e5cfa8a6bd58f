// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { ClockHand } from '../../src/engine-host/clock-hand.ts';
import { Session } from '../../src/node/sessions/session.ts';
import type { EvictionPolicy } from '../../src/protocol/redis/eviction-policy.ts';
import {
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  type LimitsSimulationOptions,
  NO_FAULTS,
  simulateLimits,
  type ViolationKind,
} from '../../src/sim/index.ts';
import { StateMachine } from '../../src/strong/machine/state-machine.ts';
import { SharedState } from '../../src/types/dataset/shared-state.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { seedRange } from './seed-range.ts';

const CALM = { faults: NO_FAULTS, durationMs: 3_000 };

describe('a strong keyspace with tiny limits', () => {
  function expectCorrect(options: Partial<LimitsSimulationOptions>): void {
    const { violation, counts } = simulateLimits(options);
    expect(violation).toBeUndefined();
    expect(Math.min(counts.writes, counts.replacements, counts.overBudget)).toBeGreaterThan(0);
  }

  it.each<EvictionPolicy>(['noeviction', 'volatile-lru'])(
    'slows bursts, and runs transactions whole: %s',
    SLOW,
    policy => {
      expectCorrect({ ...CALM, policy });
    },
  );

  it.each<EvictionPolicy>(['noeviction', 'allkeys-lru'])(
    'treats the capacity of a slab as maxmemory: %s',
    SLOW,
    policy => {
      expectCorrect({ policy, maxSlabPages: 20, durationMs: 10_000, db: 9, faults: DURABLE_STRONG_FAULTS });
    },
  );

  // Eight consecutive seeds have every policy.
  it.each(seedRange(40, 8))('is correct without faults, and with all of them: seed %i', SLOW, seed => {
    expectCorrect({ ...CALM, seed });
    expectCorrect({ seed, durationMs: 10_000, faults: DEFAULT_STRONG_FAULTS });
    if (seed % 3 === 2) expectCorrect({ seed, durationMs: 10_000, db: 9, faults: DURABLE_STRONG_FAULTS });
  });
});

describe('with tiny limits the simulator catches', SLOW, () => {
  function expectCaught(kind: ViolationKind, known: number, policy: EvictionPolicy): void {
    expectSomeSeed(known, seed => simulateLimits({ ...CALM, seed, policy }).violation?.kind === kind);
  }

  it('a transaction whose commands each check the memory again', () => {
    const { hasMemoryFor } = SharedState.prototype;
    function checksAgain(this: SharedState, bytes: number): boolean {
      this.isAdmitted = false;
      return hasMemoryFor.call(this, bytes);
    }
    plant(SharedState.prototype, 'hasMemoryFor', { value: checksAgain });
    expectCaught('partial-write', 24, 'noeviction');
  });

  it('a replica that ignores the working memory in an entry', () => {
    const { apply } = StateMachine.prototype;
    const ignores: typeof apply = function (this: StateMachine, batch, wantsReplies) {
      return apply.call(this, wantsReplies ? batch : { ...batch, workingLimits: undefined }, wantsReplies);
    };
    plant(StateMachine.prototype, 'apply', { value: ignores });
    expectCaught('divergence', 1, 'allkeys-lru');
  });

  it('a connection that rejects a command instead of waiting', () => {
    const { execute } = Session.prototype;
    const rejects: typeof execute = function (this: Session, ...args) {
      if (!execute.apply(this, args)) this.output.error('UNAVAILABLE too many commands wait');
      return true;
    };
    plant(Session.prototype, 'execute', { value: rejects });
    expectCaught('rejected', 1, 'allkeys-lru');
  });

  it('a clock hand that gives up after a short search', () => {
    const { choose } = ClockHand.prototype;
    const impatient: typeof choose = function (this: ClockHand, sources, policy, demand) {
      return choose.call(this, sources, policy, demand).slice(0, 1) as never;
    };
    plant(ClockHand.prototype, 'choose', { value: impatient });
    plant(ClockHand.prototype, 'isExhausted', { get: () => true });
    expectCaught('needless-oom', 1, 'volatile-lru');
  });
});
