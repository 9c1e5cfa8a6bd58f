import { randomChance, randomElement, randomFraction } from '../../lib/random.ts';
import { regionAt } from '../world/regions.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { type Churn, MIN_MEMBERS } from './churn.ts';

/** The longest pause before an operation, and the longest time for which a stopped node stays down. */
const MAX_PAUSE_MS = 500;
const RING_CHANGES = 0.4;
/** The share of operations on a slow network, where the nodes learn of a change at clearly different times. */
const SLOW_NETWORKS = 0.6;
/** Timeout for a graceful stop. */
const DRAIN_BOUND_MS = 5_000;

/** An operator's planned work, which must not act as a fault: graceful restarts, joins and leaves, one after another. */
export class Maintenance {
  isActive = false;
  readonly #world: VirtualWorld;
  readonly #churn: Churn;
  readonly #settle: (after: string) => void;

  /** @param settle advances time until the cluster has settled. */
  constructor(world: VirtualWorld, churn: Churn, settle: (after: string) => void) {
    this.#world = world;
    this.#churn = churn;
    this.#settle = settle;
  }

  /** Advances time by at least `ms`, until the last operation is complete. */
  run(ms: number): void {
    const { time, random, messages } = this.#world;
    const untilMs = time.nowMs + ms;
    this.isActive = true;
    while (time.nowMs < untilMs && !this.#world.isDone) {
      this.#pause();
      messages.isSlow = randomChance(random, SLOW_NETWORKS);
      if (!(randomChance(random, RING_CHANGES) && this.#churn.beginChange(false))) this.#restartOne();
      this.#settle('planned work');
    }
    this.isActive = messages.isSlow = false;
  }

  /** Begins a graceful stop. */
  stop(index: number): void {
    const { machines } = this.#world;
    machines.at(index)!.drain(() => machines.stop(index));
  }

  /** Spares regions of fewer than three nodes, which have no local quorum without one of them. */
  #restartOne(): void {
    const world = this.#world;
    const { machines, regions, random } = world;
    const members = machines.intendedMembers();
    const neighboursOf = (index: number) =>
      members.filter(each => regionAt(regions, each) === regionAt(regions, index));
    const index = randomElement(
      random,
      members.filter(each => neighboursOf(each).length >= MIN_MEMBERS),
    );
    if (index === undefined) return;
    this.stop(index);
    if (world.passUntil(() => machines.at(index) === undefined, DRAIN_BOUND_MS) === undefined)
      return world.report({ kind: 'not-settled', what: `a graceful stop takes more than ${DRAIN_BOUND_MS} ms` });
    this.#pause();
    machines.start(index);
  }

  #pause(): void {
    this.#world.pass(MAX_PAUSE_MS * randomFraction(this.#world.random));
  }
}
