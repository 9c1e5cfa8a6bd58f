import { expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/keyspaces/policy.ts';
import { EVENTUAL } from '../keyspaces/leaderless/test-network.ts';
import { SLOW } from '../support/long.ts';
import { storeOf } from './nodes-with-disks.ts';
import { RegionNodes } from './region-nodes.ts';

const LOCAL: KeyspacePolicy = { ...EVENTUAL, read: 'local-one', write: 'local-one' };

function keysUpTo(length: number): string[] {
  return Array.from({ length }, (_, i) => `k${i}`);
}

it('collects tombstones in a few round trips, although each region orders its replicas differently', SLOW, () => {
  const nodes = new RegionNodes('a1 a2 a3 b1 b2 b3 b4', { keyspaces: [LOCAL], collector: { intervalMs: 500 } }).form();
  nodes.roundTripMs = 200;
  nodes.call('a1', `DEL ${keysUpTo(500).join(' ')}`);
  const { store } = storeOf(nodes.node('a1'));
  expect(store.tombstoneCount).toBe(500);
  nodes.advance(3_000);
  expect(store.tombstoneCount).toBe(0);
});
