import { assert } from '../../lib/assert.ts';
import { randomBelow, shuffled } from '../../lib/random.ts';
import { MembershipNetwork, type Observed } from './membership-network.ts';

/** By then all nodes know each other, and the initial gossip has died down. */
const SETTLE_MS = 10_000;
/** Much longer than it takes all nodes to declare a silent node dead. */
const TIMEOUT_MS = 60_000;

export interface DetectionOptions {
  readonly nodes: number;
  readonly seed: number;
  readonly crashes: number;
}

/** Virtual milliseconds since the crash, one entry per crash, ascending. */
export interface DetectionFigures {
  /** Until the first other node suspects the crashed one. */
  readonly suspectedMs: readonly number[];
  /** Until all other nodes consider the crashed one dead. */
  readonly deadEverywhereMs: readonly number[];
}

/**
 * Crashes nodes one after another, silently: the machine fails, so no connection is closed. Each node is back before
 * the next one crashes.
 */
export function measureDetection({ nodes, seed, crashes }: DetectionOptions): DetectionFigures {
  const [suspectedMs, deadEverywhereMs]: [number[], number[]] = [[], []];
  let firstSuspicionMs = Number.NaN;
  const network = new MembershipNetwork({
    nodes,
    seed,
    encoded: false,
    observe: ({ type, nowMs }) => {
      if (type === 'suspect' && Number.isNaN(firstSuspicionMs)) firstSuspicionMs = nowMs;
    },
  });
  const random = network.random.fork();
  network.time.pass(SETTLE_MS);
  for (let i = 0; i < crashes; i++) {
    network.time.pass(SETTLE_MS + randomBelow(random, SETTLE_MS));
    const { name } = network.nodes[randomBelow(random, nodes)]!;
    const crashedMs = network.time.nowMs;
    firstSuspicionMs = Number.NaN;
    network.crash(name, 'silent');
    const deadMs = network.time.passUntil(() => network.allBelieve(name, 'dead'), TIMEOUT_MS);
    assert(deadMs !== undefined, `${name} has crashed and is not dead everywhere after ${TIMEOUT_MS} ms`);
    suspectedMs.push(firstSuspicionMs - crashedMs);
    deadEverywhereMs.push(deadMs);
    network.restart(name);
  }
  return { suspectedMs: ascending(suspectedMs), deadEverywhereMs: ascending(deadEverywhereMs) };
}

export interface HealthOptions {
  readonly nodes: number;
  readonly seed: number;
  readonly hours: number;
  /** The message loss rate. */
  readonly loss: number;
  /** The number of nodes that stall repeatedly, for up to `maxStallMs`. */
  readonly stalling: number;
  readonly maxStallMs: number;
}

export interface HealthFigures {
  readonly stalls: number;
  readonly stalledMs: number;
  readonly messages: number;
  /** Counted once for each node that reached the verdict. All of them are false positives, because no node crashes. */
  readonly suspicions: number;
  readonly deaths: number;
}

/** Bounds of the time between two stalls of a node. The minimum leaves it time to send. */
const MAX_PAUSE_MS = 10_000;
const MIN_PAUSE_MS = 500;

/**
 * Counts false positives among nodes that do not crash, with lost messages and stalls. @param onHour called every virtual
 * hour.
 */
export function watchHealth(options: HealthOptions, onHour: (hours: number) => void = () => {}): HealthFigures {
  const counts = { suspect: 0, dead: 0 };
  const observe = ({ type }: Observed): void => {
    if (type === 'suspect' || type === 'dead') counts[type]++;
  };
  const network = new MembershipNetwork({ ...options, encoded: false, observe });
  const random = network.random.fork();
  let [stalls, stalledMs] = [0, 0];
  for (const { name } of shuffled(random, network.nodes).slice(0, options.stalling)) {
    const stall = (): void => {
      const ms = 1 + randomBelow(random, options.maxStallMs);
      stalls++;
      stalledMs += ms;
      network.stall(name, ms);
      network.time.in(ms + MIN_PAUSE_MS + randomBelow(random, MAX_PAUSE_MS - MIN_PAUSE_MS), stall);
    };
    network.time.in(SETTLE_MS + randomBelow(random, MAX_PAUSE_MS), stall);
  }
  for (let left = options.hours; left > 0; left--) {
    network.time.pass(Math.min(left, 1) * 3_600_000);
    onHour(Math.min(options.hours, options.hours - left + 1));
  }
  return { stalls, stalledMs, messages: network.messages, suspicions: counts.suspect, deaths: counts.dead };
}

/** The bytes per second that each of `nodes` idle nodes sends on the bus, including frame but not TCP headers. */
export function measureIdleBytes(nodes: number, seed: number): number {
  const network = new MembershipNetwork({ nodes, seed });
  // By then round-robin pings have introduced each node to every other.
  network.time.pass(SETTLE_MS + nodes * 1_000);
  const [before, seconds] = [network.bytes, 120];
  network.time.pass(seconds * 1_000);
  return (network.bytes - before) / nodes / seconds;
}

/** The nearest-rank quantile. @param values ascending, not empty. */
export function quantile(values: readonly number[], share: number): number {
  return values[Math.max(0, Math.ceil(values.length * share) - 1)]!;
}

function ascending(values: number[]): number[] {
  return values.sort((a, b) => a - b);
}
