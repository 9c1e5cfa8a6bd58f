import { describe, expect, it } from 'vitest';
import { Replicator } from '../../src/dynamo/coordinator/replicator.ts';
import { simulateStrongCache } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';
import { expectSound } from './seeds.ts';

const CACHE = { workload: 'cache', nodes: 3, clients: 6, durationMs: 10_000 } as const;

// `npm run simulate -- cache` runs 200 seeds.
describe('a simulated cache under faults', () => {
  it('returns no replaced value, and its replicas converge', SLOW, () => {
    expect(expectSound(1, { ...CACHE, keyspaces: [0, 1, 2] }).answersChecked).toBeGreaterThan(0);
  });

  it('returns no replaced value in a strong keyspace', SLOW, () => {
    const { violation, answersChecked } = simulateStrongCache({ seed: 1, durationMs: 10_000 });
    expect([violation, answersChecked > 0]).toEqual([undefined, true]);
  });

  it('is caught within 50 seeds if a replica evicts by dropping its record', SLOW, () => {
    const drop: Replicator['evict'] = ({ store }, slot, deletions) => {
      for (const { key } of deletions) store.remove(slot, store.hashOf(key), key);
    };
    plant(Replicator.prototype, 'evict', { value: drop });
    expectCaught(['stale-read', 'step-back', 'come-back'], { ...CACHE, keyspaces: [0, 1], seed: 9 }, ['divergence']);
  });
});
