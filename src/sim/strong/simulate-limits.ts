import { EVICTION_POLICIES, type EvictionPolicy } from '../../protocol/redis/eviction-policy.ts';
import { Simulation } from '../simulation.ts';
import type { Violation } from '../violation.ts';
import {
  type LimitsCounts,
  LimitsWorkload,
  MAX_IN_FLIGHT_BYTES,
  MAX_MEMORY_BYTES,
  processLimitsOf,
} from './limits-workload.ts';
import { DEFAULT_STRONG_SIMULATION, type StrongSimulationOptions, strongWorld } from './simulate-strong.ts';

export interface LimitsSimulationOptions
  extends Pick<StrongSimulationOptions, 'seed' | 'nodes' | 'durationMs' | 'db' | 'faults'> {
  /** By default consecutive seeds have different ones. */
  readonly policy: EvictionPolicy;
  /** Replaces `maxmemory` by this capacity of the slabs. */
  readonly maxSlabPages?: number;
}

export interface LimitsSimulationReport {
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined;
  readonly policy: EvictionPolicy;
  readonly counts: Readonly<LimitsCounts>;
  /** The faults and the nodes' logs, one line each. */
  readonly events: readonly string[];
}

/**
 * Runs a strong keyspace with limits so tiny that its memory and its queues are full most of the time, and checks the
 * invariants of `LimitsWorkload`.
 *
 * @throws a RangeError for a power cut without disks.
 */
export function simulateLimits(options: Partial<LimitsSimulationOptions> = {}): LimitsSimulationReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, ...options };
  const policy = options.policy ?? EVICTION_POLICIES[all.seed % EVICTION_POLICIES.length]!;
  const { world, faults, events } = strongWorld(all, {
    cache: { maxMemoryBytes: all.maxSlabPages === undefined ? MAX_MEMORY_BYTES : 0, evictionPolicy: policy },
    maxSlabPages: all.maxSlabPages,
    processLimitsOf,
    maxInFlightBytes: MAX_IN_FLIGHT_BYTES,
  });
  const hasFaults = Object.values(faults).some(rate => rate > 0);
  const workload = new LimitsWorkload(world, { db: all.db, policy, hasFaults });
  new Simulation(world, { ...all, faults }, workload).run();
  return { violation: world.violation, policy, counts: workload.counts, events };
}
