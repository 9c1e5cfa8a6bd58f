import type { RequestDone } from '../../cluster/ring-changes/requests.ts';
import { allMembers, isMember, type Topology, targetOf } from '../../cluster/topology/topology.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomElement, shuffled } from '../../lib/random.ts';
import { regionOf } from '../../lib/region.ts';
import { sendCommands } from '../simulated-client.ts';
import { regionAt } from '../world/regions.ts';
import { indexOf, nameOf, type SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';

/** The number of ring changes started, by kind. */
export interface ChurnCounts {
  join: number;
  leave: number;
  forget: number;
  replace: number;
}

const NO_CHURN: Readonly<ChurnCounts> = { join: 0, leave: 0, forget: 0, replace: 0 };

const CHURN_KINDS = Object.keys(NO_CHURN) as readonly (keyof ChurnCounts)[];

/** Kills the process of a machine. @param silently the machine fails too, so that no connection is closed. */
type Crash = (index: number, silently: boolean) => void;

/** At least N owners, or a slot would have no third replica. */
export const MIN_MEMBERS = 3;

/** Virtual milliseconds. */
const RETRY_MS = 3_000;
const REPLACE_TIMEOUT_MS = 20_000;

/** The weights of the possible kinds of change while the ring grows, and while it shrinks. */
const GROWING: Readonly<ChurnCounts> = { join: 9, leave: 1, forget: 1, replace: 2 };
const SHRINKING: Readonly<ChurnCounts> = { join: 1, leave: 6, forget: 6, replace: 2 };
/**
 * While the ring grows, joins come in bursts; while it shrinks, leaves do. A burst has at most half of the remaining
 * machines, and at most 8.
 */
const BURST_DIVISOR = 2;
const MAX_BURST = 8;

/** A change that was requested and is not known to be complete. */
interface PendingChange {
  readonly kind: 'leave' | 'forget' | 'replace';
  readonly index: number;
  readonly begunMs: number;
  requestedMs: number;
}

const WHAT = { leave: 'leave', forget: 'be forgotten', replace: 'be replaced' } as const;

/**
 * Simulates operators who add, remove, forget and replace nodes, and retry until each change completes. The ring grows
 * until all machines are owners, shrinks to the minimum, and grows again.
 */
export class Churn {
  readonly counts: ChurnCounts = { ...NO_CHURN };
  readonly #world: VirtualWorld;
  readonly #crash: Crash;
  readonly #random: Random;
  #pending: PendingChange[] = [];
  /** The machines whose last process has exited with the advice to restart it. */
  readonly #dropped = new Set<number>();
  #isGrowing = true;
  /** How often the ring has switched between growing and shrinking. */
  tides = 0;

  constructor(world: VirtualWorld, crash: Crash, random: Random) {
    this.#world = world;
    this.#crash = crash;
    this.#random = random;
  }

  /** Whether all changes are complete. */
  get isQuiet(): boolean {
    return this.#pending.length === 0;
  }

  /** Whether a member is permanently lost and its slots have not been taken over yet. */
  get hasLostMember(): boolean {
    return this.#pending.some(({ kind }) => kind !== 'leave');
  }

  /** Describes the incomplete changes. */
  unfinished(): string {
    return this.#pending.map(({ kind, index }) => `${nameOf(index)} is still to ${WHAT[kind]}`).join(', ');
  }

  /**
   * Begins a change, or several of one kind.
   *
   * @param mayLoseLog whether strong keyspaces survive the loss of a machine.
   * @returns false when none is possible now.
   */
  beginChange(mayLoseLog = true): boolean {
    const { machines } = this.#world;
    const members = machines.intendedMembers().filter(index => this.#isMember(index));
    const spare = machines.spare().filter(index => !this.#isPending(index));
    const surplus = Math.max(0, members.length - this.#pending.length - MIN_MEMBERS);
    const left = this.#isGrowing ? spare.length : surplus;
    if (members.length === 0 || left === 0) return false;
    const mayLoseOne = mayLoseLog && machines.mayLoseOne() && !this.hasLostMember;
    const kind = this.#pickKind({
      join: spare.length > 0,
      leave: surplus > 0,
      forget: surplus > 0 && mayLoseOne,
      replace: spare.length > 0 && mayLoseOne,
    });
    const burst = 1 + randomBelow(this.#random, Math.min(MAX_BURST, Math.ceil(left / BURST_DIVISOR)));
    const victims = shuffled(this.#random, members);
    const newcomers = shuffled(this.#random, spare);
    if (kind === 'join') for (const index of newcomers.slice(0, this.#isGrowing ? burst : 1)) this.#join(index);
    else if (kind === 'leave') for (const index of victims.slice(0, this.#isGrowing ? 1 : burst)) this.#leave(index);
    else if (kind === 'forget') this.#forget(victims[0]!);
    else return this.#replaceOne(victims, newcomers);
    return true;
  }

  /** Destroys all machines of a region at once, with their data. An operator then forgets the region. */
  loseRegion(region: string): void {
    const { machines, regions } = this.#world;
    const members = machines.intendedMembers().filter(index => regionAt(regions, index) === region);
    for (const index of members) machines.removeMember(index);
    for (const index of members) {
      this.#crash(index, true);
      this.#addPending('forget', index);
    }
  }

  /** Call this a few times a second. Retries incomplete changes, and stops nodes that have left. */
  tick(): void {
    const { time, machines } = this.#world;
    for (const index of machines.intendedMembers())
      if (machines.at(index)?.node.member.hasLeft === true) this.#end(index);
    this.#pending = this.#pending.filter(({ index }) => !this.#isGone(index));
    this.#restartRejoined();
    this.#switchPhase();
    for (const change of this.#pending) {
      if (time.nowMs - change.requestedMs < RETRY_MS) continue;
      change.requestedMs = time.nowMs;
      this.#request(change);
    }
  }

  #pickKind(possible: Readonly<Record<keyof ChurnCounts, boolean>>): keyof ChurnCounts {
    const weights = this.#isGrowing ? GROWING : SHRINKING;
    const kinds = CHURN_KINDS.filter(kind => possible[kind]);
    return randomElement(
      this.#random,
      kinds.flatMap(kind => new Array<keyof ChurnCounts>(weights[kind]).fill(kind)),
    )!;
  }

  #join(index: number): void {
    this.counts.join++;
    this.#world.log(`${nameOf(index)} is to join`);
    this.#start(index, undefined);
  }

  #start(index: number, replaces: NodeName | undefined): void {
    const { machines } = this.#world;
    this.#dropped.delete(index);
    machines.addMember(index);
    machines.start(index, replaces);
  }

  /** Replaces the first victim that has a spare machine in its region. @returns false if none has. */
  #replaceOne(victims: readonly number[], spares: readonly number[]): boolean {
    const { regions } = this.#world;
    for (const victim of victims) {
      const spare = spares.find(index => regionAt(regions, index) === regionAt(regions, victim));
      if (spare === undefined) continue;
      this.#replace(victim, spare);
      return true;
    }
    return false;
  }

  #replace(victim: number, spare: number): void {
    this.counts.replace++;
    this.#lose(victim);
    this.#addPending('replace', victim);
    this.#world.log(`${nameOf(spare)} is to join to replace ${nameOf(victim)}`);
    this.#start(spare, nameOf(victim));
  }

  #leave(index: number): void {
    this.counts.leave++;
    this.#addPending('leave', index);
  }

  #forget(index: number): void {
    this.counts.forget++;
    this.#lose(index);
    this.#addPending('forget', index);
  }

  /** The machine is permanently lost, with its data. */
  #lose(index: number): void {
    this.#world.machines.removeMember(index);
    this.#crash(index, true);
  }

  #addPending(kind: PendingChange['kind'], index: number): void {
    this.#world.log(`${nameOf(index)} is to ${WHAT[kind]}`);
    this.#pending.push({ kind, index, begunMs: this.#world.time.nowMs, requestedMs: Number.NEGATIVE_INFINITY });
  }

  /**
   * Sends the request to any other member. A replacing node requests its own join; if that is not complete after 20 s,
   * the replaced node is forgotten instead.
   */
  #request({ kind, index, begunMs }: PendingChange): void {
    if (kind === 'replace' && this.#world.time.nowMs - begunMs < REPLACE_TIMEOUT_MS) return;
    const others = this.#members().filter(process => process.index !== index && !process.isPaused);
    if (others.length === 0) return;
    const name = nameOf(index);
    const process = randomElement(this.#random, others)!;
    const done: RequestDone = error => {
      if (error !== undefined) this.#world.log(`${process.name} rejects the change of ${name}: ${error}`);
    };
    const region = regionAt(this.#world.regions, index);
    if (kind !== 'leave' && this.#isRegionLost(region))
      return sendCommands(process, [['COTERIE', 'REGION', 'FORGET', region]], error => done(error.message));
    process.enter(() => process.node.member.ringChanges?.[kind === 'leave' ? 'leave' : 'forget'](name, done));
  }

  /** Whether all members of the region are permanently lost. */
  #isRegionLost(region: string): boolean {
    const intended = this.#world.machines.intendedMembers();
    return allMembers(this.#newest()!).every(
      member => regionOf(member) !== region || !intended.includes(indexOf(member.name)),
    );
  }

  /** Stops a member that has left. It may join again later. */
  #end(index: number): void {
    const { machines } = this.#world;
    if (machines.at(index)!.node.member.ringChanges!.droppedBecause !== undefined) this.#dropped.add(index);
    machines.removeMember(index);
    this.#crash(index, false);
  }

  /**
   * A process that starts while its node departs also asks to join, and a member may get that request only after the
   * departure. The process has exited by then, so the operator follows its advice.
   */
  #restartRejoined(): void {
    for (const index of this.#dropped) {
      const newest = this.#newest();
      const isListed = newest !== undefined && targetOf(newest).some(({ name }) => name === nameOf(index));
      if (isListed && !this.#isPending(index)) this.#start(index, undefined);
    }
  }

  /** Whether the newest topology known to any node does not have this member. */
  #isGone(index: number): boolean {
    const newest = this.#newest();
    return newest !== undefined && !isMember(newest, nameOf(index));
  }

  /** The newest topology that any node has adopted. */
  #newest(): Topology | undefined {
    const topologies = this.#members().map(({ node }) => node.member.ringChanges!.agent.topology);
    return topologies.reduce<Topology | undefined>(
      (a, b) => (a !== undefined && a.epoch >= b.epoch ? a : b),
      undefined,
    );
  }

  #switchPhase(): void {
    const { machines } = this.#world;
    const owners = this.#newest()?.members.length;
    if (owners === undefined || (this.#isGrowing ? owners < machines.count : owners > MIN_MEMBERS)) return;
    this.#isGrowing = !this.#isGrowing;
    this.tides++;
  }

  #isMember(index: number): boolean {
    const process = this.#world.machines.at(index);
    return !this.#isPending(index) && process?.node.member.ringChanges !== undefined && !process.node.member.hasLeft;
  }

  #isPending(index: number): boolean {
    return this.#pending.some(change => change.index === index);
  }

  #members(): SimProcess[] {
    return this.#world.machines
      .running()
      .filter(({ node }) => node.member.ringChanges !== undefined && !node.member.hasLeft);
  }
}
