import type { ConvergenceResult } from '../engine/database.ts';
import { randomElement, randomFraction } from '../lib/random.ts';
import { SeededRandom } from '../lib/seeded-random.ts';
import { AvailabilityCheck, type Condition, type Covers } from './checkers/availability.ts';
import { checkNoHealing, firstDifference } from './checkers/convergence.ts';
import { checkActivity } from './checkers/idleness.ts';
import type { SimKey } from './checkers/stored-key.ts';
import { STORE } from './disk/simulated-drive.ts';
import { Churn, MIN_MEMBERS } from './faults/churn.ts';
import { Maintenance } from './faults/maintenance.ts';
import { type Ending, Nemesis, type Victims } from './faults/nemesis.ts';
import { isLocal, SIMULATED_KEYSPACES, type SimulationOptions } from './options.ts';
import { RegionPhases } from './regions/region-phases.ts';
import type { SimulationReport } from './report.ts';
import { SimClient } from './workloads/client.ts';
import type { Findings, Workload } from './workloads/workload.ts';
import { type Regions, regionAt } from './world/regions.ts';
import type { VirtualWorld } from './world/virtual-world.ts';

type RunOptions = Pick<SimulationOptions, 'seed' | 'durationMs' | 'clients' | 'faults'>;

/**
 * The maximum length of a round in virtual milliseconds. A round has four phases: fault-free, one node down, a storm of
 * faults, and recovery.
 */
const ROUND_MS = 120_000;
const CALM_SHARE = 0.15;
const ONE_DOWN_SHARE = 0.2;
/** The part of a round that is set aside for `Workload.beginBetweenFaults`. */
const BETWEEN_FAULTS_SHARE = 0.4;
/** The time allowed for detecting a killed process, and a failed machine. */
const DETECT_KILL_MS = 2_000;
const DETECT_SILENCE_MS = 8_000;
/**
 * A storm in which some kinds of fault have not occurred is extended by at most 30 s for each of them, and then lasts 6
 * s more.
 */
const OVERTIME_BOUND_MS = 30_000;
const AFTERMATH_MS = 6_000;
/** Timeout for connected nodes to see each other alive, finish rebuilding and trust their clocks. */
const SETTLE_BOUND_MS = 60_000;
/** Timeout for convergence after the last write: a few rounds of anti-entropy. */
const CONVERGE_BOUND_MS = 45_000;
/** The same without faults in several regions, in addition to the round trips. */
const RELAY_BOUND_MS = 500;
/** Timeout for collecting all tombstones: a few rounds of collection. */
const COLLECT_BOUND_MS = 60_000;
/** The rest before `Workload.hasRested`: several rounds of anti-entropy. */
const REST_MS = 75_000;
const REPEATED_CRASHES = 3;
/** Timeout for the digests of converged replicas to match. */
const CONVERGED_BOUND_MS = 30_000;
/** Timeout for the last replies. */
const REPLY_BOUND_MS = 5_000;
/** How often all stores are inspected. The keys of a write are also inspected when it completes. */
const INSPECTION_MS = 250;
/** Gives ring changes their own random stream, so that runs without them are unaffected. */
const CHURN_SALT = 0x5eed;
const REGIONS_SALT = 0x4e61;
/** How long clients run before a region or process is lost, and the length of the storm in which it is forgotten. */
const BEFORE_LOSS_MS = 1_000;
const AFTER_LOSS_MS = 6_000;
/** The connections of an exited process are reset within this time. */
const RESET_MS = 20;
const MAX_STORY_LINES = 400;

/** One run of a cluster with a workload's clients and checkers, under fault injection. Not reusable. */
export class Simulation {
  readonly #world: VirtualWorld;
  readonly #options: RunOptions;
  readonly #workload: Workload;
  readonly #churn: Churn;
  readonly #nemesis: Nemesis;
  readonly #maintenance: Maintenance;
  readonly #clients: readonly SimClient[];
  readonly #availability: AvailabilityCheck;
  readonly #regionPhases: RegionPhases;
  #activeMs = 0;
  #convergenceMs = 0;
  #settlingMs = 0;
  #overtimeMs = 0;
  #collectionMs = 0;
  #rounds = 0;

