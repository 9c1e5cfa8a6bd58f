import { type FaultRates, NO_FAULTS } from '../../faults/fault-kinds.ts';
import { type QueueSimulationOptions, simulateQueues } from '../simulate-queues.ts';
import {
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  LOCAL_READS,
  type StrongSimulationOptions,
  simulateStrong,
} from '../simulate-strong.ts';
import { KEYS_MS } from '../strong-workload.ts';

export type ReshardingSimulationOptions = Pick<StrongSimulationOptions, 'seed' | 'shards' | 'nodes' | 'durationMs'>;

export interface ReshardingSimulationReport {
  /** The scenario, the verdict and the work done, in one line. */
  readonly summary: string;
  /** The violated guarantee, or why the checker could not decide. */
  readonly failure: string | undefined;
  /** How often a slot changed its shard while clients were using it. */
  readonly moves: number;
  /** The faults and the nodes' logs, one line each. */
  readonly events: readonly string[];
}

interface Scenario extends Partial<StrongSimulationOptions & QueueSimulationOptions> {
  readonly name: string;
  readonly hasQueues?: true;
}

/** Fewer faults than usual, or a resharding, which needs three shards at once, would rarely advance. */
const MILDER = { delay: 0.002, partition: 3, 'one-way': 2, slow: 3, suspend: 0.5 } as const;
const CHURN = { churn: 10, 'power-cut': 0 } as const;
/** Without message faults, slots move many times as fast. */
const CRASHES: FaultRates = { ...NO_FAULTS, crash: 15, 'torn-batch': 5, 'power-cut': 3, slow: 10, partition: 5 };

const IN_MEMORY = { db: 3, faults: { ...DEFAULT_STRONG_FAULTS, ...MILDER } } as const;
const ON_DISK = { db: 9, faults: { ...DURABLE_STRONG_FAULTS, ...MILDER } } as const;

/** Their number is coprime to that of `NODES`, so that consecutive seeds have all combinations. */
const SCENARIOS: readonly Scenario[] = [
  { name: 'no faults', faults: NO_FAULTS, flushes: true },
  { name: 'in memory', ...IN_MEMORY },
  { name: 'on disk', ...ON_DISK },
  { name: 'local reads in memory', ...IN_MEMORY, ...LOCAL_READS },
  { name: 'churn on disk', db: 9, faults: { ...ON_DISK.faults, ...CHURN }, machines: 6 },
  { name: 'queues in memory', ...IN_MEMORY, hasQueues: true },
  { name: 'crashes and flushes', db: 9, faults: CRASHES, flushes: true },
  { name: 'churn in memory', faults: { ...IN_MEMORY.faults, ...CHURN }, machines: 6 },
  { name: 'local reads on disk', ...ON_DISK, ...LOCAL_READS },
  { name: 'queues with redelivery', db: 9, faults: CRASHES, hasQueues: true, redeliveryWindowMs: 3_000 },
];
const NODES = [3, 4, 5] as const;

const DEFAULTS = { shards: 4, durationMs: KEYS_MS, maxSteps: 10_000_000 } as const;

/** Runs `simulateStrong` or `simulateQueues` with resharding. The seed also selects the workload, faults and disks. */
export function simulateResharding(options: Partial<ReshardingSimulationOptions> = {}): ReshardingSimulationReport {
  const { seed = 1, nodes = NODES[seed % NODES.length]! } = options;
  const { name, hasQueues, ...scenario } = SCENARIOS[seed % SCENARIOS.length]!;
  const all = { ...DEFAULTS, ...scenario, ...options, nodes };
  const report = hasQueues
    ? checkQueues(all)
    : checkHistory({ ...all, ...(all.durationMs > KEYS_MS && { flushes: false }) });
  return { ...report, summary: `seed ${seed} (${nodes} nodes, ${name}): ${report.summary}, ${report.moves} moves` };
}

function checkHistory(options: Partial<StrongSimulationOptions>): ReshardingSimulationReport {
  const { verdict, explanation, operations, moves, events } = simulateStrong(options);
  const failure = verdict === 'linearizable' ? undefined : explanation;
  return { summary: `${verdict}, ${operations.completed} operations`, failure, moves, events };
}

function checkQueues(options: Partial<QueueSimulationOptions>): ReshardingSimulationReport {
  const { violation, counts, moves, events } = simulateQueues(options);
  return { summary: `${violation?.kind ?? 'correct'}, ${counts.jobs} jobs`, failure: violation?.what, moves, events };
}
