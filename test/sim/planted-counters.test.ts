// @module-tag slow
// @module-tag heavy
import { describe, expect, test } from 'vitest';
import { WriteCoordinator } from '../../src/dynamo/coordinator/write-coordinator.ts';
import { ForwardMessages } from '../../src/dynamo/wire/forward-messages.ts';
import { EarlierProcesses } from '../../src/records/earlier-processes.ts';
import { DEFAULT_RATES, NO_FAULTS } from '../../src/sim/index.ts';
import { CounterCodec } from '../../src/storage/records/counter-codec.ts';
import { plant } from '../support/plant.ts';
import { plantOneExpiry } from '../support/planted-generations.ts';
import { expectCaught } from './planting.ts';
import { seedRange } from './seed-range.ts';
import { expectSound } from './seeds.ts';

const COUNTERS = { keyspaces: [1], workload: 'counters' } as const;

describe('the simulator catches within 50 seeds, in counters,', () => {
  test('an increment that is restamped, and counts twice', () => {
    const { write } = WriteCoordinator.prototype;
    let increments = 0;
    plant(WriteCoordinator.prototype, 'write', {
      value: function (this: WriteCoordinator, ...args: Parameters<typeof write>): void {
        const [keyspace, slot, key, mutation, need, outcome] = args;
        const isAgain = mutation.kind === 'add' && ++increments % 20 === 0;
        if (isAgain) write.call(this, keyspace, slot, key, mutation, need, outcome, { complete: () => {} });
        write.apply(this, args);
      },
    });
    // An increment that fails may or may not count, so under faults that fail many, a sum has room for the extra ones.
    const { reordering, skew } = DEFAULT_RATES;
    expectCaught('wrong-sum', { ...COUNTERS, durationMs: 4_000, faults: { ...NO_FAULTS, reordering, skew } });
  });

  test('a forwarded increment that runs again when its message is duplicated', () => {
    const { decodeForward } = ForwardMessages.prototype;
    let increments = 0;
    plant(ForwardMessages.prototype, 'decodeForward', {
      value: function (this: ForwardMessages, ...args: Parameters<typeof decodeForward>) {
        const forward = decodeForward.apply(this, args);
        const operation = forward.operations[0]!;
        const isIncrement = operation.kind === 'write' && operation.mutation.kind === 'add';
        // Long messages have their own replay window, so the duplicate passes for a new message.
        return isIncrement ? { ...forward, isLong: ++increments % 2 === 0 } : forward;
      },
    });
    const faults = { ...NO_FAULTS, duplication: 5 * DEFAULT_RATES.duplication };
    expectCaught('wrong-sum', { ...COUNTERS, faults });
  });
});

describe('counters with TTLs', () => {
  const LIMITERS = { workload: 'limiters', keyspaces: [0, 1, 2], clients: 9, durationMs: 12_000 } as const;
  const PARTITIONS = { ...LIMITERS, faults: { ...NO_FAULTS, partition: 30 } };

  for (const seed of seedRange(100, 2))
    test(`keep their TTLs and increments under all faults: seed ${seed}`, () => {
      expectSound(seed, { ...LIMITERS, durationMs: 20_000 });
    });

  test('keep them in partitions', () => {
    expect(expectSound(1, PARTITIONS).writesFoundAgain).toBeGreaterThan(10);
  });

  test('the simulator catches a surviving increment that loses its TTL', () => {
    plantOneExpiry();
    expectCaught('lost-ttl', { ...PARTITIONS, keyspaces: [2] }, ['wrong-sum', 'healed']);
  });

  test('the simulator catches an increment that erases a counter after a missed PERSIST', () => {
    plantOneExpiry();
    expectCaught('wrong-sum', { ...PARTITIONS, keyspaces: [0] }, ['lost-ttl']);
  });
});

describe('counters that outlive many processes', () => {
  const TOTALS = { workload: 'totals', nodes: 3, keyspaces: [0, 1, 2], clients: 6, durationMs: 10_000 } as const;
  const CRASHES = { ...TOTALS, faults: { ...NO_FAULTS, crash: 40, partition: 20 } };

  test('are folded, and keep their sums', () => {
    expect(expectSound(1, CRASHES).writesFoundAgain).toBeGreaterThan(5);
  });

  for (const seed of seedRange(100, 1))
    test(`keep their sums on disks under all faults: seed ${seed}`, () => {
      expectSound(seed, { ...TOTALS, nodes: 5, keyspaces: [4, 7, 8, 10], clients: 8 });
    });

  test('the simulator catches totals that are never folded', () => {
    plant(EarlierProcesses.prototype, 'tick', { value: () => {} });
    expectCaught('not-folded', CRASHES);
  });

  test('the simulator catches a fold that other replicas add to their totals', () => {
    const { writeTotals } = CounterCodec.prototype;
    plant(CounterCodec.prototype, 'writeTotals', {
      value: function (this: CounterCodec, ...[out, totals]: Parameters<typeof writeTotals>): void {
        writeTotals.call(
          this,
          out,
          totals.map(total => ({ ...total, isFolded: false })),
        );
      },
    });
    expectCaught('wrong-sum', { ...CRASHES, keyspaces: [1] });
  });
});
