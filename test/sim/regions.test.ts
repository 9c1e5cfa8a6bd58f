import { describe, expect, test } from 'vitest';
import { findRegionViolation } from '../../bench/harness/region-runs.ts';
import { NO_FAULTS, SimulatedClient, SimulatedCluster, simulate } from '../../src/sim/index.ts';
import { connect } from '../../src/sim/simulated-client.ts';
import { layOutRegions } from '../../src/sim/world/regions.ts';
import { indexOf } from '../../src/sim/world/sim-process.ts';
import { VirtualWorld } from '../../src/sim/world/virtual-world.ts';
import { SLOW } from '../support/long.ts';
import { seedRange } from './seed-range.ts';

test.each(seedRange(200, 3))('several regions keep every guarantee: seed %i', SLOW, seed => {
  expect(findRegionViolation(seed, 10_000).failure).toBeUndefined();
});

test('regions are as even as possible unless their sizes are given, and spare machines go to the smallest', () => {
  expect(layOutRegions(5, 6, { regions: 2 })?.ofMachines.join(' ')).toBe('r1 r1 r1 r2 r2 r2');
  expect(layOutRegions(3, 6, { regions: [1, 2, 0] })?.ofMachines.join(' ')).toBe('r1 r2 r2 r3 r1 r3');
  expect(layOutRegions(3, 3, { regions: [3] })).toBeUndefined();
});

test.each([
  [{ nodes: 3, regions: 4 }, 'Cannot simulate 3 nodes in 4 regions: expected 1 to 3 regions'],
  [{ nodes: 9, regions: 1.5 }, 'expected 1 to 5 regions'],
  [{ nodes: 5, regions: [2, 2] }, 'expected whole numbers that add up to 5'],
  [{ regions: [4, -1] }, 'expected whole numbers'],
  [{ regions: 2, regionRoundTripMs: Number.NaN }, 'Cannot simulate a round trip of NaN ms: expected 0 to 400'],
])('%j is refused', (options, message) => {
  expect(() => simulate(options)).toThrow(message);
  expect(() => new SimulatedCluster(options)).toThrow(message);
});

test('faults of regions need several regions, and sloppy quorums a single one', () => {
  expect(() => simulate({ faults: { ...NO_FAULTS, 'region-cut': 1 } })).toThrow('region-cut in one region');
  expect(() => simulate({ regions: 2, keyspaces: [4] })).toThrow('Cannot simulate keyspace 4 in several regions');
});

test.for([[2, 1], [3]])(
  'a session that moves to an isolated node with a slower clock overwrites its own writes (regions %j)',
  SLOW,
  regions => {
    const world = new VirtualWorld({ seed: 1, nodes: 3, regions, keyspaces: [0] });
    world.machines.clocks[2]!.set(-1_500);
    world.startBootstrapMembers();
    const passUntil = (holds: () => boolean): boolean => world.passUntil(holds, 60_000) !== undefined;
    const host = { processOf: (node: string) => world.machines.at(indexOf(node)), passUntil };
    const [near, far] = [new SimulatedClient('n1', 0, host), new SimulatedClient('n3', 0, host)];
    passUntil(() => world.machines.isSettled());
    const isolate = (change: 'cut' | 'heal'): void => {
      for (const other of [0, 1]) {
        world.network[change](other, 2);
        world.network[change](2, other);
      }
    };
    isolate('cut');
    world.advance(6_000);
    // More versions than a token lists one by one.
    for (let i = 0; i < 20; i++) near.call('SET', `k${i}`, 'first');
    far.call('COTERIE', 'SESSION', String(near.call('COTERIE', 'SESSION')));
    far.call('SET', 'k19', 'second');
    isolate('heal');
    passUntil(() => world.machines.isSettled());
    near.call('COTERIE', 'SYNC', 0);
    expect(near.call('GET', 'k19')).toBe('second');
  },
);

test('an unacknowledged write that another region has read and replaced does not come back', () => {
  const world = new VirtualWorld({ seed: 1, nodes: 4, regions: [2, 2], regionRoundTripMs: 10, keyspaces: [5] });
  world.startBootstrapMembers();
  world.passUntil(() => world.machines.isSettled(), 60_000);
  /** @returns undefined if there is no reply within 60 ms. */
  const call = (node: string, level: string, ...command: string[]): unknown => {
    const link = connect(world.machines.at(indexOf(node))!);
    for (const args of [['SELECT', '5'], ['COTERIE', 'CONSISTENCY', 'READ', level, 'WRITE', level], command])
      link.process.enter(() => link.connection!.request(args.map(arg => Buffer.from(arg))));
    world.advance(60);
    return link.replies[2];
  };
  for (const other of [0, 2, 3]) world.network.cut(other, 1);
  expect(call('n1', 'local-quorum', 'SET', 'k', 'first')).toBeUndefined();
  // A read of all regions brings the write there, as anti-entropy may.
  call('n3', 'quorum', 'GET', 'k');
  world.advance(100);
  expect(call('n3', 'local-quorum', 'GET', 'k')).toBe('first');
  for (const other of [2, 3]) world.network.heal(other, 1);
  expect(call('n3', 'all', 'SET', 'k', 'second')).toBe('OK');
  world.network.heal(0, 1);
  world.advance(1_000);
  expect(call('n3', 'local-quorum', 'GET', 'k')).toBe('second');
});

describe('SimulatedCluster', () => {
  test('delays messages between regions, and cuts and mends a region', () => {
    const cluster = new SimulatedCluster({ regions: [2, 1], regionRoundTripMs: 300 });
    expect([cluster.nodesOf('r1'), cluster.nodesOf('r2')]).toEqual([['n1', 'n2'], ['n3']]);
    expect(() => cluster.cutRegion('r3')).toThrow('There is no region "r3": the regions are r1, r2');
    const [near, far] = [cluster.client('n1'), cluster.client('n3')];
    near.call('INCR', 'visits');
    cluster.advance(140);
    expect(far.call('GET', 'visits')).toBeNull();
    cluster.advance(20);
    expect(far.call('GET', 'visits')).toBe('1');
    cluster.cutRegion('r2');
    cluster.cutRegion('r2');
    near.call('INCR', 'visits');
    cluster.advance(1_000);
    expect(far.call('INCR', 'visits')).toBe(2);
    cluster.mendRegion('r2');
    expect(cluster.settle()).toBe(true);
    cluster.sync('n3');
    expect(far.call('GET', 'visits')).toBe('3');
  });
});
