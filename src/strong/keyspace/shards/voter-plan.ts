import type { NodeName } from '../../../lib/ports/outbox.ts';
import { sum } from '../../../lib/sum.ts';

/** A node that stays in the cluster, and is alive or expected back. */
export interface PlanNode {
  readonly name: NodeName;
  readonly region: string;
  readonly zone: string;
  /** A node that is `down` keeps its voters, but gets no others. One that has just `returned` only fills vacancies. */
  readonly state: 'stable' | 'returned' | 'down';
  /** Its memory limit for the keyspace; 0 means unlimited. */
  readonly maxMemoryBytes: number;
}

export interface PlanCluster {
  readonly nodes: readonly PlanNode[];
  /** The number of voters that each shard has in each region. */
  readonly quotas: ReadonlyMap<string, number>;
  readonly leaderRegion: string | undefined;
  /** Whether a node takes a shard for which it has no room, for example because it can evict. */
  readonly mayOverfill: boolean;
}

/** Both lists begin with the leader. */
export interface PlanShard {
  readonly planned: readonly NodeName[];
  readonly actual: readonly NodeName[];
  /** Whether balancing must leave the planned leader alone. */
  readonly keepsLeader: boolean;
  /** Whether resharding is moving its slots away. It then takes no part in balancing. */
  readonly isEmptying: boolean;
  /** The memory of one replica. */
  readonly bytes: number;
  /** Whether the shard can get other voters, for which it needs a leader. */
  readonly canAdd: boolean;
}

interface Placement {
  readonly shard: PlanShard;
  voters: readonly PlanNode[];
  leader: PlanNode | undefined;
}

/** A full node is a little above its limit. If it restarts without its data, its shards must fit again. */
const VACANCY_SHARE = 1.1;

/** A transfer of leadership copies no data, but pauses the shard's writes for a few round trips. */
const MAX_LEADER_CHAINS = 4;

/**
 * The next plan: each shard's voters, the leader first. Vacancies are filled at once, by nodes that have the memory. Any other change makes the zones of
 * a shard or the loads of the nodes strictly more even, so repeated calls come to rest.
 *
 * @param maxMoves how many voters may move for balance alone. Each move copies a shard.
 */
export function planVoters(
  shards: readonly PlanShard[],
  cluster: PlanCluster,
  maxMoves: number,
): readonly (readonly NodeName[])[] {
  const all = shards.map((shard): Placement => {
    const planned = shard.planned.flatMap(name => cluster.nodes.find(node => node.name === name) ?? []);
    const voters = planned.filter(node => isEligible(node, shard));
    return { shard, voters, leader: voters.find(({ name }) => name === shard.planned[0]) };
  });
  const balanced = all.filter(({ shard }) => !shard.isEmptying);
  for (const placement of all) meetQuotas(placement, all, cluster);
  for (let moves = 0; moves < maxMoves && moveVoter(all, cluster); moves++);
  for (const placement of all) ensureLeader(placement, balanced, cluster);
  for (let chains = 0; chains < MAX_LEADER_CHAINS && moveLeaders(balanced, cluster); chains++);
  return all.map(({ voters, leader }) => sortedBy(voters, node => [node !== leader]).map(({ name }) => name));
}

/** The position of the first shard that a plan leaves short of voters for lack of memory; -1 if there is none. */
export function findUnplaced(
  shards: readonly PlanShard[],
  { nodes, quotas }: PlanCluster,
  plan: readonly (readonly NodeName[])[],
): number {
  return shards.findIndex((shard, i) => {
    const voters = nodes.filter(({ name }) => plan[i]!.includes(name));
    return nodes.some(node => !voters.includes(node) && isEligible(node, shard) && surplusIn(node, voters, quotas) < 0);
  });
}

// Voters

function isEligible({ name, state }: PlanNode, shard: PlanShard): boolean {
  return shard.actual.includes(name) || (state !== 'down' && shard.canAdd);
}

/** How many voters the node's region has above its quota. */
function surplusIn({ region }: PlanNode, voters: readonly PlanNode[], quotas: PlanCluster['quotas']): number {
  return voters.filter(voter => voter.region === region).length - (quotas.get(region) ?? 0);
}

