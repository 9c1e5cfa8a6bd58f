import { randomFraction } from '../../lib/random.ts';
import { MAX_SHARDS } from '../../protocol/redis/databases.ts';
import { REPLICAS_DIFFER } from '../../strong/member/state-digests.ts';
import { type ClientOperation, checkLinearizability } from '../checkers/linearizability.ts';
import { isReading, outcomeOf } from '../checkers/linearizability-history.ts';
import { historyBySlot } from '../checkers/slot-history.ts';
import { type FaultCounts, type FaultRates, NO_FAULTS } from '../faults/fault-kinds.ts';
import { Simulation } from '../simulation.ts';
import { smallNodesOf } from '../small-nodes.ts';
import { checkRegions, nodesIn, type RegionOptions } from '../world/regions.ts';
import type { NodeSettings } from '../world/sim-process.ts';
import { VirtualWorld } from '../world/virtual-world.ts';
import { ReshardedWorkload, type ShardableWorkload } from './shards/resharded-workload.ts';
import { KEYS_MS, StrongWorkload, type StrongWorkloadOptions } from './strong-workload.ts';

/** The options of a simulation of a strong keyspace. They determine the whole run. */
export interface StrongSimulationOptions extends StrongWorkloadOptions, RegionOptions {
  /** With several regions: the one to which the leader must return after the faults. */
  readonly leaderRegion?: string | undefined;
  readonly reads?: 'confirmed' | 'local' | undefined;
  /** Each monotonic clock runs fast or slow by up to this fraction. TTLs may then be shorter than requested. */
  readonly monotonicDrift?: number | undefined;
  /** The mean time between two transfers of the leadership; by default there are none. */
  readonly transferEveryMs?: number | undefined;
  readonly seed: number;
  readonly nodes: number;
  /** The machines available to `churn`; by default `nodes`. */
  readonly machines?: number;
  /** How long clients and faults are active, in virtual milliseconds. */
  readonly durationMs: number;
  /**
   * As for `simulate`, but only these kinds: `crash`, `restart`, `slow`, `partition`, `one-way`, `jumps`, `skew`,
   * `drift`, `region-cut`, the message faults, and on disk `torn-batch`, `power-cut`, `full-disk` and `slow-flush`.
   * With `shards`, also `suspend` and `churn`.
   */
  readonly faults: FaultRates;
  /** The step budget of the linearizability checker. */
  readonly maxSteps: number;
}

export const DEFAULT_STRONG_FAULTS: FaultRates = {
  ...NO_FAULTS,
  delay: 0.005,
  loss: 0.01,
  duplication: 0.005,
  reordering: 0.01,
  crash: 8,
  restart: 2,
  slow: 5,
  partition: 5,
  'one-way': 3,
  jumps: 3,
  skew: 500,
  drift: 0.2,
};

export const DURABLE_STRONG_FAULTS: FaultRates = {
  ...DEFAULT_STRONG_FAULTS,
  crash: 4,
  'torn-batch': 4,
  'power-cut': 2,
  'full-disk': 2,
  'slow-flush': 2,
};

/** Options that test leases: clocks at the limit of the drift that they tolerate, transfers, and many reads. */
export const LOCAL_READS = {
  reads: 'local',
  monotonicDrift: 0.09,
  transferEveryMs: 10_000,
  clients: 9,
  readers: 5,
} as const satisfies Partial<StrongSimulationOptions>;

export const DEFAULT_STRONG_SIMULATION: StrongSimulationOptions = {
  seed: 1,
  nodes: 3,
  durationMs: 30_000,
  clients: 6,
  keys: 10,
  watches: 0.06,
  onlyStrings: false,
  flushes: false,
  databases: 1,
  db: 3,
  faults: DEFAULT_STRONG_FAULTS,
  maxSteps: 1_000_000,
};

