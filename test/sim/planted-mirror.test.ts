// @module-tag slow
// @module-tag heavy
import { describe, test } from 'vitest';
import { runAllSteps, type Steps } from '../../src/lib/steps.ts';
import { DigestCheck } from '../../src/mirror/digest-check.ts';
import { MirrorDatabase } from '../../src/mirror/mirror-database.ts';
import { MirrorKeyspace } from '../../src/mirror/mirror-keyspace.ts';
import { ReplicaState } from '../../src/mirror/replica-state.ts';
import { Stability } from '../../src/mirror/stability.ts';
import { NO_FAULTS } from '../../src/sim/index.ts';
import type { Digest } from '../../src/storage/merkle/contribution.ts';
import { RecordDigests } from '../../src/storage/record-digests.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

const MIRROR = { keyspaces: [2] };

/** Otherwise it would notice most bugs first, and end the run before the other checkers have. */
const withoutDigestCheck = (): void => plant(DigestCheck.prototype, 'receive', { value: () => {} });

describe('the simulator catches within 50 seeds, in a mirror keyspace,', () => {
  const { mergeDelta } = MirrorKeyspace.prototype;
  type Merge = Parameters<typeof mergeDelta>;

  test('a summary vector that advances over a gap', () => {
    withoutDigestCheck();
    plant(MirrorKeyspace.prototype, 'mergeDelta', {
      value(this: MirrorKeyspace, ...[changes, ...rest]: Merge): Steps<void> {
        return mergeDelta.call(this, changes.length > 2 ? changes.slice(1) : changes, ...rest);
      },
    });
    expectCaught(['step-back', 'divergence', 'lost-write'], MIRROR);
  });

  test('a delta that is applied in parts', () => {
    withoutDigestCheck();
    const rest = new WeakMap<MirrorKeyspace, Merge>();
    plant(MirrorKeyspace.prototype, 'mergeDelta', {
      *value(this: MirrorKeyspace, ...[changes, status, restores]: Merge): Steps<void> {
        const half = Math.floor(changes.length / 2);
        const progress = { ...status.progress, summary: this.summary.copy() };
        yield* mergeDelta.call(this, changes.slice(half), { ...status, progress }, restores);
        rest.set(this, [changes.slice(0, half), status, restores]);
      },
    });
    const { tick } = MirrorDatabase.prototype;
    plant(MirrorDatabase.prototype, 'tick', {
      value: function (this: MirrorDatabase): void {
        const left = rest.get(this.keyspace);
        rest.delete(this.keyspace);
        if (left !== undefined) runAllSteps(mergeDelta.call(this.keyspace, ...left));
        tick.call(this);
      },
    });
    expectCaught('step-back', { ...MIRROR, faults: NO_FAULTS, seed: 3 });
  });

  test('a node that serves clients while it catches up', () => {
    withoutDigestCheck();
    plant(ReplicaState.prototype, 'addMerged', { value: () => {} });
    expectCaught('step-back', { ...MIRROR, seed: 2 }, ['divergence']);
  });

  test('a repair that no damaged disk explains', () => {
    plant(RecordDigests.prototype, 'ofLive', {
      value(this: RecordDigests, slot: number): Digest {
        return this.bySlot.of(slot);
      },
    });
    expectCaught('healed', { ...MIRROR, seed: 17 }, ['not-converged']);
  });

  test('a tombstone that a node removes when it has everything itself', () => {
    withoutDigestCheck();
    plant(MirrorKeyspace.prototype, 'stableUpTo', {
      get(this: MirrorKeyspace) {
        return this.summary.greatest;
      },
    });
    expectCaught(['step-back', 'come-back', 'divergence'], { ...MIRROR, workload: 'deletes' });
  });

  test('a stability survey that never ends', () => {
    plant(Stability.prototype, 'onSurveyed', { value: () => {} });
    expectCaught('not-collected', MIRROR);
  });
});
