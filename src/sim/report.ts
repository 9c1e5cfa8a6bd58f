import type { Availability, Condition } from './checkers/availability.ts';
import type { RegionChanges, RingSizes } from './checkers/epochs.ts';
import type { ChurnCounts } from './faults/churn.ts';
import {
  DISK_KINDS,
  FAULT_KINDS,
  type FaultCounts,
  type FaultKind,
  formatFaults,
  REGION_KINDS,
} from './faults/fault-kinds.ts';
import { DEFAULT_SIMULATION, onDiskOf, type SimulationOptions } from './options.ts';
import type { Violation } from './violation.ts';
import { type OperationOutcome, OUTCOMES } from './workloads/operation.ts';
import type { CounterTotals } from './world/machines.ts';
import { DEFAULT_ROUND_TRIP_MS, hasRegions } from './world/regions.ts';

/** The result of a simulation. Times are virtual milliseconds. */
export interface SimulationReport {
  readonly options: SimulationOptions;
  /** Undefined when no check failed. */
  readonly violation: Violation | undefined;
  /** The history of the violation: a line for each operation on its key, and for each fault. */
  readonly story: readonly string[];
  readonly virtualMs: number;
  /** Hash over all events. Equal options give equal hashes. */
  readonly trace: string;
  readonly events: number;
  readonly messages: number;
  readonly operations: Readonly<Record<OperationOutcome, number>>;
  readonly acknowledgedWrites: number;
  /** The number of replies checked against the quorum guarantees. */
  readonly answersChecked: number;
  /**
   * The number of acknowledged writes in keyspaces without overlapping quorums that were verified, at the end of a
   * round, to have survived or been superseded.
   */
  readonly writesFoundAgain: number;
  readonly writesSeenInStores: number;
  readonly faults: Readonly<FaultCounts>;
  /** The ring changes started. All of them completed. */
  readonly churn: Readonly<ChurnCounts>;
  /** How often the ring switched between growing and shrinking. */
  readonly tides: number;
  /** The minimum and maximum ring size. */
  readonly owners: RingSizes;
  readonly regionChanges: RegionChanges;
  /** The last ring epoch. */
  readonly epoch: number;
  readonly counters: Readonly<CounterTotals>;
  readonly availability: Readonly<Record<Condition, Availability>>;
  /** The longest time to convergence after the last fault and write of a round. */
  readonly convergenceMs: number;
  /** The longest time until all nodes saw each other alive and were fully rebuilt. */
  readonly settlingMs: number;
  /** The longest extension of a storm until every kind of fault had occurred. */
  readonly overtimeMs: number;
  /** The longest time from convergence until all tombstones were collected. */
  readonly collectionMs: number;
  /** The number of keys that were deleted and then garbage-collected on all replicas. */
  readonly collected: number;
  readonly rounds: number;
}

export function replayCommand(options: SimulationOptions): string {
  const { seed, nodes, machines, clients, keyspaces, faults, keys, workload, durationMs } = options;
  const { regions, regionRoundTripMs = DEFAULT_ROUND_TRIP_MS } = options;
  const layout = hasRegions(options) ? ` --regions ${regions} --round-trip ${regionRoundTripMs}` : '';
  const minutes = durationMs / 60_000;
  const isUsual = keyspaces.join() === DEFAULT_SIMULATION.keyspaces.join();
  const keyspace = isUsual ? '' : ` --keyspace ${keyspaces.join()}`;
  const mix = workload === DEFAULT_SIMULATION.workload ? '' : ` --workload ${workload}`;
  const most = faults.churn === 0 || machines === DEFAULT_SIMULATION.machines ? '' : ` --machines ${machines}`;
  return (
    `npm run -s coterie -- simulate --nodes ${nodes}${most} --seed ${seed} --minutes ${minutes}${layout}${keyspace}` +
    ` --clients ${clients} --keys ${keys}${mix} --faults ${formatFaults(faults, onDiskOf(keyspaces), hasRegions(options))}`
  );
}

