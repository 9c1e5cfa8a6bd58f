import { expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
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
  expect(store.accounts.tombstoneCount).toBe(500);
  nodes.advance(3_000);
  expect(store.accounts.tombstoneCount).toBe(0);
});

it('passes writes on in a region whose relay has a full disk', () => {
  const nodes = new RegionNodes('a1 b1 b2', { keyspaces: [{ ...LOCAL, durability: 'sync' }] }).form();
  const keys = keysUpTo(12);
  const setAll = (value: string): string => nodes.call('a1', `MSET ${keys.map(key => `${key} ${value}`).join(' ')}`);
  nodes.drives.get('b1')!.isFull = true;
  setAll('old');
  nodes.until(() => nodes.node('b1').cluster!.databaseOf(0)!.durability.refusal !== undefined);
  expect(setAll('new')).toBe('+OK');
  nodes.advance(100);
  expect(nodes.call('b2', `MGET ${keys.join(' ')}`)).toBe(`*12${' $3 new'.repeat(12)}`);
});
