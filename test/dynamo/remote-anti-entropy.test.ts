import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../src/sim/simulated-cluster.ts';

const ROUND_TRIP_MS = 200;
const KEYS = 1_000;

it('anti-entropy with another region repairs many small slots in each round trip', () => {
  const cluster = new SimulatedCluster({ nodes: 2, regions: 2, regionRoundTripMs: ROUND_TRIP_MS });
  const client = cluster.client('n1');
  for (let i = 0; i < KEYS; i++) client.call('SET', `k${i}`, 'v');
  cluster.advance(1_000);
  // The node restarts empty, and there are no hints for it.
  cluster.down('n2');
  cluster.up('n2');
  expect(cluster.settle((KEYS / 10) * ROUND_TRIP_MS)).toBe(true);
  expect(cluster.agree()).toBe(true);
});
