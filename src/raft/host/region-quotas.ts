import { type InRegion, regionOf } from '../../lib/region.ts';

/** A node that stays in the cluster, alive or not. */
export interface RegionMember extends InRegion {
  /** The epoch at which it joined; the same for all if absent. */
  readonly joinedAt?: number;
}

/** The number of voters of a Raft group, in total and in each region. */
export interface RegionQuotas {
  readonly wanted: number;
  /** Undefined if all members are in one region. */
  readonly byRegion: ReadonlyMap<string, number> | undefined;
}

/**
 * Divides the voters evenly among the regions. The remainder goes to the preferred region first, then to the regions
 * with the oldest members, then by name. Failures do not change the result, so a region keeps its voters while it is
 * away.
 *
 * With three or more regions, none gets a majority: if the others have too few members, the group has fewer voters.
 */
export function regionQuotas(members: readonly RegionMember[], wanted: number, preferred?: string): RegionQuotas {
  const regions = [...Map.groupBy(members, regionOf)].map(([name, all]) => ({
    name,
    size: all.length,
    since: name === preferred ? -1 : Math.min(...all.map(({ joinedAt = 0 }) => joinedAt)),
  }));
  if (regions.length <= 1) return { wanted, byRegion: undefined };
  regions.sort((a, b) => a.since - b.since || (a.name < b.name ? -1 : 1));
  const byRegion = new Map<string, number>();
  for (let round = 1, left = wanted; round <= wanted; round++)
    for (const { name, size } of regions) if (size >= round && left-- > 0) byRegion.set(name, round);
  const hasMajority = 2 * Math.max(...byRegion.values()) >= Math.min(wanted, members.length);
  return regions.length >= 3 && wanted > 3 && hasMajority
    ? regionQuotas(members, wanted - 2, preferred)
    : { wanted, byRegion };
}
