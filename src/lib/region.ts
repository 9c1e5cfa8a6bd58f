/** The region of a node that names none, and of all nodes of releases without regions. */
export const DEFAULT_REGION = 'default';

/** A node or member. The default region is left out, so that releases without regions decode the same values. */
export interface InRegion {
  readonly region?: string | undefined;
}

export function regionOf({ region }: InRegion): string {
  return region ?? DEFAULT_REGION;
}

/** The field to spread into a node or member of this region. */
export function inRegion(region: string | undefined): InRegion {
  return region === undefined || region === DEFAULT_REGION ? {} : { region };
}

/** The distinct regions, sorted. */
export function regionsOf(members: readonly InRegion[]): readonly string[] {
  return [...new Set(members.map(regionOf))].sort();
}
