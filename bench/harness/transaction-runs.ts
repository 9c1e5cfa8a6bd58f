import { randomChance } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { allFaults, onDiskOf, type SimulationOptions } from '../../src/sim/index.ts';
import { hasRegions } from '../../src/sim/world/regions.ts';
import { OPTIONAL_FAULTS } from './region-runs.ts';

/** In memory, and on disk with ring changes or with power cuts; then the same in regions. */
const SCENARIOS: readonly (Partial<SimulationOptions> & Pick<SimulationOptions, 'keyspaces'>)[] = [
  { nodes: 4, machines: 5, keyspaces: [1, 12] },
  { nodes: 4, machines: 5, keyspaces: [7, 13, 10] },
  { nodes: 3, machines: 4, keyspaces: [0, 12, 2] },
  { nodes: 5, keyspaces: [6, 13] },
  { nodes: 6, machines: 7, regions: [3, 3], keyspaces: [1, 12, 2] },
  { nodes: 5, machines: 6, regions: [4, 1], keyspaces: [6, 13] },
  { nodes: 5, machines: 6, keyspaces: [1, 4, 5] },
];

const LONG_PHASES = ['region-outage', 'region-loss'] as const;

/** The options with which a seed tests transactions and `coordinator: first`. */
export function transactionSeedOptions(seed: number, durationMs: number): Partial<SimulationOptions> {
  const scenario = SCENARIOS[(seed - 1) % SCENARIOS.length]!;
  const { keyspaces } = scenario;
  const faults = { ...allFaults(onDiskOf(keyspaces), hasRegions(scenario)) };
  const random = new SeededRandom(seed);
  for (const kind of [...OPTIONAL_FAULTS, LONG_PHASES].filter(() => randomChance(random, 0.5)).flat()) faults[kind] = 0;
  return { ...scenario, seed, durationMs, workload: 'transactions', clients: 4 * keyspaces.length, faults };
}
