// @module-tag slow
import { expect, test } from 'vitest';
import { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { plant } from '../support/plant.ts';
import { expectSound, STEADY } from './seeds.ts';

test('members that are removed because tombstones fill the memory resurrect no deleted key', () => {
  plant(Keyspace.prototype, 'hasTooManyTombstones', { get: () => true });
  const lines: string[] = [];
  const small = { nodes: 4, clients: 8, keys: 20, durationMs: 30_000 };
  // In memory, and on disks from which the removed members restart.
  for (const keyspaces of [[0, 1], [8]]) {
    const faults = { ...STEADY, suspend: 12 };
    expectSound(4, { ...small, keyspaces, workload: 'deletes', faults, log: (_, line) => void lines.push(line) });
  }
  expect(lines.some(line => line.includes('asking the placement group to remove a dead node'))).toBe(true);
});
