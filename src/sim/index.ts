import { cacheLimitsOf } from './cache-limits.ts';
import { FieldWorkload } from './crdt-collections/field-workload.ts';
import { allFaults, NO_FAULTS } from './faults/fault-kinds.ts';
import { checkOptions, DEFAULT_SIMULATION, type SimulationOptions } from './options.ts';
import type { SimulationReport } from './report.ts';
import { Simulation } from './simulation.ts';
import { smallNodesOf } from './small-nodes.ts';
import { TransactionWorkload } from './transactions/transaction-workload.ts';
import { LimiterWorkload } from './workloads/limiter-workload.ts';
import { StringWorkload } from './workloads/string-workload.ts';
import { TotalsWorkload } from './workloads/totals-workload.ts';
import type { ReportedWorkload } from './workloads/workload.ts';
import { hasRegions, nodesIn } from './world/regions.ts';
import { VirtualWorld } from './world/virtual-world.ts';

export type { ChurnCounts } from './faults/churn.ts';
export {
  allFaults,
  DEFAULT_RATES,
  DISK_KINDS,
  FAULT_KINDS,
  type FaultKind,
  type FaultRates,
  formatFaults,
  NO_FAULTS,
  parseFaults,
  REGION_KINDS,
} from './faults/fault-kinds.ts';
export { shrinkFaults } from './faults/shrink.ts';
export {
  type DetectionFigures,
  type DetectionOptions,
  type HealthFigures,
  type HealthOptions,
  measureDetection,
  measureIdleBytes,
  quantile,
  watchHealth,
} from './measurements/failure-detection.ts';
export { measureSpread, type SpreadFigures, type SpreadOptions } from './measurements/gossip-propagation.ts';
export { measureRegions, type RegionLatencyFigures, type RegionLatencyOptions } from './measurements/region-latency.ts';
export {
  DEFAULT_SIMULATION,
  LIMITS,
  onDiskOf,
  SIMULATED_KEYSPACES,
  type SimulationOptions,
  WORKLOADS,
  type WorkloadName,
} from './options.ts';
export { formatReport, replayCommand, type SimulationReport } from './report.ts';
export { SimulatedClient, type SimulatedReply } from './simulated-client.ts';
export { SimulatedCluster, type SimulatedClusterOptions } from './simulated-cluster.ts';
export { type KillsSimulationOptions, type KillsSimulationReport, simulateKills } from './strong/kills-workload.ts';
export { type LimitsSimulationOptions, type LimitsSimulationReport, simulateLimits } from './strong/limits-workload.ts';
export {
  type ReshardingSimulationOptions,
  type ReshardingSimulationReport,
  simulateResharding,
} from './strong/shards/simulate-resharding.ts';
export { type QueueSimulationOptions, type QueueSimulationReport, simulateQueues } from './strong/simulate-queues.ts';
export {
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  formatStrongReport,
  LOCAL_READS,
  type StrongSimulationOptions,
  type StrongSimulationReport,
  simulateStrong,
} from './strong/simulate-strong.ts';
export { type StrongCacheReport, simulateStrongCache } from './strong/simulate-strong-cache.ts';
export type { Violation, ViolationKind } from './violation.ts';
export type { RegionOptions } from './world/regions.ts';

/**
 * Runs a deterministic simulation of real nodes with clients and fault injection, at about ten thousand operations per
 * second of wall time. The same options give the same run, event for event.
 *
 * @throws a RangeError for options that are out of range.
 */
export function simulate(options: Partial<SimulationOptions> = {}): SimulationReport {
  const { nodes = nodesIn(options) ?? DEFAULT_SIMULATION.nodes, faults = allFaults('nothing', hasRegions(options)) } =
    options;
  const all = { ...DEFAULT_SIMULATION, ...options, nodes, faults: { ...NO_FAULTS, ...faults } };
  checkOptions(all);
  const hasFields = all.workload === 'fields' || all.workload === 'transactions';
  const world = new VirtualWorld({
    ...all,
    processLimitsOf: smallNodesOf(all.seed),
    cache: all.workload === 'cache' ? cacheLimitsOf(all.seed, all.keys) : undefined,
    // Every other seed has so little memory for deltas that mirror keyspaces catch up in pages.
    mirrorStagingBytes: all.seed % 2 === 0 ? (hasFields ? 262_144 : 8_192) : undefined,
    // Two seeds in four merge in such small slices that faults and clients often meet a merge in progress.
    mirrorSliceUnits: all.seed % 4 < 2 ? (hasFields ? 500 : 1) : undefined,
    // Every third seed deletes even small collections with one record.
    orderedFields: all.seed % 3 === 0 ? 3 : undefined,
  });
  const workload = workloadOf(world, all);
  const simulation = new Simulation(world, all, workload);
  simulation.run();
  return simulation.report(all, workload.findings());
}

function workloadOf(world: VirtualWorld, options: SimulationOptions): ReportedWorkload {
  if (options.workload === 'totals') return new TotalsWorkload(world);
  if (options.workload === 'limiters') return new LimiterWorkload(world);
  if (options.workload === 'transactions') return new TransactionWorkload(world);
  return options.workload === 'fields' ? new FieldWorkload(world, options) : new StringWorkload(world, options);
}
