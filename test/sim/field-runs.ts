import { allFaults, onDiskOf, type SimulationOptions } from '../../src/sim/index.ts';

/** A short run of hashes, sets and sorted sets with all faults. Few keys, so that clients meet at them. */
export function fieldsIn(...keyspaces: readonly number[]): Partial<SimulationOptions> {
  const faults = allFaults(onDiskOf(keyspaces));
  return { workload: 'fields', keyspaces, faults, durationMs: 9_000, machines: 6, clients: 9, keys: 12 };
}