/** The result. Times are virtual milliseconds. */
export interface StrongSimulationReport {
  readonly options: StrongSimulationOptions;
  /** `failed`: a node threw, or the keyspace did not recover after the last fault. */
  readonly verdict: 'linearizable' | 'not linearizable' | 'undecided' | 'failed';
  /** Why the verdict is not `linearizable`; otherwise empty. */
  readonly explanation: string;
  readonly operations: Readonly<Record<ReturnType<typeof outcomeOf>, number>>;
  /** The longest failover: from the end of a leader's process until a write sent afterwards was acknowledged. */
  readonly longestOutageMs: number;
  readonly leadersEnded: number;
  /** With `shards`: how often a slot changed its shard while clients were using it. */
  readonly moves: number;
  readonly faults: Readonly<FaultCounts>;
  /** What the clients saw. */
  readonly history: readonly ClientOperation[];
  /** The faults, one line each. */
  readonly events: readonly string[];
  /** Hash over all events. Equal options give equal hashes. */
  readonly trace: string;
}

/** Kinds of fault that a run leaves out, always, without disks or without shards. */
const EXCLUDED = {
  'broken-clock': 0,
  'lost-tail': 0,
  damage: 0,
  'region-outage': 0,
  'region-loss': 0,
} as const;
const EXCLUDED_IN_MEMORY = { 'torn-batch': 0, 'full-disk': 0, 'slow-flush': 0 } as const;
const EXCLUDED_UNSHARDED = { suspend: 0, churn: 0 } as const;

/**
 * Simulates a cluster with one strong keyspace under fault injection, and checks the history for linearizability.
 * Finally every node must serve all keys.
 *
 * @throws a RangeError for a power cut without disks, which would lose everything, and for flushes or several databases in a long run.
 */
export function simulateStrong(options: Partial<StrongSimulationOptions> = {}): StrongSimulationReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, nodes: nodesIn(options) ?? DEFAULT_STRONG_SIMULATION.nodes, ...options };
  if (all.flushes && all.durationMs > KEYS_MS)
    throw new RangeError(`Cannot flush in a run of ${all.durationMs} ms: the limit is ${KEYS_MS}`);
  if (all.databases > 1 && all.durationMs > KEYS_MS)
    throw new RangeError(`Cannot use several databases in a run of ${all.durationMs} ms: the limit is ${KEYS_MS}`);
  const { world, faults, events } = strongWorld(all);
  const workload = new StrongWorkload(world, all);
  if (all.transferEveryMs !== undefined) workload.target.transferEvery(all.transferEveryMs);
  const resharded = runStrong(world, { ...all, faults }, workload);
  if (all.leaderRegion !== undefined) workload.target.awaitLeaderIn(all.leaderRegion);
  return toReport(all, world, workload, events, resharded);
}

/** Runs a workload. @returns the workload that has resharded its keyspace meanwhile, if `shards` is set. */
export function runStrong(
  world: VirtualWorld,
  options: StrongSimulationOptions,
  workload: ShardableWorkload,
): ReshardedWorkload | undefined {
  const { shards, clients } = options;
  const resharded = shards === undefined ? undefined : new ReshardedWorkload(world, workload, { ...options, shards });
  new Simulation(world, { ...options, clients: resharded ? clients + 1 : clients }, resharded ?? workload).run();
  return resharded;
}

/**
 * A world with one strong keyspace, the faults that apply to it, and its log. Replicas that differ are a violation.
 *
 * @throws a RangeError for a power cut without disks, and for invalid `shards`.
 */
