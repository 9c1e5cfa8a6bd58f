import { freshClockMs, LAN_TIMINGS } from '../../cluster/failure-detector/swim-options.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement, randomFraction, shuffled } from '../../lib/random.ts';
import type { DiskMoment } from '../disk/simulated-disk.ts';
import { memberRegions, RegionCut } from '../regions/region-cut.ts';
import { regionAt } from '../world/regions.ts';
import { nameOf, type SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { EPISODES, type EpisodeKind, type FaultRates } from './fault-kinds.ts';

/** How a process terminates. All but `crash` need a disk. */
export type Ending = 'crash' | 'restart' | 'torn-batch' | 'lost-tail' | 'damage';

/** The actions that the nemesis delegates to the run, because clients, checkers and operators are involved. */
export interface Victims {
  /** Whether a node may be lost now: see `Machines.mayLoseOne`. */
  mayLoseOne(): boolean;
  end(index: number, ending: Ending, silently: boolean): void;
  /** All running processes are about to be killed at once. */
  powerIsCut(): void;
  /** Begins a change of the ring. @returns false when none is possible now. */
  churn(): boolean;
}

/**
 * A Raft group under test. Half of all single-node faults hit its leader, and it gets longer pauses and clock jumps.
 */
export interface Target {
  /** The index of the leader's machine, if there is a leader. */
  leader(): number | undefined;
  /** Whether the group may lose a process now. */
  mayLoseOne(): boolean;
  /** Whether it may lose a machine with its disk, as in `churn`. */
  mayLoseLog?(): boolean;
  /** The process on this machine is about to terminate. */
  ending(index: number): void;
}

/**
 * The result of an attempt to start an episode: started; scheduled; started on a machine without a running node; or not
 * possible now.
 */
type Outcome = 'begun' | 'staged' | 'unseen' | 'not now';

/** In virtual milliseconds. */
const SEVERITY_MS = 4_000;
const CUT_MIN_MS = 200;
const CUT_MAX_MS = 6_000;
/** How long the witness is partitioned before a crash, and the crashed node after its restart. */
const LEAD_MIN_MS = 500;
const LEAD_MAX_MS = 3_000;
const DOWN_MIN_MS = 100;
const DOWN_MAX_MS = 5_000;
const PAUSE_MIN_MS = 50;
const PAUSE_MAX_MS = 2_500;
const TARGET_PAUSE_MAX_MS = 5_000;
const RETRY_MS = 250;
const SUSPENDED_MIN_MS = 2_500;
const SUSPENDED_MAX_MS = 15_000;
/** A clock jumps to an offset of up to this, or up to `skew` if that is larger. */
const JUMP_MS = 500;
const TARGET_JUMP_MS = 5_000;
/** The error of a broken clock, and how long it lasts. */
const BROKEN_BY_MS = 3_600_000;
const BROKEN_MIN_MS = 500;
const BROKEN_MAX_MS = 10_000;
/** How long a disk is full or slow. */
const DISK_MIN_MS = 200;
const DISK_MAX_MS = 8_000;
/** The fraction of a slow disk's flushes that are slow. */
const SLOW_FLUSHES = 0.5;
/** Shorter than any flush, so a crash this long after the start of a flush interrupts it. */
const INTO_FLUSH_MS = 0.2;

/**
 * Injects and heals the faults of a *storm*, the phase of a round in which all kinds of fault occur.
 *
 * A node is lost only while all nodes are up and fully rebuilt, partitioned or not: a quorum of two tolerates W − 1 = 1
 * loss, so the next must wait for the rebuild. A power cut kills all running nodes, but only their memory is lost; at
 * most one disk also loses data, and only if all nodes were fully rebuilt.
 */
export class Nemesis {
  readonly #world: VirtualWorld;
  readonly #victims: Victims;
  readonly #target: Target | undefined;
  /** The machines whose disks are full or slow. */
  readonly #faultyDisks = new Set<number>();
  readonly #random: Random;
  readonly #rates: FaultRates;
  /** The functions that heal the active faults, oldest first. */
  readonly #undo = new Set<() => void>();
  /** The number of the storm. Events scheduled in an earlier storm are dropped. */
  #storm = 0;
  /** The kinds that have not occurred in this storm yet. */
  #due = new Set<EpisodeKind>();
  /** Whether the storm has been extended, and only kinds in `#due` may begin. */
  #isExtended = false;
  /** The machine whose clock is an hour off, or was so recently that other nodes may still believe it. */
  #broken: number | undefined;
  /** The machines on which a node has started in this storm while the clock was an hour behind. */
  readonly #startedBehind = new Set<number>();

  constructor(world: VirtualWorld, victims: Victims, rates: FaultRates, target: Target | undefined) {
    this.#world = world;
    this.#victims = victims;
    this.#target = target;
    this.#random = world.root.fork();
    this.#rates = rates;
  }

  /**
   * Starts a storm. Every kind is first attempted in its first half, except with a target: all kinds within a short
   * storm would leave a Raft group little time to make progress.
   */
  begin(lengthMs: number): void {
    const storm = ++this.#storm;
    this.#world.messages.begin();
    this.#world.time.in(SEVERITY_MS * (0.5 + this.#fraction()), () => this.#changeSeverity(storm));
    const kinds = shuffled(
      this.#random,
      EPISODES.filter(kind => this.#rates[kind] > 0),
    );
    this.#due = new Set(kinds);
    this.#startedBehind.clear();
    this.#isExtended = false;
    for (const [i, kind] of kinds.entries()) {
      const firstMs =
        this.#target === undefined ? (lengthMs * (i + this.#fraction())) / (2 * kinds.length) : this.#intervalMs(kind);
      this.#world.time.in(firstMs, () => this.#attempt(storm, kind));
    }
  }

  /** The requested kinds that have not occurred in this storm. */
  get due(): readonly string[] {
    return [...this.#due];
  }

  /**
   * Extends the storm until all kinds in `due` have occurred. Meanwhile no other episode starts and messages are
   * reliable; otherwise nodes would rarely be fully rebuilt, which a crash requires.
   */
  extend(): void {
    this.#isExtended = true;
    this.#world.messages.calm();
  }

  /**
   * Ends the storm: heals partitions, restarts nodes, and repairs clocks and disks. A paused node resumes by itself.
   */
  end(): void {
    this.#storm++;
    this.#world.messages.calm();
    for (const undo of [...this.#undo]) undo();
  }

  #changeSeverity(storm: number): void {
    if (storm !== this.#storm) return;
    if (!this.#isExtended) this.#world.messages.changeSeverity();
    this.#world.time.in(SEVERITY_MS * (0.5 + this.#fraction()), () => this.#changeSeverity(storm));
  }

  #attempt(storm: number, kind: EpisodeKind): void {
    if (storm !== this.#storm) return;
    const { time } = this.#world;
    const mustWait = this.#isExtended && !this.#due.has(kind);
    const outcome = mustWait ? 'not now' : this.#beginEpisode(kind);
    if (outcome === 'not now') return time.in(RETRY_MS, () => this.#attempt(storm, kind));
    if (outcome === 'begun') this.#recordStart(kind);
    else if (outcome === 'unseen' && this.#due.has(kind)) return time.in(RETRY_MS, () => this.#attempt(storm, kind));
    time.in(this.#intervalMs(kind), () => this.#attempt(storm, kind));
  }

  /** The time until the next episode, in a Poisson process with the kind's rate. */
  #intervalMs(kind: EpisodeKind): number {
    return -Math.log(1 - this.#fraction()) * (60_000 / this.#rates[kind]);
  }

  #recordStart(kind: EpisodeKind): void {
    this.#world.faults[kind]++;
    this.#due.delete(kind);
    if (!this.#isExtended || this.#due.size > 0) return;
    this.#isExtended = false;
    this.#world.messages.begin();
  }

  #beginEpisode(kind: EpisodeKind): Outcome {
    switch (kind) {
      case 'partition':
        return this.#partition(true);
      case 'one-way':
        return this.#partition(false);
      case 'crash':
      case 'restart':
      case 'torn-batch':
      case 'lost-tail':
      case 'damage':
        return this.#endNode(kind);
      case 'power-cut':
        return this.#cutPower();
      case 'full-disk':
      case 'slow-flush':
        return this.#injectDiskFault(kind);
      case 'suspend':
        return this.#suspend();
      case 'slow':
        return this.#pause();
      case 'jumps':
        return this.#setClock();
      case 'broken-clock':
        return this.#breakClock();
      case 'region-cut':
        return this.#cutRegion();
      case 'churn':
        return this.#victims.churn() ? 'begun' : 'not now';
    }
  }

  /** Both sides have a running node. Idle machines are also on one of the sides, for nodes that start there. */
  #partition(bothWays: boolean): Outcome {
    const order = shuffled(this.#random, this.#running());
    if (order.length < 2) return 'not now';
    const size = 1 + randomBelow(this.#random, order.length - 1);
    const sides = [order.slice(0, size), order.slice(size)] as const;
    for (const index of this.#others(-1)) if (!order.includes(index)) randomElement(this.#random, sides)!.push(index);
    this.#cut(...sides, bothWays, this.#mostlyShort(CUT_MIN_MS, CUT_MAX_MS));
    return 'begun';
  }

  /** While the ring has only one region, the cut separates it from the machines of the others. */
  #cutRegion(): Outcome {
    const cut = new RegionCut(this.#world, randomElement(this.#random, memberRegions(this.#world))!);
    this.#runLater(this.#between(CUT_MIN_MS, CUT_MAX_MS), () => cut.healStaggered(this.#random));
    return 'begun';
  }

  /**
   * Terminates a node, which restarts empty or from its disk. Usually another node, the *witness*, is partitioned
   * first. It misses writes, and is the only peer that the restarted node can reach. The two could form a quorum
   * without the latest writes, unless one of them knows that its data is incomplete. A Raft group gets no witness,
   * which would only prolong its loss of majority.
   */
  #endNode(ending: Ending): Outcome {
    if (!this.#victims.mayLoseOne()) return 'not now';
    const index = this.#pickVictim(this.#runningMembers());
    if (index === undefined) return 'not now';
    const downMs = this.#mostlyShort(DOWN_MIN_MS, DOWN_MAX_MS);
    if (this.#target !== undefined || this.#rates.partition === 0 || randomChance(this.#random, 0.3)) {
      this.#loseOnceAllowed(ending, index, downMs, () => {});
      return 'staged';
    }
    const witness = randomElement(
      this.#random,
      this.#running().filter(each => each !== index),
    );
    if (witness === undefined) return 'not now';
    const witnesses = this.#witnessesOf(index, witness);
    const rest = this.#others(index).filter(each => !witnesses.includes(each));
    const leadMs = this.#between(LEAD_MIN_MS, LEAD_MAX_MS);
    const backMs = this.#between(LEAD_MIN_MS, LEAD_MAX_MS);
    this.#world.faults.partition++;
    this.#cut(witnesses, [index], true, leadMs);
    this.#cut(witnesses, rest, true, leadMs + downMs + backMs);
    const storm = this.#storm;
    this.#world.time.in(leadMs, () => {
      if (storm !== this.#storm) return;
      this.#loseOnceAllowed(ending, index, downMs, () => this.#cut([index], rest, true, backMs));
    });
    return 'staged';
  }

  /** For local quorums, the witnesses are often a neighbour of the victim together with all other regions. */
  #witnessesOf(victim: number, witness: number): readonly number[] {
    const { regions } = this.#world;
    if (regions === undefined || randomChance(this.#random, 0.4)) return [witness];
    const isNeighbour = (index: number): boolean => regionAt(regions, index) === regionAt(regions, victim);
    const others = this.#others(victim);
    const neighbour = randomElement(
      this.#random,
      this.#running().filter(index => index !== victim && isNeighbour(index)),
    );
    return others.filter(index => index === neighbour || !isNeighbour(index));
  }

  /**
   * Terminates the node as soon as that is allowed, or another one if it is no longer a running member.
   *
   * @param whenBack called when the node restarts, unless another one was picked.
   */
  #loseOnceAllowed(ending: Ending, index: number, downMs: number, whenBack: () => void): void {
    const { time } = this.#world;
    const { mayLoseOne } = this.#victims;
    const storm = this.#storm;
    const lose = (index: number, whenBack: () => void): void => {
      if (storm !== this.#storm) return;
      if (mayLoseOne() && this.#running().includes(index)) this.#lose(ending, index, downMs, whenBack);
      else time.in(RETRY_MS, attempt);
    };
    const attempt = (): void => {
      if (storm !== this.#storm) return;
      const members = this.#runningMembers();
      if (members.length === 0 || !mayLoseOne()) return time.in(RETRY_MS, attempt);
      const isMember = members.includes(index);
      const victim = isMember ? index : this.#pickVictim(members)!;
      const back = isMember ? whenBack : () => {};
      if (ending === 'torn-batch') this.#whileFlushing(victim, () => lose(victim, back));
      else lose(victim, back);
    };
    attempt();
  }

  #lose(ending: Ending, index: number, downMs: number, whenBack: () => void): void {
    this.#victims.end(index, ending, ending !== 'restart' && randomChance(this.#random, 0.3));
    this.#recordStart(ending);
    this.#startLater(index, downMs, whenBack);
  }

  /** @param whenBack not called if the storm has ended by then. */
  #startLater(index: number, downMs: number, whenBack: () => void): void {
    const storm = this.#storm;
    this.#runLater(downMs, () => {
      const { machines } = this.#world;
      if (!machines.intendedMembers().includes(index)) return;
      machines.start(index);
      if (this.#startedBehind.has(index)) this.#supervise(machines.at(index)!);
      if (machines.clocks[index]!.aheadMs < -BROKEN_BY_MS / 2) this.#startedBehind.add(index);
      if (storm === this.#storm) whenBack();
    });
  }

  /**
   * Restarts the process if it has to exit, as a service manager would. A node that starts empty with a slow clock, and
   * crashes before it has outranked its predecessor, leaves a disk that looks outdated. The next process rightly gives
   * up that disk. Any other exit stays a violation.
   */
  #supervise(process: SimProcess): void {
    this.#world.time.in(RETRY_MS, () => {
      if (!process.running) return;
      if (process.node.member.supersededBecause === undefined) return this.#supervise(process);
      this.#victims.end(process.index, 'restart', false);
      this.#startLater(process.index, RETRY_MS, () => {});
    });
  }

  /** Runs an action in the middle of the machine's next flush. */
  #whileFlushing(index: number, action: () => void): void {
    const { watchers } = this.#world.drives!.at(index);
    const watcher = (moment: DiskMoment): void => {
      if (moment !== 'flush') return;
      watchers.delete(watcher);
      this.#world.time.in(INTO_FLUSH_MS, action);
    };
    watchers.add(watcher);
  }

  #cutPower(): Outcome {
    const flushing = this.#pickVictim(this.#running());
    if (flushing === undefined) return 'not now';
    const storm = this.#storm;
    this.#whileFlushing(flushing, () => {
      if (storm === this.#storm) this.#cutPowerNow();
    });
    return 'staged';
  }

  /** The node whose disk loses data is killed last. The others lose only their memory. */
  #cutPowerNow(): void {
    const order = shuffled(this.#random, this.#running());
    const losses = (['lost-tail', 'damage'] as const).filter(kind => this.#rates[kind] > 0);
    const loss = this.#victims.mayLoseOne() ? randomElement(this.#random, losses) : undefined;
    this.#world.log(`the power is cut for ${namesOf(order)}`);
    this.#victims.powerIsCut();
    for (const [i, index] of order.entries()) {
      const isTorn = this.#rates['torn-batch'] > 0 && randomChance(this.#random, 0.5);
      const isLast = i === order.length - 1;
      const ending = isLast && loss !== undefined ? loss : isTorn ? 'torn-batch' : 'crash';
      this.#victims.end(index, ending, true);
      this.#startLater(index, this.#mostlyShort(DOWN_MIN_MS, DOWN_MAX_MS), () => {});
    }
    this.#recordStart('power-cut');
  }

  #injectDiskFault(episode: 'full-disk' | 'slow-flush'): Outcome {
    const index = this.#pickVictim(this.#running());
    if (index === undefined || this.#faultyDisks.has(index)) return 'not now';
    const drive = this.#world.drives!.at(index);
    const turn = (isOn: boolean): void => {
      this.#world.log(`${episode} ${isOn ? 'begins' : 'ends'} at ${nameOf(index)}`);
      if (episode === 'full-disk') drive.isFull = isOn;
      else drive.rates = { ...drive.rates, 'slow-flush': isOn ? SLOW_FLUSHES : 0 };
    };
    this.#faultyDisks.add(index);
    turn(true);
    this.#runLater(this.#between(DISK_MIN_MS, DISK_MAX_MS), () => {
      this.#faultyDisks.delete(index);
      turn(false);
    });
    return 'begun';
  }

  #cut(side: readonly number[], other: readonly number[], bothWays: boolean, ms: number): void {
    const { network } = this.#world;
    const each = (change: (from: number, to: number) => void): void => {
      for (const a of side) {
        for (const b of other) {
          change(a, b);
          if (bothWays) change(b, a);
        }
      }
    };
    const names = `${namesOf(side)} ${bothWays ? '|' : '→'} ${namesOf(other)}`;
    this.#world.log(`cut ${names}`);
    each((from, to) => network.cut(from, to));
    this.#runLater(ms, () => {
      this.#world.log(`healed ${names}`);
      each((from, to) => network.heal(from, to));
    });
  }

  #running(): number[] {
    return this.#world.machines.running().map(({ index }) => index);
  }

  #runningMembers(): number[] {
    const { machines } = this.#world;
    return machines.intendedMembers().filter(index => machines.at(index) !== undefined);
  }

  /** Picks one of these machines at random; half of the time the leader's, if it is among them. */
  #pickVictim(indexes: readonly number[]): number | undefined {
    const leader = this.#target?.leader();
    if (leader !== undefined && indexes.includes(leader) && randomChance(this.#random, 0.5)) return leader;
    return randomElement(this.#random, indexes);
  }

  /** All machines but this one. */
  #others(index: number): number[] {
    return Array.from({ length: this.#world.machineCount }, (_, i) => i).filter(i => i !== index);
  }

  #pause(): Outcome {
    const process = this.#pickProcess();
    if (process === undefined) return 'not now';
    const ms = this.#mostlyShort(PAUSE_MIN_MS, this.#target === undefined ? PAUSE_MAX_MS : TARGET_PAUSE_MAX_MS);
    this.#world.log(`${process.name} pauses for ${ms.toFixed(0)} ms`);
    process.pause(ms);
    return 'begun';
  }

  /** As in a VM migration: the processes do not notice that time has passed. */
  #suspend(): Outcome {
    const process = this.#pickProcess();
    if (process === undefined) return 'not now';
    const { index } = process;
    const ms = this.#mostlyShort(SUSPENDED_MIN_MS, SUSPENDED_MAX_MS);
    this.#world.log(`${process.name} is suspended for ${ms.toFixed(0)} ms`);
    this.#cut([index], this.#others(index), true, ms);
    process.pause(ms);
    return 'begun';
  }

  /** A running process that is not paused. */
  #pickProcess(): SimProcess | undefined {
    const { machines } = this.#world;
    const index = this.#pickVictim(this.#running().filter(each => !machines.at(each)!.isPaused));
    return index === undefined ? undefined : machines.at(index);
  }

  /** A node that is down does not see its clock change. A node that is started later does, from its start. */
  #seenAt(index: number): Outcome {
    return this.#running().includes(index) ? 'begun' : 'unseen';
  }

  #setClock(): Outcome {
    const index = this.#pickVictim(this.#world.machines.intendedMembers())!;
    if (index === this.#broken) return 'not now';
    const jumpMs = this.#target === undefined ? JUMP_MS : TARGET_JUMP_MS;
    const aheadMs = Math.max(jumpMs, this.#rates.skew) * (2 * this.#fraction() - 1);
    this.#world.log(`the clock of n${index + 1} is set to be ahead by ${aheadMs.toFixed(0)} ms`);
    this.#world.machines.clocks[index]!.set(aheadMs);
    return this.#seenAt(index);
  }

  /**
   * Sets one clock an hour off, as a wrong time zone does. The other nodes outvote it. It stays off while a node starts
   * on the machine. The next clock breaks only after all nodes have seen the corrected one.
   */
  #breakClock(): Outcome {
    if (this.#broken !== undefined) return 'not now';
    const { time, machines } = this.#world;
    const index = this.#pickVictim(machines.intendedMembers())!;
    const clock = machines.clocks[index]!;
    const byMs = randomChance(this.#random, 0.5) ? BROKEN_BY_MS : -BROKEN_BY_MS;
    this.#broken = index;
    this.#world.log(`the clock of ${nameOf(index)} is set ${byMs > 0 ? 'an hour ahead' : 'an hour behind'}`);
    clock.set(clock.aheadMs + byMs);
    this.#runLater(this.#between(BROKEN_MIN_MS, BROKEN_MAX_MS), () => {
      time.in(freshClockMs(LAN_TIMINGS, machines.count), () => {
        this.#broken = undefined;
      });
      this.#world.log(`the clock of ${nameOf(index)} is corrected`);
      clock.set(clock.aheadMs - byMs);
    });
    return this.#seenAt(index);
  }

  /** Runs an action after `ms`, or at the end of the storm if that comes first. */
  #runLater(ms: number, action: () => void): void {
    const once = (): void => {
      if (this.#undo.delete(once)) action();
    };
    this.#undo.add(once);
    this.#world.time.in(ms, once);
  }

  #between(minMs: number, maxMs: number): number {
    return minMs + (maxMs - minMs) * this.#fraction();
  }

  #mostlyShort(minMs: number, maxMs: number): number {
    return minMs + (maxMs - minMs) * this.#fraction() ** 3;
  }

  #fraction(): number {
    return randomFraction(this.#random);
  }
}

function namesOf(group: readonly number[]): string {
  return group.map(nameOf).join(' ');
}
