import { describe, expect, it } from 'vitest';
import { type PlanCluster, type PlanNode, planVoters } from '../../../src/strong/keyspace/shards/voter-plan.ts';

type Plan = readonly (readonly string[])[];

/** Nodes named 0, 1, …, with three voters divided among their regions. */
function clusterOf(size: number, of: (i: number) => Partial<PlanNode> = () => ({})): PlanCluster {
  const nodes = Array.from({ length: size }, (_, i) => ({
    name: `${i}`,
    region: '',
    zone: '',
    state: 'stable' as const,
    maxMemoryBytes: 0,
    ...of(i),
  }));
  const regions = [...new Set(nodes.map(({ region }) => region))];
  return {
    nodes,
    quotas: new Map(regions.map(region => [region, 3 / regions.length])),
    leaderRegion: undefined,
    mayOverfill: false,
  };
}

const SHARD = { keepsLeader: false, isEmptying: false, bytes: 10, canAdd: true };

const empty = (shards: number): Plan => Array.from({ length: shards }, () => []);

function step(plan: Plan, cluster: PlanCluster): Plan {
  return planVoters(
    plan.map((planned, i) => ({ ...SHARD, planned, actual: planned, keepsLeader: i === 0 })),
    cluster,
    2,
  );
}

function settle(plan: Plan, cluster: PlanCluster): Plan {
  const next = step(plan, cluster);
  return next.join(' ') === plan.join(' ') ? plan : settle(next, cluster);
}

const leadersOf = (plan: Plan): readonly string[] => plan.map(([leader]) => leader!);
const added = (before: Plan, after: Plan): readonly string[] =>
  after.flatMap((voters, i) => voters.filter(name => !before[i]!.includes(name)));

function expectEven(names: readonly string[], nodes: readonly PlanNode[]): void {
  const loads = nodes.map(({ name }) => names.filter(each => each === name).length);
  expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
}

describe('The plan of voters', () => {
  it.for([2, 6, 9, 32])('keeps %i shards even while nodes join and leave', shards => {
    let plan = empty(shards);
    for (const size of [3, 4, 5, 9, 8, 3]) {
      const cluster = clusterOf(size);
      plan = settle(plan, cluster);
      for (const voters of plan) expect(new Set(voters).size).toBe(3);
      expectEven(plan.flat(), cluster.nodes);
      expectEven(leadersOf(plan), cluster.nodes);
    }
  });

  it('moves only the share of a new node, a few voters at a time', () => {
    const before = settle(empty(10), clusterOf(5));
    expect(added(before, step(before, clusterOf(6)))).toEqual(['5', '5']);
    const after = settle(before, clusterOf(6));
    expect(added(before, after)).toEqual(Array(5).fill('5'));
    expect(after[0]![0]).toBe(before[0]![0]);
  });

  it('moves nothing to a node that has just returned', () => {
    const before = settle(empty(8), clusterOf(3));
    expect(
      step(
        before,
        clusterOf(4, i => ({ state: i < 3 ? 'stable' : 'returned' })),
      ),
    ).toEqual(before);
  });

  it('keeps the voters of a node that is expected back, but neither leads from it nor gives it more', () => {
    const before = settle(empty(6), clusterOf(6));
    const cluster = clusterOf(7, i => ({ state: i === 2 || i === 6 ? 'down' : 'stable' }));
    const after = settle(before, cluster);
    expect(added(before, after)).toEqual([]);
    expect(after.flat()).toHaveLength(18);
    expect(leadersOf(after)).not.toContain('2');
  });

  it('spreads the voters of a lost node, and only over nodes that have the memory', () => {
    const before = settle(empty(6), clusterOf(6));
    const withRoomOn = (...names: readonly number[]) =>
      added(
        before,
        settle(
          before,
          clusterOf(5, i => ({ maxMemoryBytes: names.includes(i) ? 40 : 35 })),
        ),
      );
    expect(new Set(withRoomOn(0, 1, 2, 3, 4)).size).toBe(3);
    expect(withRoomOn()).toEqual([]);
  });

  it('adds no node to a shard without a leader', () => {
    const shard = { ...SHARD, planned: ['0', '1', '2'], actual: ['0', '1'], canAdd: false };
    expect(planVoters([shard], clusterOf(5), 0)).toEqual([['0', '1']]);
  });

  it('prefers a node that has the data already', () => {
    const shard = { ...SHARD, planned: ['dead', '0', '1'], actual: ['1', '0', '4'], keepsLeader: false };
    expect(planVoters([shard], clusterOf(5), 2)).toEqual([shard.actual]);
  });

  it('puts zones before load', () => {
    const cluster = clusterOf(6, i => ({ zone: 'aaaabc'[i]! }));
    const plan = settle(settle(empty(8), clusterOf(4)), cluster);
    for (const voters of plan) expect(voters.toSorted().slice(1)).toEqual(['4', '5']);
    expectEven(plan.flat(), cluster.nodes.slice(0, 4));
  });

  it('has a voter in each region, the leaders in leader-region, and no substitutes from another region', () => {
    const cluster = { ...clusterOf(6, i => ({ region: `r${i % 3}` })), leaderRegion: 'r1' };
    const plan = settle(empty(4), cluster);
    for (const voters of plan) expect(voters.map(name => Number(name) % 3).sort()).toEqual([0, 1, 2]);
    expect(leadersOf(plan).toSorted()).toEqual(['1', '1', '4', '4']);
    const nodes = cluster.nodes.filter(({ region }) => region !== 'r1');
    expect(added(plan, settle(plan, { ...cluster, nodes }))).toEqual([]);
  });
});