/** The report as text. */
export function formatReport(report: SimulationReport): string {
  const { options, operations, faults, counters, availability, violation } = report;
  const lines = [
    `seed ${options.seed}: ${options.nodes} nodes, ${options.clients} clients, ${seconds(report.virtualMs)} virtual, ${report.rounds} rounds`,
    `operations     ${OUTCOMES.map(outcome => `${operations[outcome]} ${outcome}`).join(', ')}; ${report.acknowledgedWrites} writes acknowledged`,
    `checked        ${report.answersChecked} replies against acknowledged writes, ${report.writesFoundAgain} writes verified after convergence, ${report.writesSeenInStores} seen in stores`,
    `availability   ${share('fault-free', availability['fault-free'])}, ${share('one down', availability['one-down'])}`,
    `faults         ${kindsOf(options)
      .map(kind => `${faults[kind]} ${kind}`)
      .join(', ')}`,
    `ring           epoch ${report.epoch}; ${ownersOf(report)}; ${churnLine(report.churn)}; ${counters.slotsArrived} slots merged by new owners, ${counters.recordsHandedOver} records handed off`,
    `replication    ${counters.quorumReads} quorum reads, ${counters.quorumWrites} quorum writes, ${counters.forwarded} forwarded, ${counters.restamps} timestamp retries, ${counters.resends} retransmissions, ${counters.forwardCopiesDropped} duplicates dropped`,
    `repair         ${counters.readRepairs} read repairs, ${counters.syncRounds} rounds of anti-entropy (${counters.syncRoundsEqual} equal), ${counters.syncRecords} records synced, ${counters.slotsRefilled} slots rebuilt`,
    `deletions      ${counters.tombstonesProposed} tombstones proposed, ${counters.tombstonesCollected} collected, ${counters.tombstonesRefused} refused, ${counters.fences} delivery barriers; ${report.collected} keys collected on all replicas`,
    `hints          ${counters.hintsNoted} stored, ${counters.hintsReplayed} replayed, ${counters.hintsExpired} expired, ${counters.hintsOverflowed} overflowed, ${counters.standInsAsked} requests to fallback replicas`,
    `healing        replicas converged after ${seconds(report.convergenceMs)}, nodes rebuilt after ${seconds(report.settlingMs)}, storms extended by ${seconds(report.overtimeMs)}, tombstones collected after ${seconds(report.collectionMs)} (longest)`,
    `trace          ${report.trace} over ${report.events} events, ${report.messages} messages`,
  ];
  if (hasRegions(options)) lines.splice(-1, 0, regionsLine(report));
  if (violation !== undefined) lines.push('', ...violationLines(report, violation));
  return lines.join('\n');
}

function kindsOf(options: SimulationOptions): readonly FaultKind[] {
  const impossible: readonly FaultKind[] = [
    ...(onDiskOf(options.keyspaces) === 'nothing' ? DISK_KINDS : []),
    ...(hasRegions(options) ? [] : REGION_KINDS),
  ];
  return FAULT_KINDS.filter(kind => !impossible.includes(kind));
}

function regionsLine({ availability, regionChanges: { added, removed } }: SimulationReport): string {
  return `regions        ${added} added, ${removed} removed; ${share('local levels with a region away', availability['region-away'])}`;
}

function ownersOf({ owners: { least, most }, tides }: SimulationReport): string {
  return least === most ? `${most} owners` : `${least} to ${most} owners, ${tides} grow or shrink phases`;
}

function churnLine({ join, leave, forget, replace }: ChurnCounts): string {
  return `${join} joins, ${leave} leaves, ${forget} forgotten, ${replace} replaced`;
}

function violationLines(report: SimulationReport, { kind, what }: Violation): string[] {
  return [
    ...report.story,
    '',
    `VIOLATION (${kind}) with seed ${report.options.seed}: ${what}`,
    `replay: ${replayCommand(report.options)}`,
  ];
}

function share(name: string, { operations, failed }: Availability): string {
  if (operations === 0) return `${name} not measured`;
  return `${name} ${(100 * (1 - failed / operations)).toFixed(3)} % of ${operations}`;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}
