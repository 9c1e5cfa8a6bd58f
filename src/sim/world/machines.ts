import { ReplicationCounters } from '../../dynamo/keyspace/counters.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomFraction } from '../../lib/random.ts';
import { leaderlessOf, storedKeyspace } from '../checkers/stored-keyspace.ts';
import type { FaultRates } from '../faults/fault-kinds.ts';
import { survivesLogLoss } from './group-loss.ts';
import { nameOf, SimProcess, type World } from './sim-process.ts';
import { SkewedClock, type VirtualTime } from './virtual-clock.ts';

/** The sums of the counters over all processes, including exited ones. */
export type CounterTotals = Record<keyof ReplicationCounters, number>;

/** The machines, each with its clock and at most one running node. */
export class Machines {
  readonly clocks: readonly SkewedClock[];
  readonly #world: World;
  /** Each new process gets a fork. */
  readonly #random: { fork(): Random };
  readonly #processes: (SimProcess | undefined)[];
  /** The machines whose nodes should be members. */
  readonly #intendedMembers = new Set<number>();
  /** For a machine, the member that its node replaces. */
  readonly #replaces = new Map<number, NodeName>();
  /** The sums over all exited processes. */
  readonly #counters = new ReplicationCounters() as CounterTotals;

  constructor(world: World, clocks: readonly SkewedClock[], random: { fork(): Random }) {
    this.#world = world;
    this.clocks = clocks;
    this.#random = random;
    this.#processes = new Array(world.machineCount).fill(undefined);
    for (let index = 0; index < world.nodes; index++) this.#intendedMembers.add(index);
  }

  /** The number of machines, idle ones included. */
  get count(): number {
    return this.#processes.length;
  }

