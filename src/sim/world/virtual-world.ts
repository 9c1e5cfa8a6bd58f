import { RingCache } from '../../cluster/ring/ring-cache.ts';
import type { Topology } from '../../cluster/topology/topology.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import { Epochs } from '../checkers/epochs.ts';
import { Drives } from '../disk/simulated-drive.ts';
import { type FaultCounts, NO_FAULTS } from '../faults/fault-kinds.ts';
import { MessageFaults } from '../faults/message-faults.ts';
import { onDiskOf, type SimulationOptions } from '../options.ts';
import type { Report, Violation } from '../violation.ts';
import { Machines, randomClocks } from './machines.ts';
import { layOutRegions, type RegionOptions } from './regions.ts';
import type { NodeSettings, SimProcess, World } from './sim-process.ts';
import { Trace } from './trace.ts';
import { VirtualTime } from './virtual-clock.ts';
import { VirtualNetwork } from './virtual-network.ts';

export type WorldOptions = Pick<SimulationOptions, 'seed' | 'nodes' | 'keyspaces'> &
  NodeSettings &
  RegionOptions &
  Partial<Pick<SimulationOptions, 'machines' | 'faults' | 'log'>>;

export type TimedLine = readonly [atMs: number, line: string];

/** Gives drives their own random stream, so that runs without them are unaffected. */
const DISK_SALT = 0xd15c;
const LINES_KEPT = 2_000;
/** In `workMeter` units: tens of milliseconds, several times a time slice. */
const MAX_ITERATION_UNITS = 50_000;
const POLL_MS = 50;

/**
 * The simulated environment: time, network, machines, their drives if a keyspace needs them, and the first violation.
 * No node runs initially.
 */
export class VirtualWorld implements World {
  readonly time = new VirtualTime();
  readonly trace = new Trace();
  readonly rings = new RingCache();
  readonly nodes: number;
  readonly machineCount: number;
  readonly keyspaces: readonly number[];
  readonly settings: NodeSettings;
  readonly regions: World['regions'];
  readonly hasBallast: boolean;
  /** Each further component forks its random stream from this one. */
  readonly root: SeededRandom;
  readonly random: SeededRandom;
  /** The faults that have occurred. */
  readonly faults: FaultCounts = { ...NO_FAULTS };
  readonly messages: MessageFaults;
  readonly network: VirtualNetwork;
  readonly drives: Drives | undefined;
  readonly machines: Machines;
  readonly epochs = new Epochs(violation => this.report(violation));
  /** The latest lines of the log. */
  readonly lines: TimedLine[] = [];
  readonly #log: SimulationOptions['log'];
  #violation: Violation | undefined;
  #thrown: unknown;

  constructor(options: WorldOptions) {
    const { seed, nodes, keyspaces, machines = nodes, faults = NO_FAULTS, log } = options;
    const count = faults.churn > 0 ? Math.max(nodes, machines) : nodes;
    this.nodes = nodes;
    this.machineCount = count;
    this.keyspaces = keyspaces;
    this.settings = options;
    this.regions = layOutRegions(nodes, count, options);
    this.hasBallast = faults['region-outage'] > 0;
    this.#log = log;
    this.root = new SeededRandom(seed);
    this.random = this.root.fork();
    const processRandom = this.root.fork();
    this.messages = new MessageFaults(this.root.fork(), faults, this.faults);
    this.network = new VirtualNetwork(count, this.time, this.root.fork(), this.messages, this.trace, this.regions);
    if (onDiskOf(keyspaces) !== 'nothing')
      this.drives = new Drives(count, this.time, new SeededRandom(seed + DISK_SALT));
    this.machines = new Machines(this, randomClocks(count, this.time, this.random, faults), processRandom);
    for (const kind of ['skew', 'drift'] as const) if (faults[kind] > 0) this.faults[kind] = nodes;
  }

  /** The first violation. */
  get violation(): Violation | undefined {
    return this.#violation;
  }

  get isDone(): boolean {
    return this.#violation !== undefined;
  }

  readonly report: Report = violation => {
    this.#violation ??= violation;
  };

  startBootstrapMembers(): void {
    for (let index = 0; index < this.nodes; index++) this.machines.start(index);
  }

  /** Advances time, stopping at the first violation. */
  pass(ms: number): void {
    if (!this.isDone) this.time.run(this.time.nowMs + ms, () => this.isDone);
  }

  /** @returns the time until the condition held, or undefined when it did not within `boundMs` or before a violation. */
  passUntil(holds: () => boolean, boundMs: number): number | undefined {
    const startMs = this.time.nowMs;
    while (!holds()) {
      if (this.isDone || this.time.nowMs - startMs >= boundMs) return undefined;
      this.pass(POLL_MS);
    }
    return this.time.nowMs - startMs;
  }

  /** Advances time, ignoring violations other than exceptions. @throws what a node throws. */
  advance(ms: number): void {
    this.time.run(this.time.nowMs + ms, () => this.#thrown !== undefined);
    if (this.#thrown !== undefined) throw this.#thrown;
  }

  log(line: string): void {
    const { nowMs } = this.time;
    this.#log?.(nowMs, line);
    if (this.lines.push([nowMs, line]) > 2 * LINES_KEPT) this.lines.splice(0, LINES_KEPT);
  }

  adopted(process: SimProcess, topology: Topology): void {
    this.epochs.adopted(process, topology);
  }

  worked(who: string, units: number): void {
    if (units > MAX_ITERATION_UNITS)
      this.report({ kind: 'long-turn', what: `${who} did ${units} units of work in one event-loop iteration` });
  }

  threw(who: string, error: unknown): void {
    this.#thrown ??= error;
    const what = `${who} threw ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`;
    this.report({ kind: 'exception', what });
  }
}
