import type { Peer } from '../cluster/peers/peer.ts';
import type { Clock } from '../lib/ports/clock.ts';
import type { Gossip } from './gossip.ts';

/** A longer gap between ticks is a stall of the process. */
const STALL_MS = 1_000;
/** After a start or a stall, live members have this long to become reachable. */
const LINK_TIMEOUT_MS = 1_000;
const TIMEOUT_MS = 5_000;

/**
 * Makes a node that has been away pull before it writes. `DEL`, `SREM` and `INCR` act on the records that their node
 * has, so on stale ones they would leave the missed writes in place, or restart a counter.
 *
 * A node has been away from all members after a start or a stall, and from the unreachable ones while it reaches fewer
 * than half of the cluster. It pulls from each of those that it reaches, since some may have been away too. Only a pull
 * that began afterwards counts: a greeting may have waited in a socket's buffer.
 */
export class Absence {
  readonly #gossip: Gossip;
  readonly #clock: Clock;
  readonly #peers: () => readonly Peer[];
  /** When this node was last away from each member. All times are monotonic. */
  readonly #awayMs = new Map<Peer, number>();
  /** A start counts as a stall. */
  #tickedMs = Number.NEGATIVE_INFINITY;
  #linkDeadlineMs = Number.NEGATIVE_INFINITY;
  /** Set while writes wait. */
  #deadlineMs: number | undefined;
  #isInMinority = false;

  /** @param peers all members, including this node. */
  constructor(gossip: Gossip, clock: Clock, peers: () => readonly Peer[]) {
    this.#gossip = gossip;
    this.#clock = clock;
    this.#peers = peers;
  }

  /** Whether writes must wait. It becomes false only in `advance`, so that no write overtakes one that is waiting. */
  get isCatchingUp(): boolean {
    return this.#deadlineMs !== undefined || this.#hasStalled();
  }

  /** A new cluster has no writes that this node could have missed. */
  bootstrapped(): void {
    this.#tickedMs = this.#clock.monotonicMs();
  }

  /** Call also during a merge, which is no stall. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    const peers = this.#peers();
    const hasStalled = this.#hasStalled();
    this.#tickedMs = nowMs;
    this.#isInMinority = 2 * peers.filter(({ reachable }) => reachable).length < peers.length;
    for (const peer of peers)
      if (!peer.isSelf && (hasStalled || (this.#isInMinority && !peer.reachable))) this.#awayMs.set(peer, nowMs);
    if (!hasStalled) return;
    this.#linkDeadlineMs = nowMs + LINK_TIMEOUT_MS;
    // Not extended, or a node that keeps stalling would never write.
    this.#deadlineMs ??= nowMs + TIMEOUT_MS;
  }

  /** Starts the next pull, or ends the wait. */
  advance(): void {
    if (this.#awayMs.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const awaited = this.#peers().filter(peer => this.#isAwaited(peer, nowMs));
    this.#deadlineMs ??= nowMs + TIMEOUT_MS;
    if (awaited.length > 0 && nowMs < this.#deadlineMs) return this.#gossip.pullFromAny(awaited);
    this.#deadlineMs = undefined;
    for (const peer of this.#awayMs.keys()) if (peer.reachable || !this.#isInMinority) this.#awayMs.delete(peer);
  }

  #isAwaited(peer: Peer, nowMs: number): boolean {
    const awayMs = this.#awayMs.get(peer);
    if (awayMs === undefined || this.#gossip.hasPulledSince(peer, awayMs)) return false;
    return peer.reachable || (peer.alive && nowMs < this.#linkDeadlineMs);
  }

  #hasStalled(): boolean {
    return this.#peers().length > 1 && this.#clock.monotonicMs() - this.#tickedMs > STALL_MS;
  }
}
