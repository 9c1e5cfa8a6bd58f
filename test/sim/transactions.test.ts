// @module-tag heavy
import { describe, expect, test } from 'vitest';
import { transactionSeedOptions } from '../../bench/harness/transaction-runs.ts';
import type { Peer } from '../../src/cluster/peers/peer.ts';
import { isWrite, type KeyOperation } from '../../src/commands/core/key-operation.ts';
import { FirstOwners } from '../../src/dynamo/coordinator/first-owners.ts';
import { Forwarder } from '../../src/dynamo/coordinator/forwarder.ts';
import { Handover } from '../../src/dynamo/coordinator/handover.ts';
import { StringHistory } from '../../src/records/transactions/string-changes.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';
import { seedRange } from './seed-range.ts';
import { expectSound } from './seeds.ts';

const SMALL = { workload: 'transactions', nodes: 4, clients: 6, durationMs: 4_000, faults: NO_FAULTS } as const;
const PARTITIONS = { ...NO_FAULTS, partition: 60 };

test('writes are linearizable between faults, and each increment counts once', () => {
  const faults = { ...PARTITIONS, crash: 12, loss: 0.05, duplication: 0.02, skew: 500 };
  const { answersChecked, writesFoundAgain } = expectSound(1, { ...SMALL, keyspaces: [1, 12], faults });
  expect(answersChecked).toBeGreaterThan(300);
  expect(writesFoundAgain).toBeGreaterThan(300);
});

const SEED_WITH_REGIONS = 6;

for (const seed of new Set([...seedRange(200, 3), SEED_WITH_REGIONS]))
  test(`the same under all faults, with mirrors, disks or regions: seed ${seed}`, SLOW, () => {
    const { answersChecked, writesFoundAgain } = expectSound(seed, transactionSeedOptions(seed, 6_000));
    expect(answersChecked).toBeGreaterThan(0);
    expect(writesFoundAgain).toBeGreaterThan(0);
  });

describe('the simulator catches within 50 seeds, in transactions,', () => {
  test('that every owner coordinates', () => {
    plant(FirstOwners.prototype, 'routeOf', { value: () => undefined });
    expectCaught('not-linearizable', { ...SMALL, seed: 2, keyspaces: [1], durationMs: 2_000 });
  });

  test('an owner that coordinates before the others have confirmed the handover', SLOW, () => {
    const options = { ...SMALL, nodes: 3, clients: 12, keyspaces: [12], durationMs: 3_000 };
    delayClaims();
    expectSound(1, options);
    const { renew } = Handover.prototype;
    plant(Handover.prototype, 'renew', {
      value: function (this: Handover): void {
        renew.call(this);
        this.unconfirmedMs = Number.POSITIVE_INFINITY;
      },
    });
    expectCaught('not-linearizable', { ...options, seed: 7 }, ['rejected']);
  });

  test('a first owner that stops without handing over', SLOW, () => {
    plant(FirstOwners.prototype, 'resign', { value: () => {} });
    expectCaught('rejected', { ...SMALL, keyspaces: [12] });
  });

  test('a transaction that goes to a second coordinator when the first does not answer', SLOW, () => {
    const isRetried = (operation: KeyOperation): boolean => operation.kind === 'transaction' || !isWrite(operation);
    plant(Forwarder.prototype, 'mayHaveSecondCoordinator', { value: isRetried });
    expectCaught('wrong-sum', { ...SMALL, seed: 5, keyspaces: [1], faults: { ...NO_FAULTS, 'one-way': 60, slow: 60 } });
  });

  for (const [db, seed, tags] of [
    [2, 1, {}],
    [12, 5, SLOW],
  ] as const)
    test(`a transaction that writes an increment as a plain value, in keyspace ${db}`, tags, () => {
      plant(StringHistory.prototype, 'changed', {
        value: function (this: StringHistory): void {
          this.isOverwritten = true;
        },
      });
      expectCaught('wrong-sum', { ...SMALL, seed, keyspaces: [db], faults: PARTITIONS });
    });
});

/** Drops the first copy of each willing claim, so that a handover lasts long enough for many writes. */
function delayClaims(): void {
  const { onClaim } = FirstOwners.prototype;
  const terms = new WeakMap<Peer, number>();
  const delayed: typeof onClaim = function (this: FirstOwners, from, claim) {
    const isRepeated = terms.get(from) === claim.term;
    terms.set(from, claim.term);
    if (isRepeated || !claim.isWilling) onClaim.call(this, from, claim);
  };
  plant(FirstOwners.prototype, 'onClaim', { value: delayed });
}
