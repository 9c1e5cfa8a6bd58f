/** The regions of a simulated cluster. */
export interface Regions {
  /** The region of each machine, by index. */
  readonly ofMachines: readonly string[];
  /** The round-trip time between machines in different regions. */
  readonly roundTripMs: number;
}

/** Divides the machines as evenly as possible into regions r1, r2 and so on. Neighbours share a region. */
export function evenRegions(machines: number, regions: number, roundTripMs: number): Regions {
  const ofMachines = Array.from({ length: machines }, (_, index) => `r${1 + Math.floor((index * regions) / machines)}`);
  return { ofMachines, roundTripMs };
}

/** The time that the distance between two machines adds to each message. */
export function distanceMs(regions: Regions | undefined, from: number, to: number): number {
  return regions === undefined || regions.ofMachines[from] === regions.ofMachines[to] ? 0 : regions.roundTripMs / 2;
}
