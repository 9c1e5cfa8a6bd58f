import { Simulation } from '../simulation.ts';
import type { Violation } from '../violation.ts';
import { type KillCounts, KillsWorkload } from './kills-workload.ts';
import { DEFAULT_STRONG_SIMULATION, type StrongSimulationOptions, strongWorld } from './simulate-strong.ts';

export type KillsSimulationOptions = Pick<StrongSimulationOptions, 'seed' | 'nodes' | 'durationMs' | 'db' | 'faults'>;

export interface KillsSimulationReport {
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined;
  readonly counts: Readonly<KillCounts>;
  /** The faults and the nodes' logs, one line each. */
  readonly events: readonly string[];
}

/**
 * Runs and kills long scripts in a strong keyspace, and checks the invariants of `KillsWorkload`. Even seeds also kill
 * scripts that have written.
 *
 * @throws a RangeError for a power cut without disks.
 */
export function simulateKills(options: Partial<KillsSimulationOptions> = {}): KillsSimulationReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, clients: 4, ...options };
  const { world, faults, events } = strongWorld(all);
  const workload = new KillsWorkload(world, { db: all.db, killsWriters: all.seed % 2 === 0 });
  new Simulation(world, { ...all, faults }, workload).run();
  return {
    violation: world.violation,
    counts: workload.counts,
    events: events.filter(line => !line.includes('a script logged')),
  };
}
