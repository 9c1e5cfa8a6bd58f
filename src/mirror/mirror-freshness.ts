import type { Peer } from '../cluster/peers/peer.ts';
import { Freshness, type FreshnessPorts, LINK_TIMEOUT_MS } from '../records/freshness.ts';

const TIMEOUT_MS = 5_000;

interface MirrorPorts extends FreshnessPorts {
  /** As in `Gossip`. */
  pullFromAny(peers: readonly Peer[]): void;
}

/**
 * Makes a node that has been away pull before it writes. It lags behind all members after a start or a stall, and behind
 * the unreachable ones while it reaches fewer than half of the cluster. It pulls from each of those that it reaches,
 * since some may have been away too. A greeting does not count: it may have waited in a socket's buffer.
 */
export class MirrorFreshness extends Freshness<MirrorPorts> {
  /** A start counts as a stall, at the first tick. */
  #isStarting = true;
  #linkDeadlineMs = Number.NEGATIVE_INFINITY;
  /** Set while writes wait. */
  #deadlineMs: number | undefined;
  #isInMinority = false;

  /** Whether writes must wait. It becomes false only in `advance`, so that no write overtakes one that is waiting. */
  get isCatchingUp(): boolean {
    return this.#deadlineMs !== undefined || (this.ports.peers().length > 1 && (this.#isStarting || this.hasStalled));
  }

  /** A new cluster has no writes that this node could have missed. */
  bootstrapped(): void {
    this.#isStarting = false;
    this.tickedMs = this.clock.monotonicMs();
  }

  /** Call also during a merge, which is no stall. */
  override tick(): void {
    super.tick();
    if (this.#isStarting) this.stalled(this.tickedMs);
    this.#isStarting = false;
    const peers = this.ports.peers();
    this.#isInMinority = 2 * peers.filter(({ reachable }) => reachable).length < peers.length;
    if (this.#isInMinority) for (const peer of peers) if (!peer.isSelf && !peer.reachable) this.fellBehind(peer);
  }

  /** Starts the next pull, or ends the wait. */
  advance(): void {
    if (this.lags.size === 0 && this.#deadlineMs === undefined) return;
    const nowMs = this.clock.monotonicMs();
    const mayRespond = (peer: Peer): boolean => peer.reachable || (peer.alive && nowMs < this.#linkDeadlineMs);
    const awaited = this.ports.peers().filter(peer => this.isBehind(peer) && mayRespond(peer));
    this.#deadlineMs ??= nowMs + TIMEOUT_MS;
    if (awaited.length > 0 && nowMs < this.#deadlineMs) return this.ports.pullFromAny(awaited);
    this.#deadlineMs = undefined;
    for (const peer of this.lags.keys()) if (peer.reachable || !this.#isInMinority) this.lags.delete(peer);
  }

  protected stalled(nowMs: number): void {
    const others = this.ports.peers().filter(({ isSelf }) => !isSelf);
    if (others.length === 0) return;
    for (const peer of others) this.fellBehind(peer);
    this.#linkDeadlineMs = nowMs + LINK_TIMEOUT_MS;
    // Not extended, or a node that keeps stalling would never write.
    this.#deadlineMs ??= nowMs + TIMEOUT_MS;
  }
}
