import type { Random } from '../../lib/ports/random.ts';
import { randomElement, randomFraction } from '../../lib/random.ts';
import type { Condition, Covers } from '../checkers/availability.ts';
import { type Churn, MIN_MEMBERS } from '../faults/churn.ts';
import { isLocal } from '../options.ts';
import { regionAt } from '../world/regions.ts';
import { nameOf, REGION_HORIZON_MS } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { memberRegions, RegionCut, STAGGER_MS } from './region-cut.ts';
import { areSpread, placementVoters } from './voter-spread.ts';

/** The steps of a run that the phases are made of. */
export interface Run {
  /** Advances time in a window in which the covered operations must succeed. */
  measure(condition: Condition, ms: number, covers: Covers): void;
  /** Advances time until the cluster has recovered. */
  settle(after: string): void;
}

/** The time allowed for detecting that a region is unreachable. */
const DETECT_MS = 8_000;
/** Timeout for the voters to spread over the regions again. */
const SPREAD_BOUND_MS = 60_000;
/** The longest time for which a region is cut off, and so collects unsent writes, before it is lost. */
const DOOMED_MS = 2_000;

/** A session that has moved may need data from the other side, and then gets `STALE`. */
const STAYS_LOCAL: Covers = ({ db, carriesSession }) => isLocal(db) && !carriesSession;

/** The phases of a run in which a whole region is away. */
export class RegionPhases {
  readonly #world: VirtualWorld;
  readonly #run: Run;
  readonly #churn: Churn;
  readonly #random: Random;

  constructor(world: VirtualWorld, run: Run, churn: Churn, random: Random) {
    this.#world = world;
    this.#run = run;
    this.#churn = churn;
    this.#random = random;
  }

  /**
   * Cuts a region off for longer than the tombstone horizon, with tombstones above the threshold. Both sides must serve
   * the local levels, no member may be removed, and after the heal the voters must spread over the regions again.
   *
   * **No false positives:** a single member is down for at most `STAGGER_MS` and a reconnection, less than the horizon.
   */
  isolate(): void {
    const world = this.#world;
    const regions = memberRegions(world);
    if (world.isDone || regions.length < 2) return;
    const { latest: epoch } = world.epochs;
    const cut = new RegionCut(world, randomElement(this.#random, regions)!);
    world.faults['region-outage']++;
    cut.addTombstones();
    world.pass(DETECT_MS);
    this.#run.measure('region-away', REGION_HORIZON_MS, STAYS_LOCAL);
    const spared = world.machines.running().find(({ node }) => !node.cluster!.hasTooManyTombstones);
    if (spared !== undefined)
      world.report({ kind: 'idle', what: `the tombstones of ${spared.name} stayed below the threshold` });
    cut.healStaggered(this.#random);
    world.pass(STAGGER_MS);
    world.passUntil(() => world.epochs.latest > epoch || world.machines.isSettled(), SPREAD_BOUND_MS);
    if (world.epochs.latest > epoch)
      world.report({ kind: 'removed', what: 'the ring changed although a region was only cut off' });
    this.#run.settle('a region came back');
    this.#awaitSpread();
  }

  /**
   * Destroys a region, which an operator then forgets. That takes a majority of the placement group in other regions.
   *
   * @returns false if the cluster can spare no region.
   */
  lose(): boolean {
    const world = this.#world;
    const region = randomElement(
      this.#random,
      memberRegions(world).filter(each => this.#maySpare(each)),
    );
    if (world.isDone || region === undefined) return false;
    const cut = new RegionCut(world, region);
    world.pass(DOOMED_MS * randomFraction(this.#random));
    this.#churn.loseRegion(region);
    world.faults['region-loss']++;
    cut.heal();
    return true;
  }

  #maySpare(region: string): boolean {
    const { machines, regions } = this.#world;
    const survives = (index: number): boolean => regionAt(regions, index) !== region;
    const voters = placementVoters(this.#world);
    const hasMajority = 2 * voters.filter(survives).length > voters.length;
    return hasMajority && machines.intendedMembers().filter(survives).length >= MIN_MEMBERS;
  }

  #awaitSpread(): void {
    const world = this.#world;
    const isSpread = (): boolean => world.machines.isSettled() && areSpread(world, placementVoters(world));
    if (world.passUntil(isSpread, SPREAD_BOUND_MS) !== undefined) return;
    const voters = placementVoters(world).map(nameOf).join(' ');
    const what = `${SPREAD_BOUND_MS} ms after a region came back the placement group's voters are ${voters}`;
    world.report({ kind: 'not-settled', what });
  }
}
