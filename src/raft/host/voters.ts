import type { NodeName } from '../../lib/ports/outbox.ts';
import { type InRegion, regionOf } from '../../lib/region.ts';
import type { Configuration, ConfigurationChange, MemberId } from '../configuration.ts';
import { regionQuotas } from './region-quotas.ts';

/** A node that may vote, with the member id that it has or would have. */
export interface VoterCandidate extends InRegion {
  readonly name: NodeName;
  readonly zone: string;
  readonly id: MemberId;
}

/** The nodes from which the leader chooses the voters. */
export interface VoterPool {
  /** The target number of voters. */
  readonly wanted: number;
  /** The candidates: live nodes that own slots and are not leaving. */
  readonly living: readonly VoterCandidate[];
  /** Whether the member can never return. */
  isGone(id: MemberId): boolean;
  /** Undefined if all members that stay are in one region. */
  readonly regions?: VoterRegions | undefined;
}

export interface VoterRegions {
  /** The target number of voters by region (`regionQuotas`). */
  readonly quotas: ReadonlyMap<string, number>;
  /** False while a live member has not reported its `leader-region`, which may change the quotas. */
  readonly areFinal: boolean;
  regionOf(id: MemberId): string;
}

/** The number of voters for a cluster of this size. It is odd, because one more would tolerate no more failures. */
export function votersWanted(members: number): number {
  return members >= 5 ? 5 : members >= 3 ? 3 : 1;
}

/** Chooses up to `count` voters from as many regions and then zones as possible, deterministically. */
export function chooseVoters(candidates: readonly VoterCandidate[], count: number): readonly MemberId[] {
  const { wanted, byRegion } = regionQuotas(candidates, count);
  const chosen: VoterCandidate[] = [];
  const hasVacancy = (candidate: VoterCandidate): boolean =>
    inRegionOf(candidate, chosen).length < (byRegion === undefined ? wanted : (byRegion.get(regionOf(candidate)) ?? 0));
  for (;;) {
    const next = bestCandidate(candidates.filter(hasVacancy), chosen);
    if (next === undefined) return chosen.map(({ id }) => id);
    chosen.push(next);
  }
}

/**
 * The next configuration change towards the wanted number of live voters in each region, in different zones; undefined
 * if none is needed. A member that can never return is removed at once. A voter that is dead or leaving is removed only
 * after its replacement has been promoted, because its vote may still be needed for a majority.
 *
 * A replacement may come from a zone that already has a voter. Once a zone with fewer voters has a candidate again,
 * that candidate becomes an extra voter, and then the most crowded zone loses one.
 *
 * A voter that may return is replaced only within its region. Otherwise a partition would move the majority into one
 * region, whose loss would then stop the group for good.
 */
export function nextStep(configuration: Configuration, pool: VoterPool): ConfigurationChange | undefined {
  const { voters, learners } = configuration;
  const { living, isGone } = pool;
  const remove = (member: MemberId) => ({ type: 'remove', member }) as const;
  const deadLearner = learners.find(id => !living.some(candidate => candidate.id === id));
  if (deadLearner !== undefined) return remove(deadLearner);
  const lostVoter = voters.find(isGone);
  if (lostVoter !== undefined && voters.length > 1) return remove(lostVoter);
  const [learner] = learners;
  const voting = living.filter(({ id }) => voters.includes(id));
  const useful = usefulCandidates(voters, voting, pool);
  if (useful.some(({ id }) => id === learner)) return { type: 'promote', member: learner! };
  if (learner !== undefined) return remove(learner);
  const next = bestCandidate(useful, voting);
  if (next !== undefined) return { type: 'add-learner', member: next.id };
  const surplus = surplusVoter(voters, voting, pool);
  return surplus === undefined ? undefined : remove(surplus);
}

/** The candidates whose vote would fill a vacancy or improve the spread. @param voting the live voters. */
function usefulCandidates(
  voters: readonly MemberId[],
  voting: readonly VoterCandidate[],
  pool: VoterPool,
): readonly VoterCandidate[] {
  const { wanted, living } = pool;
  const free = living.filter(({ id }) => !voters.includes(id));
  const useful = free.filter(candidate => {
    const neighbours = inRegionOf(candidate, voting);
    if (neighbours.length < quotaOf(candidate.id, pool)) return true;
    return voters.length === wanted && improvesSpread(candidate, neighbours);
  });
  // A region's voters are gone for good, and it has no candidate: any other is better than none.
  const isTooSmall = voters.filter(id => quotaOf(id, pool) > 0).length < wanted;
  return useful.length === 0 && isTooSmall ? free : useful;
}

/** A voter that its region does not need; a dead one if possible. */
function surplusVoter(
  voters: readonly MemberId[],
  voting: readonly VoterCandidate[],
  pool: VoterPool,
): MemberId | undefined {
  const { wanted, regions } = pool;
  if (voters.length <= wanted) return undefined;
  const isLive = (id: MemberId): boolean => voting.some(voter => voter.id === id);
  const surplus = voters.filter(id => {
    const neighbours = voters.filter(other => regions?.regionOf(other) === regions?.regionOf(id));
    return neighbours.length > quotaOf(id, pool) && neighbours.filter(isLive).length >= quotaOf(id, pool);
  });
  const dead = surplus.find(id => !isLive(id));
  if (dead !== undefined || regions?.areFinal === false) return dead;
  return leastNeeded(voting.filter(({ id }) => surplus.includes(id)))?.id;
}

/** The number of voters that this member's region should have. */
function quotaOf(id: MemberId, { wanted, regions }: VoterPool): number {
  return regions === undefined ? wanted : (regions.quotas.get(regions.regionOf(id)) ?? 0);
}

function inRegionOf(candidate: VoterCandidate, others: readonly VoterCandidate[]): readonly VoterCandidate[] {
  return others.filter(other => regionOf(other) === regionOf(candidate));
}

function countInZoneOf(candidate: VoterCandidate, others: readonly VoterCandidate[]): number {
  return inRegionOf(candidate, others).filter(({ zone }) => zone === candidate.zone).length;
}

/**
 * Whether moving a vote to the candidate's zone spreads its region's voters more evenly. A difference of one would
 * merely be reversed.
 */
function improvesSpread(candidate: VoterCandidate, neighbours: readonly VoterCandidate[]): boolean {
  return neighbours.some(voter => countInZoneOf(voter, neighbours) >= countInZoneOf(candidate, neighbours) + 2);
}

function byName(a: VoterCandidate, b: VoterCandidate): number {
  return a.name < b.name ? -1 : 1;
}

/** The candidate in the region, and then the zone, with the fewest of the `others`; the first by name. */
function bestCandidate(
  candidates: readonly VoterCandidate[],
  others: readonly VoterCandidate[],
): VoterCandidate | undefined {
  const free = candidates.filter(({ id }) => others.every(other => other.id !== id));
  return free.sort(
    (a, b) =>
      inRegionOf(a, others).length - inRegionOf(b, others).length ||
      countInZoneOf(a, others) - countInZoneOf(b, others) ||
      byName(a, b),
  )[0];
}

/** The voter in the zone with the most voters; the last by name. */
function leastNeeded(voting: readonly VoterCandidate[]): VoterCandidate | undefined {
  const crowdOf = (voter: VoterCandidate) => countInZoneOf(voter, voting);
  return [...voting].sort((a, b) => crowdOf(b) - crowdOf(a) || byName(b, a))[0];
}