  constructor(world: VirtualWorld, options: RunOptions, workload: Workload) {
    const { seed, clients, faults } = options;
    const { checker, target } = workload;
    this.#world = world;
    this.#options = options;
    this.#workload = workload;
    const crash = (index: number, silently: boolean): void =>
      this.#maintenance.isActive ? this.#maintenance.stop(index) : this.#end(index, 'crash', silently);
    this.#churn = new Churn(world, crash, new SeededRandom(seed + CHURN_SALT));
    this.#availability = new AvailabilityCheck(world.regions?.roundTripMs);
    const steps = { measure: this.#measure.bind(this), settle: this.#settle.bind(this) };
    this.#regionPhases = new RegionPhases(world, steps, this.#churn, new SeededRandom(seed + REGIONS_SALT));
    this.#maintenance = new Maintenance(world, this.#churn, steps.settle);
    const victims: Victims = {
      mayLoseOne: () => (target ?? world.machines).mayLoseOne() && !this.#churn.hasLostMember,
      end: (index, ending, silently) => this.#end(index, ending, silently),
      powerIsCut: () => checker.powerIsCut?.(),
      churn: () => this.#churn.beginChange(target?.mayLoseLog?.()),
    };
    this.#nemesis = new Nemesis(world, victims, faults, target);
    this.#clients = Array.from(
      { length: clients },
      (_, i) => new SimClient(i, world, workload.behaviourOf(i, world.root.fork()), this.#availability),
    );
  }

  /** Runs round after round, up to the first violation. */
  run(): void {
    const { durationMs } = this.#options;
    const world = this.#world;
    world.startBootstrapMembers();
    this.#settle('the bootstrap');
    this.#inspect();
    while (this.#activeMs < durationMs && !world.isDone) this.#round(Math.min(ROUND_MS, durationMs - this.#activeMs));
    if (this.#options.faults['region-loss'] > 0 && !world.isDone) this.#loseRegion();
    this.#availability.check(world.report);
    if (!world.isDone) this.#workload.checkAtEnd?.();
  }

  // A round

  #round(lengthMs: number): void {
    this.#rounds++;
    this.#activeMs += lengthMs;
    const betweenMs = this.#workload.beginBetweenFaults === undefined ? 0 : lengthMs * BETWEEN_FAULTS_SHARE;
    this.#startClients();
    if (this.#workload.target === undefined) this.#allPhases(lengthMs - betweenMs);
    else this.#storm(lengthMs, false);
    this.#heal();
    if (betweenMs > 0 && !this.#world.isDone) this.#betweenFaults(betweenMs);
    if (this.#workload.hasRested !== undefined && !this.#world.isDone) this.#afterRest();
  }

  #afterRest(): void {
    if (this.#options.faults.crash > 0) this.#crashRepeatedly();
    this.#world.pass(REST_MS);
    this.#workload.hasRested!();
    this.#startClients();
    this.#storm(AFTERMATH_MS, false);
    this.#heal();
  }

  /** A storm seldom ends several processes of one node. */
  #crashRepeatedly(): void {
    const world = this.#world;
    const index = randomElement(world.random, world.machines.intendedMembers())!;
    this.#startClients();
    for (let i = 0; i < REPEATED_CRASHES && !world.isDone; i++) {
      world.pass(BEFORE_LOSS_MS);
      this.#end(index, 'crash', false);
      world.pass(RESET_MS);
      world.machines.start(index);
      this.#settle('a restart');
    }
    this.#heal();
  }

  #betweenFaults(ms: number): void {
    this.#workload.beginBetweenFaults!();
    this.#awaitConverged();
    this.#world.log('the phase between faults begins');
    this.#startClients();
    this.#maintenance.run(ms);
    this.#heal();
  }

  #allPhases(lengthMs: number): void {
    const { faults } = this.#options;
    const hasFaults = Object.values(faults).some(rate => rate > 0);
    const downMs = faults.crash > 0 ? lengthMs * ONE_DOWN_SHARE : 0;
    const calmMs = hasFaults ? lengthMs * CALM_SHARE : lengthMs;
    this.#measure('fault-free', calmMs);
    if (this.#world.regions !== undefined) this.#awaitRelays(this.#world.regions);
    if (faults['region-outage'] > 0) this.#regionOutage();
    if (downMs > 0) this.#oneDown(downMs);
    if (hasFaults) this.#storm(lengthMs - calmMs - downMs, true);
  }

  /** Without a fault, writes must reach all regions by replication, long before anti-entropy would carry them. */
  #awaitRelays({ roundTripMs }: Regions): void {
    this.#stopClients();
    const isLeaderless = ({ db }: SimKey): boolean =>
      SIMULATED_KEYSPACES.some(each => each.db === db && each.policy !== 'mirror');
    this.#awaitConvergence(this.#workload.keys.filter(isLeaderless), RELAY_BOUND_MS + 2 * roundTripMs);
    this.#startClients();
  }

  /** The replicas converge before the next crash, which would excuse the loss of writes at W = 1. */
  #regionOutage(): void {
    this.#regionPhases.isolate();
    this.#heal();
    this.#startClients();
  }

  #loseRegion(): void {
    this.#startClients();
    this.#world.pass(BEFORE_LOSS_MS);
    if (this.#regionPhases.lose()) this.#storm(AFTER_LOSS_MS, false);
    this.#heal();
  }

  /** Advances time in a window in which operations must succeed. */
  #measure(condition: Condition, ms: number, covers?: Covers): void {
    this.#availability.open(condition, covers);
    this.#world.pass(ms);
    this.#availability.close(this.#world.time.nowMs);
  }

