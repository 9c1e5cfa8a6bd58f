import type { Violation } from '../violation.ts';
import { type QueueCounts, QueueWorkload, type QueueWorkloadOptions } from './queue-workload.ts';
import { DEFAULT_STRONG_SIMULATION, runStrong, type StrongSimulationOptions, strongWorld } from './simulate-strong.ts';

export type QueueSimulationOptions = Pick<
  StrongSimulationOptions,
  'seed' | 'nodes' | 'durationMs' | 'db' | 'faults' | 'machines'
> &
  QueueWorkloadOptions;

export interface QueueSimulationReport {
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined;
  readonly counts: Readonly<QueueCounts>;
  /** With `shards`: how often the slot of a queue changed its shard while clients were using it. */
  readonly moves: number;
  /** The faults and the nodes' logs, one line each. */
  readonly events: readonly string[];
}

/** An expiry time may move when a wall clock does. */
const RIGHT_CLOCKS = { jumps: 0, skew: 0, drift: 0 } as const;

/**
 * Runs blocked clients and bulk data on a strong keyspace, with faults, and checks the invariants of `QueueWorkload`.
 *
 * @throws a RangeError for a power cut without disks.
 */
export function simulateQueues(options: Partial<QueueSimulationOptions> = {}): QueueSimulationReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, ...options };
  const { world, faults, events } = strongWorld({ ...all, faults: { ...all.faults, ...RIGHT_CLOCKS } });
  const workload = new QueueWorkload(world, all);
  const resharded = runStrong(world, { ...all, faults, clients: workload.clients }, workload);
  return { violation: world.violation, counts: workload.counts, moves: resharded?.moves ?? 0, events };
}
