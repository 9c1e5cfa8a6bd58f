import { workMeter } from '../lib/time-slices.ts';
import type { Node } from './node.ts';

const TICK_MS = 20;
/** While idle in a cluster. Raft ticks at this rate anyway, so heartbeats and elections are unaffected. */
const IDLE_TICK_MS = 60;
/** While idle without peers. This is Redis's default `hz`. */
const ALONE_TICK_MS = 100;

/** A node is idle after this long without activity. */
const IDLE_AFTER_MS = 2_000;
/** A node that waits for its cluster has little to do, but should not delay a prompt bootstrap. */
const LONG_WAIT_MS = 5_000;
/** Up to this many commands between two ticks are no activity, unless they access keys: they may be health checks. */
const MAX_IDLE_COMMANDS = 2;

/** Chooses the interval between ticks. They run cold code, and are nearly all the CPU time of an idle node. */
export class TickPacer {
  readonly #node: Node;
  readonly #startedMs: number;
  #activeMs: number;
  #workUnits = 0;
  #commands = 0;

  constructor(node: Node, nowMs: number) {
    this.#node = node;
    this.#startedMs = nowMs;
    this.#activeMs = nowMs;
  }

  /** Call this once for each tick. */
  nextIntervalMs(nowMs: number): number {
    const { cluster } = this.#node;
    if (this.#hasWorked() || !this.#isSettled) this.#activeMs = nowMs;
    if (cluster === undefined) return nowMs - this.#startedMs >= LONG_WAIT_MS ? ALONE_TICK_MS : TICK_MS;
    if (nowMs - this.#activeMs < IDLE_AFTER_MS) return TICK_MS;
    return cluster.peers.length === 1 ? ALONE_TICK_MS : IDLE_TICK_MS;
  }

  /** Replication, repair, expiry and transfers all access records, and so count as work. */
  #hasWorked(): boolean {
    const commands = this.#node.clients.counters.totalCommandsProcessed;
    const hasWorked = workMeter.units !== this.#workUnits || commands - this.#commands > MAX_IDLE_COMMANDS;
    this.#workUnits = workMeter.units;
    this.#commands = commands;
    return hasWorked;
  }

  /** Whether no failover or ring change is in progress. */
  get #isSettled(): boolean {
    const { cluster } = this.#node;
    if (cluster === undefined || cluster.topology.change !== undefined) return false;
    return cluster.peers.every(({ isSelf, reachable }) => isSelf || reachable);
  }
}
