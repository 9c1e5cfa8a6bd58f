import { expect, test } from 'vitest';
import { FieldWorkload } from '../../src/sim/crdt-collections/field-workload.ts';
import { DEFAULT_SIMULATION } from '../../src/sim/index.ts';
import { VirtualWorld } from '../../src/sim/world/virtual-world.ts';
import { SLOW } from '../support/long.ts';
import { partitionedFields } from './field-runs.ts';
import { expectSound } from './seeds.ts';

test('the records of collections can be listed while a process has not joined the cluster', () => {
  const options = { ...DEFAULT_SIMULATION, workload: 'fields', keyspaces: [2] } as const;
  const world = new VirtualWorld(options);
  const workload = new FieldWorkload(world, options);
  const { keys } = workload;
  world.machines.start(0);
  expect(workload.keys).toEqual(keys);
});

test('a run is not idle because its last flush has left no fields', SLOW, () => {
  expect(expectSound(176, partitionedFields(2)).writesSeenInStores).toBeGreaterThan(0);
});
