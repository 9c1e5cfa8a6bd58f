import type { NodeName } from '../../../ports/outbox.ts';

/** A live node that stays in the cluster. */
export interface PlanNode {
  readonly name: NodeName;
  readonly region: string;
  readonly zone: string;
  /** False shortly after it has returned. It then only fills vacancies. */
  readonly isStable: boolean;
}

export interface PlanCluster {
  readonly nodes: readonly PlanNode[];
  /** The number of voters that each shard has in each region. */
  readonly quotas: ReadonlyMap<string, number>;
  readonly leaderRegion: string | undefined;
}

/** Both lists begin with the leader. */
export interface PlanShard {
  readonly planned: readonly NodeName[];
  readonly actual: readonly NodeName[];
  /** Whether balancing must leave the planned leader alone. */
  readonly keepsLeader: boolean;
}

interface Placement {
  readonly shard: PlanShard;
  voters: readonly PlanNode[];
  leader: PlanNode | undefined;
}

/** A transfer of leadership copies no data, but pauses the shard's writes for a few round trips. */
const MAX_LEADER_CHAINS = 4;

/**
 * The next plan: each shard's voters, the leader first. Vacancies are filled at once. Any other change makes the zones of
 * a shard or the loads of the nodes strictly more even, so repeated calls come to rest.
 *
 * @param maxMoves how many voters may move for balance alone. Each move copies a shard.
 */
export function planVoters(
  shards: readonly PlanShard[],
  cluster: PlanCluster,
  maxMoves: number,
): readonly (readonly NodeName[])[] {
  const placements = shards.map((shard): Placement => {
    const voters = shard.planned.flatMap(name => cluster.nodes.find(node => node.name === name) ?? []);
    return { shard, voters, leader: voters.find(({ name }) => name === shard.planned[0]) };
  });
  for (const placement of placements) meetQuotas(placement, placements, cluster);
  for (let moves = 0; moves < maxMoves && moveVoter(placements, cluster); moves++);
  for (const placement of placements) ensureLeader(placement, placements, cluster);
  for (let chains = 0; chains < MAX_LEADER_CHAINS && moveLeaders(placements, cluster); chains++);
  return placements.map(({ voters, leader }) => sortedBy(voters, node => [node !== leader]).map(({ name }) => name));
}

// Voters

function meetQuotas(placement: Placement, all: readonly Placement[], { nodes, quotas }: PlanCluster): void {
  const surplusAt = ({ region }: PlanNode): number =>
    placement.voters.filter(voter => voter.region === region).length - (quotas.get(region) ?? 0);
  for (const voter of placement.voters.toReversed())
    if (surplusAt(voter) > 0) placement.voters = placement.voters.filter(each => each !== voter);
  for (;;) {
    const { voters, shard } = placement;
    const free = nodes.filter(node => surplusAt(node) < 0 && !voters.includes(node));
    if (free.length === 0) return;
    const loadOf = counterOf(all.flatMap(each => each.voters));
    const [best] = sortedBy(free, node => [
      countInZoneOf(node, voters),
      !shard.actual.includes(node.name),
      !node.isStable,
      loadOf(node),
    ]);
    placement.voters = [...voters, best!];
  }
}

/** Makes the best move within a region. Zones count before load. @returns false if no move is an improvement. */
function moveVoter(all: readonly Placement[], { nodes }: PlanCluster): boolean {
  const loadOf = counterOf(all.flatMap(({ voters }) => voters));
  const moves = all.flatMap(placement =>
    placement.voters.flatMap(from => {
      const isLeader = from === placement.leader;
      if (isLeader && placement.shard.keepsLeader) return [];
      const others = placement.voters.filter(voter => voter !== from);
      const targets = nodes.filter(to => to.isStable && to.region === from.region && !placement.voters.includes(to));
      return targets.flatMap(to => {
        const zoneGain = countInZoneOf(from, others) - countInZoneOf(to, others);
        const loadGain = loadOf(from) - loadOf(to) - 1;
        const rank = [-zoneGain, -loadGain, isLeader];
        return (zoneGain || loadGain) > 0 ? { placement, voters: [...others, to], rank } : [];
      });
    }),
  );
  const [best] = sortedBy(moves, ({ rank }) => rank);
  if (best !== undefined) best.placement.voters = best.voters;
  return best !== undefined;
}

function countInZoneOf({ region, zone }: PlanNode, voters: readonly PlanNode[]): number {
  return voters.filter(voter => voter.region === region && voter.zone === zone).length;
}

// Leaders

function possibleLeaders({ voters, leader }: Placement, { leaderRegion }: PlanCluster): readonly PlanNode[] {
  const there = voters.filter(node => node.region === leaderRegion && (node.isStable || node === leader));
  return there.length > 0 ? there : voters;
}

function ensureLeader(placement: Placement, all: readonly Placement[], cluster: PlanCluster): void {
  const possible = possibleLeaders(placement, cluster);
  if (possible.some(node => node === placement.leader)) return;
  const loadOf = counterOf(all.map(({ leader }) => leader));
  [placement.leader] = sortedBy(possible, node => [
    node.name !== placement.shard.actual[0],
    !node.isStable,
    loadOf(node),
  ]);
}

/**
 * Relieves a node that leads at least two shards more than another. The two may share no shard, so this searches breadth
 * first for a chain: A hands a shard to B, and B another one to C.
 *
 * @returns false if there is no such chain.
 */
function moveLeaders(all: readonly Placement[], cluster: PlanCluster): boolean {
  const loadOf = counterOf(all.map(({ leader }) => leader));
  const ledBy = Map.groupBy(
    all.filter(({ shard }) => !shard.keepsLeader),
    ({ leader }) => leader,
  );
  for (const start of sortedBy(cluster.nodes, node => [-loadOf(node)])) {
    const chains = new Map<PlanNode, readonly (readonly [Placement, PlanNode])[]>([[start, []]]);
    for (const [node, chain] of chains)
      for (const placement of ledBy.get(node) ?? [])
        for (const to of possibleLeaders(placement, cluster))
          if (to.isStable && !chains.has(to)) chains.set(to, [...chain, [placement, to]]);
    const [end] = sortedBy([...chains.keys()], node => [loadOf(node)]);
    if (loadOf(start) - loadOf(end!) < 2) continue;
    for (const [placement, to] of chains.get(end!)!) placement.leader = to;
    return true;
  }
  return false;
}

function counterOf<T>(items: readonly T[]): (item: T) => number {
  const groups = Map.groupBy(items, item => item);
  return item => groups.get(item)?.length ?? 0;
}

/** A stable, ascending sort by several keys. False comes before true. */
function sortedBy<T>(items: readonly T[], keysOf: (item: T) => readonly (number | boolean)[]): readonly T[] {
  return items
    .map(item => ({ item, keys: keysOf(item).map(Number) }))
    .sort((a, b) => a.keys.reduce((order, key, i) => order || key - b.keys[i]!, 0))
    .map(({ item }) => item);
}
