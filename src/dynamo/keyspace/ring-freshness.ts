import type { Peer } from '../../cluster/peers/peer.ts';
import { Freshness, type FreshnessPorts, LINK_TIMEOUT_MS } from '../../records/freshness.ts';

interface RingPorts extends FreshnessPorts {
  ownersOf(slot: number): readonly Peer[];
  /** Starts a round of anti-entropy with the peer soon. @returns false if the two share no slot. */
  requestRound(peer: Peer): boolean;
}

/**
 * Makes a command read the owners that this node lags behind before it decides anything, until a round of anti-entropy
 * has merged them. Neither end of a lost link knows which of them was away, so each lags behind the other.
 */
export class RingFreshness extends Freshness<RingPorts> {
  /** Whether this node itself has been down, stalled or cut off from most of its region, and has yet to catch up. */
  wasAway = true;
  /** The first tick. */
  #startedMs = Number.POSITIVE_INFINITY;

  /** A node that has not been away stays ready while a peer returns. */
  get isCatchingUp(): boolean {
    if (this.hasStalled) this.recordStall();
    return this.wasAway && (this.#awaitsFirstLink || this.#localSources.some(peer => !this.lags.get(peer)!.hasFailed));
  }

  get #awaitsFirstLink(): boolean {
    const peers = this.ports.peers();
    const isUnlinked = peers.length > 1 && peers.every(({ isSelf, linked }) => isSelf || !linked);
    return isUnlinked && this.clock.monotonicMs() - this.#startedMs < LINK_TIMEOUT_MS;
  }

  get #localSources(): readonly Peer[] {
    return [...this.lags.keys()].filter(peer => !peer.isRemote && isSource(peer));
  }

  /**
   * Which of the slot's owners must be read before a decision. Other regions count only if this one has no other
   * source, because the local levels do not wait for them.
   */
  ownersToRead(slot: number): 'none' | 'local' | 'all' {
    if (this.hasStalled) this.recordStall();
    const { lags } = this;
    if (lags.size === 0) return 'none';
    const sources = this.ports.ownersOf(slot).filter(isSource);
    const local = sources.filter(({ isRemote }) => !isRemote);
    if (local.length > 0) return local.some(peer => lags.has(peer)) ? 'local' : 'none';
    return sources.some(peer => lags.has(peer)) ? 'all' : 'none';
  }

  override fellBehind(peer: Peer): void {
    if (this.ports.requestRound(peer)) super.fellBehind(peer);
  }

  ringChanged(): void {
    for (const peer of this.lags.keys()) if (!this.ports.requestRound(peer)) this.lags.delete(peer);
  }

  override tick(): void {
    super.tick();
    this.#startedMs = Math.min(this.#startedMs, this.tickedMs);
    let surplus = 0;
    for (const { isRemote, isResponsive } of this.ports.peers()) if (!isRemote) surplus += isResponsive ? 1 : -1;
    this.wasAway = surplus < 0 || (this.wasAway && (this.#awaitsFirstLink || this.#localSources.length > 0));
  }

  protected stalled(): void {
    this.wasAway = true;
    for (const peer of this.ports.peers()) this.fellBehind(peer);
  }
}

/** A rebuilding peer has lost its data, and sends what it still has in rounds of its own. */
function isSource(peer: Peer): boolean {
  return !peer.isSelf && peer.isResponsive && !peer.rebuilding;
}