/** Tells whether a node has the memory for a shard, beside those that it holds or is to receive. */
function capacityOf(all: readonly Placement[]): (node: PlanNode, shard: PlanShard, share?: number) => boolean {
  const usedBytes = new Map<NodeName, number>();
  for (const { shard, voters } of all)
    for (const name of new Set([...shard.actual, ...voters.map(voter => voter.name)]))
      usedBytes.set(name, (usedBytes.get(name) ?? 0) + shard.bytes);
  return ({ name, maxMemoryBytes }, { actual, bytes }, share = 1) =>
    maxMemoryBytes === 0 ||
    bytes === 0 ||
    actual.includes(name) ||
    (usedBytes.get(name) ?? 0) + bytes <= share * maxMemoryBytes;
}

function meetQuotas(
  placement: Placement,
  all: readonly Placement[],
  { nodes, quotas, mayOverfill }: PlanCluster,
): void {
  const { shard } = placement;
  const surplusAt = (node: PlanNode): number => surplusIn(node, placement.voters, quotas);
  for (const voter of sortedBy(placement.voters.toReversed(), ({ state }) => [state !== 'down']))
    if (surplusAt(voter) > 0) placement.voters = placement.voters.filter(each => each !== voter);
  for (;;) {
    const { voters } = placement;
    const free = nodes.filter(node => surplusAt(node) < 0 && !voters.includes(node) && isEligible(node, shard));
    if (free.length === 0) return;
    const fits = capacityOf(all);
    const share = shard.actual.length < sum([...quotas.values()]) ? VACANCY_SHARE : 1;
    const loadOf = votesOf(all);
    const [best] = sortedBy(
      free.filter(node => mayOverfill || fits(node, shard, share)),
      node => [
        countInZoneOf(node, voters),
        !shard.actual.includes(node.name),
        !fits(node, shard),
        node.state !== 'stable',
        loadOf(node),
      ],
    );
    if (best === undefined) return;
    placement.voters = [...voters, best];
  }
}

/** Makes the best move within a region. Zones count before load. @returns false if no move is an improvement. */
function moveVoter(all: readonly Placement[], { nodes, mayOverfill }: PlanCluster): boolean {
  const [loadOf, fits] = [votesOf(all), capacityOf(all)];
  const moves = all.flatMap(placement => {
    const { shard, voters, leader } = placement;
    if (shard.isEmptying || voters.some(({ state }) => state === 'down')) return [];
    const free = nodes.filter(
      to => to.state === 'stable' && !voters.includes(to) && isEligible(to, shard) && (mayOverfill || fits(to, shard)),
    );
    return voters.flatMap(from => {
      if (from === leader && shard.keepsLeader) return [];
      const others = voters.filter(voter => voter !== from);
      return free
        .filter(({ region }) => region === from.region)
        .flatMap(to => {
          const zoneGain = countInZoneOf(from, others) - countInZoneOf(to, others);
          const loadGain = loadOf(from) - loadOf(to) - 1;
          const rank = [-zoneGain, -loadGain, from === leader];
          return (zoneGain || loadGain) > 0 ? { placement, voters: [...others, to], rank } : [];
        });
    });
  });
  const [best] = sortedBy(moves, ({ rank }) => rank);
  if (best !== undefined) best.placement.voters = best.voters;
  return best !== undefined;
}

function votesOf(all: readonly Placement[]): (node: PlanNode) => number {
  return counterOf(all.flatMap(({ shard, voters }) => (shard.isEmptying ? [] : voters)));
}

function countInZoneOf({ region, zone }: PlanNode, voters: readonly PlanNode[]): number {
  return voters.filter(voter => voter.region === region && voter.zone === zone).length;
}

// Leaders

function possibleLeaders({ voters, leader }: Placement, { leaderRegion }: PlanCluster): readonly PlanNode[] {
  const live = voters.filter(({ state }) => state !== 'down');
  const there = live.filter(node => node.region === leaderRegion && (node.state === 'stable' || node === leader));
  return there.length > 0 ? there : live;
}

function ensureLeader(placement: Placement, all: readonly Placement[], cluster: PlanCluster): void {
  const possible = possibleLeaders(placement, cluster);
  if (possible.some(node => node === placement.leader)) return;
  const loadOf = counterOf(all.map(({ leader }) => leader));
  [placement.leader] = sortedBy(possible, node => [
    node.name !== placement.shard.actual[0],
    node.state !== 'stable',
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
          if (to.state === 'stable' && !chains.has(to)) chains.set(to, [...chain, [placement, to]]);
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
