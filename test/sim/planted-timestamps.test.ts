// @module-tag heavy
import { describe, test } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { ClockGuard } from '../../src/cluster/clocks/clock-guard.ts';
import { HybridClock } from '../../src/cluster/clocks/hybrid-clock.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

describe('the simulator catches within 50 seeds', () => {
  test(
    'a dot that is used again after a restart with lost memory: an actor that is only a name, and a counter',
    SLOW,
    () => {
      const { intern } = Actors.prototype;
      const nameOnly: typeof intern = function (this: Actors, actor) {
        return intern.call(this, `${actor.slice(0, actor.indexOf('.'))}.${'0'.repeat(16)}`);
      };
      plant(Actors.prototype, 'intern', { value: nameOnly });
      plantCounters();
      // Most keys stay absent: if a process's first write meets a record, an assertion finds the bug before the checker.
      const sparse = { nodes: 3, keyspaces: [0], workload: 'writes', clients: 6, keys: 2_000 } as const;
      const faults = { ...NO_FAULTS, crash: 60 };
      expectCaught('dot-reused', { ...sparse, durationMs: 10_000, faults }, ['unavailable', 'exception']);
    },
  );

  test('an EXPIRE that revives an old value, because it is a write of the value that its coordinator holds', () => {
    const rewriting: RecordStore['setExpiry'] = function (this: RecordStore, slot, hash, key, atMs, stamp, actor) {
      const value = this.records.valueOf(this.find(slot, hash, key));
      return this.putValue(slot, hash, key, value, stamp, actor, atMs);
    };
    plant(RecordStore.prototype, 'setExpiry', { value: rewriting });
    expectCaught('two-coordinators', { keyspaces: [0] });
  });

  test('a node that keeps issuing timestamps from a clock that is an hour off', SLOW, () => {
    const { judged } = ClockGuard.prototype;
    const trusting: typeof judged = function (this: ClockGuard, standing, lastStamp) {
      const believed = standing.state === 'off' ? ({ ...standing, state: 'ok', offsetMs: 0 } as const) : standing;
      judged.call(this, believed, lastStamp);
    };
    plant(ClockGuard.prototype, 'judged', { value: trusting });
    // Replicas that never become equal keep anti-entropy busy for a minute, so the cluster is small.
    const small = { nodes: 3, keyspaces: [1], clients: 6, keys: 8, durationMs: 10_000 };
    const faults = { ...NO_FAULTS, 'broken-clock': 20 };
    expectCaught(['divergence', 'stale-read', 'not-settled'], { ...small, faults, seed: 4 });
  });

  test('a node that issues timestamps before another clock has agreed with its own', SLOW, () => {
    const { judged } = ClockGuard.prototype;
    const bold: typeof judged = function (this: ClockGuard, standing, lastStamp) {
      judged.call(this, standing.state === 'doubtful' ? { ...standing, state: 'unknown' } : standing, lastStamp);
    };
    plant(ClockGuard.prototype, 'judged', { value: bold });
    expectCaught(['divergence', 'stale-read', 'not-settled', 'step-back'], { seed: 7 });
  });
});

/** Timestamps that count the process's writes from 1, and ignore the wall clock. */
function plantCounters(): void {
  const counts = new WeakMap<HybridClock, number>();
  const countOf = (clock: HybridClock): number => counts.get(clock) ?? 0;
  plant(HybridClock.prototype, 'last', {
    get(this: HybridClock) {
      return countOf(this);
    },
  });
  plant(HybridClock.prototype, 'next', {
    value(this: HybridClock, wallMs: number) {
      // A rebuild takes such timestamps for its slot vectors, before the first write.
      if (wallMs === 0 && !counts.has(this)) return 0;
      counts.set(this, countOf(this) + 1);
      return countOf(this);
    },
  });
  plant(HybridClock.prototype, 'observe', {
    value(this: HybridClock, stamp: number) {
      if (counts.has(this)) counts.set(this, Math.max(countOf(this), stamp));
    },
  });
}