export function strongWorld(
  options: StrongSimulationOptions,
  limits: NodeSettings = {},
): {
  world: VirtualWorld;
  faults: FaultRates;
  events: readonly string[];
} {
  const { db, shards, databases } = options;
  if (shards !== undefined && !(Number.isInteger(shards) && shards >= 2 && shards <= MAX_SHARDS))
    throw new RangeError(`Cannot reshard to ${shards} shards: expected 2 to ${MAX_SHARDS}`);
  if (shards !== undefined && databases > 1) throw new RangeError(`Cannot reshard ${databases} databases: expected 1`);
  checkRegions(options.nodes, options);
  if (db === 3 && options.faults['power-cut'] > 0)
    throw new RangeError('Cannot cut the power: keyspace 3 is in memory; expected keyspace 9');
  const faults = {
    ...options.faults,
    ...EXCLUDED,
    ...(db === 3 && EXCLUDED_IN_MEMORY),
    ...(shards === undefined && EXCLUDED_UNSHARDED),
  };
  const events: string[] = [];
  const log = (atMs: number, line: string): void => {
    events.push(`${atMs.toFixed(2).padStart(9)} ms ${line}`);
    if (line.includes(REPLICAS_DIFFER)) world.report({ kind: 'divergence', what: line });
  };
  const world = new VirtualWorld({
    processLimitsOf: smallNodesOf(options.seed),
    ...options,
    keyspaces: [db],
    faults,
    log,
    ...limits,
  });
  const { monotonicDrift } = options;
  if (monotonicDrift !== undefined)
    for (const clock of world.machines.clocks)
      clock.monotonicRate += monotonicDrift * (2 * randomFraction(world.random) - 1);
  return { world, faults, events };
}

function toReport(
  options: StrongSimulationOptions,
  { violation, drives, faults, trace }: VirtualWorld,
  { history, target: { leadersEndedMs } }: StrongWorkload,
  events: readonly string[],
  resharded: ReshardedWorkload | undefined,
): StrongSimulationReport {
  // After all nodes were down, only their wall clocks tell how much time has passed, and those may be wrong.
  const expiresEarlyMs = drives === undefined && !options.monotonicDrift ? undefined : Number.POSITIVE_INFINITY;
  const checked = resharded ? historyBySlot(history, resharded.mayHaveMoved) : history;
  const result = checkLinearizability(checked, options.maxSteps, expiresEarlyMs);
  const isFailed = violation !== undefined && result.verdict !== 'not linearizable';
  const operations = { completed: 0, indeterminate: 0, refused: 0 };
  for (const operation of history) operations[outcomeOf(operation)]++;
  return {
    options,
    verdict: isFailed ? 'failed' : result.verdict,
    explanation: isFailed ? violation.what : result.explanation,
    operations,
    longestOutageMs: Math.max(0, ...leadersEndedMs.map(endedMs => outageAfter(endedMs, history))),
    leadersEnded: leadersEndedMs.length,
    moves: resharded?.moves ?? 0,
    faults,
    history,
    events,
    trace: trace.hash,
  };
}

function outageAfter(endedMs: number, history: readonly ClientOperation[]): number {
  const repliesMs = history
    .filter(operation => operation.sentMs >= endedMs && !isReading(operation) && outcomeOf(operation) === 'completed')
    .map(({ repliedMs }) => repliedMs!);
  return repliesMs.length === 0 ? 0 : Math.min(...repliesMs) - endedMs;
}

/** The report as text. */
export function formatStrongReport(report: StrongSimulationReport): string {
  const { options, verdict, explanation, operations, longestOutageMs, leadersEnded, faults, events, trace } = report;
  const { seed, nodes, clients, keys, db, durationMs } = options;
  const counts = Object.entries(faults).filter(([, count]) => count > 0);
  const lines = [
    `seed ${seed}: ${verdict}; ${nodes} nodes, ${clients} clients, ${keys} keys, db ${db}, ${durationMs / 1_000} virtual s`,
    `operations ${operations.completed} completed, ${operations.indeterminate} indeterminate, ${operations.refused} refused`,
    `outage     ${longestOutageMs.toFixed(0)} ms at most until a write succeeded after one of ${leadersEnded} leaders was lost`,
    `faults     ${counts.map(([kind, count]) => `${count} ${kind}`).join(', ')}`,
    `trace      ${trace}`,
  ];
  return verdict === 'linearizable' ? lines.join('\n') : [...events, '', ...lines, explanation].join('\n');
}