  #oneDown(ms: number): void {
    const world = this.#world;
    if (world.isDone) return;
    const silently = ms > 2 * DETECT_SILENCE_MS && randomFraction(world.random) < 0.5;
    const graceMs = Math.min(ms / 2, silently ? DETECT_SILENCE_MS : DETECT_KILL_MS);
    const index = randomElement(world.random, world.machines.intendedMembers())!;
    this.#end(index, 'crash', silently);
    world.pass(graceMs);
    this.#measure('one-down', ms - graceMs, this.#servedWithout(index));
    world.machines.start(index);
    this.#settle('a restart');
  }

  /** In a region of two nodes, `local-quorum` needs both. */
  #servedWithout(down: number): Covers {
    const { machines, regions } = this.#world;
    const region = machines.intendedMembers().filter(index => regionAt(regions, index) === regionAt(regions, down));
    if (regions === undefined || region.length >= MIN_MEMBERS) return () => true;
    const quorums = SIMULATED_KEYSPACES.filter(({ db, policy }) => policy === 'quorum' && isLocal(db));
    return ({ db, machine }) => !(region.includes(machine) && quorums.some(each => each.db === db));
  }

  /** @param needsEveryKind whether the storm continues until every kind of fault has occurred. */
  #storm(ms: number, needsEveryKind: boolean): void {
    if (this.#world.isDone) return;
    this.#world.log('the storm begins');
    this.#nemesis.begin(ms);
    this.#world.pass(ms);
    if (needsEveryKind && this.#nemesis.due.length > 0) this.#extendStorm();
    this.#nemesis.end();
    this.#world.log('the storm is over');
    this.#settle('the storm');
  }

  #extendStorm(): void {
    this.#nemesis.extend();
    const boundMs = OVERTIME_BOUND_MS * this.#nemesis.due.length;
    const tookMs = this.#world.passUntil(() => this.#nemesis.due.length === 0, boundMs);
    this.#overtimeMs = Math.max(this.#overtimeMs, tookMs ?? boundMs);
    if (tookMs !== undefined) return this.#world.pass(AFTERMATH_MS);
    const what = `${this.#nemesis.due.join(', ')} did not occur in a storm, nor ${boundMs} ms later: ${this.#unfinished()}`;
    this.#world.report({ kind: 'idle', what });
  }

  #startClients(): void {
    for (const client of this.#clients) client.start();
  }

  #stopClients(): void {
    for (const client of this.#clients) client.stop();
    this.#world.passUntil(() => !this.#clients.some(({ isWaiting }) => isWaiting), REPLY_BOUND_MS);
    for (const client of this.#clients) client.giveUp();
  }

  /** Stops the clients, and checks that the replicas converge in time. */
  #heal(): void {
    const { checker, keys } = this.#workload;
    this.#stopClients();
    checker.checkReplies?.();
    if (!this.#awaitConvergence(keys, CONVERGE_BOUND_MS)) return;
    checker.checkConverged();
    this.#awaitCollection();
    this.#awaitConverged();
  }

  /** @returns false after a violation. */
  #awaitConvergence(keys: readonly SimKey[], boundMs: number): boolean {
    const world = this.#world;
    if (world.isDone) return false;
    const processes = world.machines.running();
    const difference = () => firstDifference(processes, keys, world.machines.fastestWallMs());
    const tookMs = world.passUntil(() => difference() === undefined, boundMs);
    if (world.isDone) return false;
    if (tookMs !== undefined) {
      this.#convergenceMs = Math.max(this.#convergenceMs, tookMs);
      return true;
    }
    const { db, key, held } = difference()!;
    const what = `replicas of ${key} in db ${db} differ ${boundMs} ms after the last write: ${held}`;
    world.report({ kind: 'divergence', what, key: { db, name: key } });
    return false;
  }

  /**
   * While all members run, tombstones must be collected. Their number may rise first, because expired values become
   * tombstones.
   */
  #awaitCollection(): void {
    const world = this.#world;
    const tombstones = (): number => world.machines.tombstones(world.keyspaces);
    const tookMs = world.passUntil(() => tombstones() === 0, COLLECT_BOUND_MS);
    if (tookMs !== undefined) this.#collectionMs = Math.max(this.#collectionMs, tookMs);
    else if (!world.isDone) {
      const what = `${COLLECT_BOUND_MS} ms after replicas became equal nodes hold ${tombstones()} tombstones`;
      world.report({ kind: 'not-collected', what });
    }
  }

  /** Checks that `COTERIE CONVERGED` reports the convergence too. */
  #awaitConverged(): void {
    const world = this.#world;
    for (const db of world.keyspaces) {
      if (world.isDone) return;
      const { server } = world.machines.running()[0]!.node;
      let result: ConvergenceResult | undefined;
      const query = (): void => {
        result = undefined;
        server.converged(db, each => {
          result = each;
        });
      };
      const isConverged = (): boolean => {
        if (result === undefined) return false;
        if ('differing' in result && result.differing === 0) return true;
        query();
        return false;
      };
      query();
      if (world.passUntil(isConverged, CONVERGED_BOUND_MS) !== undefined || world.isDone) continue;
      const what = `replicas are equal, and ${CONVERGED_BOUND_MS} ms later CONVERGED says of db ${db}: ${JSON.stringify(result)}`;
      world.report({ kind: 'not-converged', what });
    }
  }

  #settle(after: string): void {
    const world = this.#world;
    const tookMs = world.passUntil(() => this.#churn.isQuiet && world.machines.isSettled(), SETTLE_BOUND_MS);
    if (tookMs !== undefined) this.#settlingMs = Math.max(this.#settlingMs, tookMs);
    else if (!world.isDone) {
      const what = `${SETTLE_BOUND_MS} ms after ${after} nodes do not see each other alive, linked and rebuilt, or distrust their clocks: ${this.#unfinished()}`;
      world.report({ kind: 'not-settled', what });
    }
  }

  /** Describes why the cluster is not settled. */
  #unfinished(): string {
    return [this.#world.machines.unsettled(), this.#churn.unfinished()].filter(part => part !== '').join('; ');
  }

  #inspect(): void {
    this.#churn.tick();
    this.#workload.checker.inspect?.();
    if (this.#options.faults.damage === 0) checkNoHealing(this.#world.machines.running(), this.#world.report);
    this.#world.time.in(INSPECTION_MS, () => this.#inspect());
  }

  // Faults

  #end(index: number, ending: Ending, silently: boolean): void {
    const { machines } = this.#world;
    const isTorn = ending === 'torn-batch';
    this.#workload.target?.ending(index);
    const process = ending === 'restart' ? machines.stop(index) : machines.crash(index, silently, isTorn);
    const diskLost = this.#damage(index, ending);
    this.#workload.checker.processEnded?.(process, diskLost);
    if (silently) return;
    for (const client of this.#clients) {
      this.#world.time.in(RESET_MS * randomFraction(this.#world.random), () => client.lost(process));
    }
  }

  /** @returns whether the disk has lost durable data. */
  #damage(index: number, ending: Ending): boolean {
    const drive = this.#world.drives?.at(index);
    if (ending === 'lost-tail') return drive!.loseTail(STORE);
    return ending === 'damage' && drive!.damageOne(STORE);
  }

  // Reporting

  /** The report of the run, which fails if too little has happened. */
  report(options: SimulationOptions, findings: Findings): SimulationReport {
    checkActivity(options, this.#summary(options, findings), this.#activeMs, findings.acknowledged, this.#world.report);
    return this.#summary(options, findings);
  }

  #summary(options: SimulationOptions, { acknowledged, ...checked }: Findings): SimulationReport {
    const { violation, time, trace, network, faults, epochs, machines } = this.#world;
    return {
      options,
      violation,
      story: this.#story(),
      virtualMs: time.nowMs,
      trace: trace.hash,
      events: trace.events,
      messages: network.messages,
      operations: this.#availability.operations,
      acknowledgedWrites: [...acknowledged.values()].reduce((sum, count) => sum + count, 0),
      ...checked,
      faults,
      churn: this.#churn.counts,
      tides: this.#churn.tides,
      owners: epochs.owners,
      regionChanges: epochs.regionChanges,
      epoch: epochs.latest,
      counters: machines.counters(),
      availability: this.#availability.conditions,
      convergenceMs: this.#convergenceMs,
      settlingMs: this.#settlingMs,
      overtimeMs: this.#overtimeMs,
      collectionMs: this.#collectionMs,
      rounds: this.#rounds,
    };
  }

  #story(): readonly string[] {
    const { violation, lines } = this.#world;
    if (violation === undefined) return [];
    const { key } = violation;
    const operations = (key && this.#workload.checker.linesOf?.(key.db, key.name)) ?? [];
    const story = [...operations, ...lines].sort(([a], [b]) => a - b);
    return story.slice(-MAX_STORY_LINES).map(([atMs, line]) => `${(atMs / 1000).toFixed(4).padStart(10)}  ${line}`);
  }
}