  /** The machines whose nodes should be members, running or not. */
  intendedMembers(): readonly number[] {
    return [...this.#intendedMembers];
  }

  /** The machines that run no node, and are not meant to. */
  spare(): readonly number[] {
    return [...this.#processes.keys()].filter(
      index => !this.#intendedMembers.has(index) && this.at(index) === undefined,
    );
  }

  addMember(index: number): void {
    this.#intendedMembers.add(index);
  }

  /** The machine's node should no longer be a member. Its drive is emptied. */
  removeMember(index: number): void {
    this.#intendedMembers.delete(index);
    this.#world.drives?.renew(index);
    this.#replaces.delete(index);
  }

  at(index: number): SimProcess | undefined {
    return this.#processes[index];
  }

  running(): readonly SimProcess[] {
    return this.#processes.filter(process => process !== undefined);
  }

  /** @param replaces remembered, and also used when the node is restarted. */
  start(index: number, replaces?: NodeName): void {
    this.#world.log(`${nameOf(index)} starts`);
    if (replaces !== undefined) this.#replaces.set(index, replaces);
    const replaced = this.#replaces.get(index);
    this.#processes[index] = new SimProcess(index, this.#world, this.clocks[index]!, this.#random.fork(), replaced);
  }

  /** @param silently the machine fails too, so that no connection is closed. @returns the killed process. */
  crash(index: number, silently: boolean, isTorn = false): SimProcess {
    const process = this.#take(index, `is lost${silently ? ' with its machine' : ''}`);
    process.crash(silently, isTorn);
    return process;
  }

  /** Shuts the process down gracefully. @returns it. */
  stop(index: number): SimProcess {
    const process = this.#take(index, 'shuts down gracefully');
    process.stop();
    return process;
  }

  #take(index: number, why: string): SimProcess {
    const process = this.#processes[index]!;
    this.#world.log(`${process.name} ${why}`);
    this.#processes[index] = undefined;
    addCounters(this.#counters, process);
    return process;
  }

  /**
   * Whether a node may be lost now. Quorums tolerate W − 1 = 1 loss, so every node must be up and fully rebuilt, and
   * the placement group must have recovered from the previous loss.
   */
  mayLoseOne(): boolean {
    return this.#intendedProcesses().every(process => hasAllData(process)) && this.#mayLoseVoter();
  }

  /**
   * Whether `mayLoseOne` holds, all nodes see each other alive and linked, trust their clocks, and no change of the
   * ring is in progress.
   */
  isSettled(): boolean {
    if (!this.mayLoseOne()) return false;
    const epochs = new Set(this.running().map(({ node }) => node.cluster?.topology.epoch));
    return (
      epochs.size === 1 &&
      this.running().every(
        process =>
          !process.isPaused &&
          this.#unseenBy(process).length === 0 &&
          !distrustsClock(process, this.#world.keyspaces) &&
          isRingStable(process) &&
          !process.node.member.hasLeft,
      )
    );
  }

  /** Describes why `isSettled` is false. */
  unsettled(): string {
    const parts = this.running().flatMap(process => this.#unsettledAt(process) ?? []);
    const epochs = this.running().map(({ name, node }) => `${name} ${node.cluster?.topology.epoch}`);
    if (parts.length === 0) parts.push(`epochs ${epochs.join(', ')}`);
    if (!this.#mayLoseVoter()) parts.push(`the placement group would not survive the loss of a log: ${this.#group()}`);
    const missing = this.intendedMembers().filter(index => this.at(index) === undefined);
    if (missing.length > 0) parts.push(`${missing.map(nameOf).join(' ')} are not running`);
    return parts.join('; ');
  }

  #unsettledAt(process: SimProcess): string | undefined {
    const { name, node } = process;
    if (node.member.supersededBecause !== undefined) return `${name} has to exit: ${node.member.supersededBecause}`;
    const unseen = this.#unseenBy(process);
    const slots = node.cluster?.rebuildingSlots;
    const clock = distrustsClock(process, this.#world.keyspaces) ? ', does not trust its clock' : '';
    if (unseen.length === 0 && slots === 0 && clock === '' && isRingStable(process)) return undefined;
    const data = slots === undefined ? 'no cluster' : `${slots} slots to rebuild`;
    const ring = isRingStable(process) ? '' : `, ${ringOf(process)}`;
    const peers = unseen.length === 0 ? '' : ` does not see ${unseen.map(nameOf).join(' ')} alive and linked`;
    return `${name} (${data}${clock}${ring})${peers}`;
  }

  fastestWallMs(): number {
    return this.#world.time.wallMs + Math.max(...this.clocks.map(({ aheadMs }) => aheadMs));
  }

  /** The number of tombstones in these keyspaces, over all nodes. */
  tombstones(dbs: readonly number[]): number {
    let count = 0;
    for (const { node } of this.running()) {
      for (const db of dbs) count += storedKeyspace(node, db)?.store.accounts.tombstoneCount ?? 0;
    }
    return count;
  }

  /** The sums of the replication counters over all processes, including exited ones. */
  counters(): CounterTotals {
    const totals = { ...this.#counters };
    for (const process of this.running()) addCounters(totals, process);
    return totals;
  }

  #unseenBy(process: SimProcess): number[] {
    return this.intendedMembers().filter(index => index !== process.index && !this.#sees(process, index));
  }

  #intendedProcesses(): readonly (SimProcess | undefined)[] {
    return this.intendedMembers().map(index => this.at(index));
  }

  #mayLoseVoter(): boolean {
    return survivesLogLoss(this.running().flatMap(({ node }) => node.member.ringChanges?.agent ?? []));
  }

  #group(): string {
    return this.running()
      .map(({ name, node }) => {
        const group = node.member.ringChanges?.agent.group;
        const voters = group?.configuration?.voters.join(' ') ?? 'nobody';
        return `${name} ${group?.leads === true ? 'leads' : `follows ${group?.leader ?? 'nobody'}`} in term ${group?.term ?? 0} (${voters})`;
      })
      .join(', ');
  }

  #sees(process: SimProcess, index: number): boolean {
    const other = this.#processes[index];
    if (other === undefined || !this.#world.network.isLinked(process.index, index)) return false;
    const member = process.node.member.memberOf(other.name);
    return member?.status === 'alive' && member.actor === other.node.actor && !member.rebuilding;
  }
}

/** Creates random clocks, with up to `skew` ms of offset and `drift` ms per second of drift. */
export function randomClocks(
  count: number,
  time: VirtualTime,
  random: Random,
  { skew, drift }: Pick<FaultRates, 'skew' | 'drift'>,
): readonly SkewedClock[] {
  const signed = (): number => 2 * randomFraction(random) - 1;
  return Array.from({ length: count }, () => new SkewedClock(time, skew * signed(), (drift / 1000) * signed()));
}

function hasAllData(process: SimProcess | undefined): boolean {
  const { cluster, hasLeft } = process?.node.member ?? {};
  return (
    cluster !== undefined &&
    cluster.rebuildingSlots === 0 &&
    hasLeft === false &&
    (cluster.topology.change?.lost ?? []).length === 0
  );
}

/** Whether no slot moves and this node holds only records of slots that it owns. */
function isRingStable({ node }: SimProcess): boolean {
  const { change, departing } = node.cluster?.topology ?? {};
  return change === undefined && departing?.length === 0 && !leaderlessOf(node)!.handoff.any;
}

function ringOf({ node }: SimProcess): string {
  if (node.cluster === undefined) return 'no ring';
  const { epoch, change, departing } = node.cluster.topology;
  const { left, all, leftovers } = node.cluster.progress();
  const phase = change === undefined ? 'settled' : change.phase;
  return `epoch ${epoch} ${phase}, ${departing.length} departing, ${left} of ${all} slots to merge, ${leftovers} to hand off`;
}

function addCounters(totals: CounterTotals, { node }: SimProcess): void {
  for (const name of Object.keys(totals) as (keyof CounterTotals)[]) totals[name] += node.counters[name];
}

/** Whether the node refuses to timestamp writes because of its clock. Strong keyspaces use no timestamps. */
function distrustsClock({ node }: SimProcess, dbs: readonly number[]): boolean {
  const isRefusing = leaderlessOf(node)?.context.clock.cannotTimestampReason !== undefined;
  return isRefusing && dbs.some(db => storedKeyspace(node, db) !== undefined);
}
