import { DEFAULT_REGION } from '../../lib/region.ts';

/** How the nodes of a simulated cluster are divided into regions, which are named r1, r2 and so on. */
export interface RegionOptions {
  /**
   * The number of regions, or the number of nodes in each; 1 by default. Of six nodes in two regions, n1 to n3 are in
   * r1. A region of 0 nodes has only spare machines, on which nodes join with `churn`.
   */
  readonly regions?: number | readonly number[] | undefined;
  /** The round-trip time between regions, in virtual milliseconds; 80 by default. */
  readonly regionRoundTripMs?: number | undefined;
}

/** The regions of a simulated cluster. */
export interface Regions {
  /** The region of each machine, by index. */
  readonly ofMachines: readonly string[];
  /** The round-trip time between machines in different regions. */
  readonly roundTripMs: number;
}

export const DEFAULT_ROUND_TRIP_MS = 80;
/** A key has at most 15 owners, three in each region. */
export const MAX_REGIONS = 5;
/** The handshake of the bus takes two round trips, and times out after a second. */
export const MAX_ROUND_TRIP_MS = 400;

export function hasRegions({ regions = 1 }: RegionOptions): boolean {
  return (typeof regions === 'number' ? regions : regions.length) > 1;
}

/** The number of nodes that the options imply; undefined unless they list the size of each region. */
export function nodesIn({ regions }: RegionOptions): number | undefined {
  return Array.isArray(regions) ? regions.reduce((sum, size) => sum + size, 0) : undefined;
}

/** @throws a RangeError for invalid options. */
export function checkRegions(nodes: number, options: RegionOptions): void {
  const { regions = 1, regionRoundTripMs = DEFAULT_ROUND_TRIP_MS } = options;
  const count = Array.isArray(regions) ? regions.length : (regions as number);
  const most = Array.isArray(regions) ? MAX_REGIONS : Math.min(MAX_REGIONS, nodes);
  if (!Number.isInteger(count) || count < 1 || count > most)
    throw new RangeError(`Cannot simulate ${nodes} nodes in ${count} regions: expected 1 to ${most} regions`);
  const isWhole = (size: number): boolean => Number.isInteger(size) && size >= 0;
  if (Array.isArray(regions) && !(regions.every(isWhole) && nodesIn(options) === nodes))
    throw new RangeError(`Cannot simulate regions of ${regions} nodes: expected whole numbers that add up to ${nodes}`);
  if (!(Number.isFinite(regionRoundTripMs) && regionRoundTripMs >= 0 && regionRoundTripMs <= MAX_ROUND_TRIP_MS))
    throw new RangeError(`Cannot simulate a round trip of ${regionRoundTripMs} ms: expected 0 to ${MAX_ROUND_TRIP_MS}`);
}

/**
 * Assigns the machines to regions. Each spare machine goes to the region with the fewest machines.
 *
 * @returns undefined for a single region.
 */
export function layOutRegions(nodes: number, machines: number, options: RegionOptions): Regions | undefined {
  if (!hasRegions(options)) return undefined;
  const { regions = 1, regionRoundTripMs = DEFAULT_ROUND_TRIP_MS } = options;
  const evenSize = (i: number, count: number) => Math.ceil(((i + 1) * nodes) / count) - Math.ceil((i * nodes) / count);
  const sizes =
    typeof regions === 'number' ? Array.from({ length: regions }, (_, i) => evenSize(i, regions)) : [...regions];
  const indexes = sizes.flatMap((size, region) => new Array<number>(size).fill(region));
  while (indexes.length < machines) {
    const smallest = sizes.indexOf(Math.min(...sizes));
    sizes[smallest]!++;
    indexes.push(smallest);
  }
  return { ofMachines: indexes.map(region => `r${region + 1}`), roundTripMs: regionRoundTripMs };
}

export function regionAt(regions: Regions | undefined, machine: number): string {
  return regions?.ofMachines[machine] ?? DEFAULT_REGION;
}

/** The time that the distance between two machines adds to each message. */
export function distanceMs(regions: Regions | undefined, from: number, to: number): number {
  return regions === undefined || regions.ofMachines[from] === regions.ofMachines[to] ? 0 : regions.roundTripMs / 2;
}
