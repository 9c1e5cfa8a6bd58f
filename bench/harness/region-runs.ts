import { randomChance } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { allFaults, type FaultKind } from '../../src/sim/faults/fault-kinds.ts';
import { DEFAULT_STRONG_FAULTS, formatStrongReport, simulate, simulateStrong } from '../../src/sim/index.ts';
import { measureRegions, missedTarget, type RegionLatencyOptions } from '../../src/sim/measurements/region-latency.ts';
import { onDiskOf, type SimulationOptions, type WorkloadName } from '../../src/sim/options.ts';
import { formatReport, type SimulationReport } from '../../src/sim/report.ts';
import { nodesIn } from '../../src/sim/world/regions.ts';

/** The sizes of the regions, and the number of spare machines. Without one, ring changes begin by shrinking. */
const LAYOUTS: readonly (readonly [sizes: readonly number[], spare: number])[] = [
  [[3, 3], 1],
  [[2, 2, 2], 0],
  [[4, 1], 0],
  [[3, 0], 2],
  [[4, 2], 1],
  [[3, 1, 1], 0],
  [[2, 2, 0], 1],
];

/** In memory, with local levels alone or beside the global quorum; on disk, with ring changes or with power cuts. */
const KEYSPACES = [
  [0, 5],
  [1, 5],
  [6, 7, 8],
  [0, 1],
  [6, 8],
];

/** Each group is left out of half of the runs. A storm lasts until every kind has occurred, so fewer make it shorter. */
export const OPTIONAL_FAULTS: readonly (readonly FaultKind[])[] = [
  ['churn'],
  ['suspend'],
  ['one-way', 'slow'],
  ['skew', 'drift', 'jumps', 'broken-clock'],
  ['restart', 'torn-batch'],
  ['lost-tail', 'damage'],
  ['full-disk', 'slow-flush'],
];

const WORKLOADS: readonly WorkloadName[] = ['mixed', 'counters', 'deletes', 'fields'];
const ROUND_TRIPS_MS = [80, 200];

/**
 * The options with which a seed tests several regions. The lists above have lengths without a common divisor, so
 * successive seeds go through all their combinations. A run has either a long outage, the loss of a region, or neither.
 */
export function regionSeedOptions(seed: number, durationMs: number): Partial<SimulationOptions> & Layout {
  const pick = <T>(choices: readonly T[], period = 1): T => choices[Math.floor((seed - 1) / period) % choices.length]!;
  const [regions, spare] = pick(LAYOUTS);
  const keyspaces = pick(KEYSPACES);
  const workload = pick(WORKLOADS);
  const nodes = nodesIn({ regions })!;
  const all = allFaults(onDiskOf(keyspaces), true);
  const phase = pick(['region-outage', 'region-loss', undefined] as const);
  const faults = { ...all, 'region-outage': 0, 'region-loss': 0, ...(phase && { [phase]: all[phase] }) };
  const random = new SeededRandom(seed);
  for (const kind of OPTIONAL_FAULTS.filter(() => randomChance(random, 0.5)).flat()) faults[kind] = 0;
  const staysEmpty = faults.churn === 0 && regions.includes(0);
  return {
    seed,
    durationMs,
    nodes: staysEmpty ? nodes + spare : nodes,
    machines: nodes + spare,
    regions: staysEmpty ? regions.map(size => size || spare) : regions,
    regionRoundTripMs: pick(ROUND_TRIPS_MS, WORKLOADS.length),
    keyspaces,
    workload,
    clients: (workload === 'fields' ? 2 : 4) * keyspaces.length,
    keys: 12,
    faults,
  };
}

/** Of this many seeds, one also measures its layout without faults, and one also runs a strong keyspace in it. */
const EXTRA_PERIOD = 9;

type Layout = Pick<RegionLatencyOptions, 'seed' | 'regions' | 'regionRoundTripMs'>;

/** Runs all simulations of a seed. @returns the report of the main one, and the description of any violation. */
export function findRegionViolation(
  seed: number,
  durationMs: number,
): { readonly report: SimulationReport; readonly failure: string | undefined } {
  const options = regionSeedOptions(seed, durationMs);
  const report = simulate(options);
  if (report.violation !== undefined) return { report, failure: formatReport(report) };
  const { regions, regionRoundTripMs } = options;
  const layout = { seed, regions: regions.map(size => size || 1), regionRoundTripMs };
  const extra = [checkTargets, checkStrong][seed % EXTRA_PERIOD];
  return { report, failure: extra?.(layout) };
}

function checkTargets(layout: Layout): string | undefined {
  const db = layout.seed % 2 === 0 ? 0 : 5;
  const missed = missedTarget(measureRegions({ ...layout, db, repeats: 1 }));
  return missed && `seed ${layout.seed}, keyspace ${db} without faults: ${missed}`;
}

/** A strong keyspace must stay linearizable through region cuts, and its voters and leader must return. */
function checkStrong(layout: Layout): string | undefined {
  const faults = { ...DEFAULT_STRONG_FAULTS, 'region-cut': 12 };
  const db = layout.seed % 2 === 0 ? 3 : 9;
  const report = simulateStrong({ ...layout, db, faults, durationMs: 12_000, clients: 3, leaderRegion: 'r2' });
  return report.verdict === 'linearizable' ? undefined : formatStrongReport(report);
}
