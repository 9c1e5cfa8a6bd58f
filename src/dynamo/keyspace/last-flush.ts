import { NO_STAMP } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';

/** Per peer. More than the requests that it has in flight, which it retransmits if their responses are dropped. */
const MAX_WAITING = 64;

/**
 * The last `FLUSHDB` of a keyspace that this node knows of, and which peers know it too. Every value or tombstone with
 * a timestamp up to the flush's is discarded wherever it appears.
 */
export class LastFlush {
  #dot: Dot | undefined;
  /** The latest flush that each member has confirmed, including this node. */
  readonly #confirmed = new Map<Peer, number>();
  /** The actions that wait for each member to confirm a flush, oldest first. */
  readonly #waiting = new Map<Peer, { readonly stamp: number; readonly action: () => void }[]>();

  /** Undefined if there was none. */
  get dot(): Dot | undefined {
    return this.#dot;
  }

  set(dot: Dot): void {
    this.#dot = dot;
  }

  /** Whether the member has durably confirmed this flush or a later one. */
  isKnownTo(peer: Peer): boolean {
    return this.#dot === undefined || (this.#confirmed.get(peer) ?? NO_STAMP) >= this.#dot.stamp;
  }

  /** Runs the action once the member has confirmed the flush that is the last one now. It may never run. */
  whenKnownTo(peer: Peer, action: () => void): void {
    if (this.isKnownTo(peer)) return action();
    const waiting = this.#waiting.get(peer) ?? [];
    this.#waiting.set(peer, waiting);
    if (waiting.push({ stamp: this.#dot!.stamp, action }) > MAX_WAITING) waiting.shift();
  }

  confirmedBy(peer: Peer, { stamp }: Dot): void {
    this.#confirmed.set(peer, Math.max(stamp, this.#confirmed.get(peer) ?? NO_STAMP));
    const waiting = this.#waiting.get(peer) ?? [];
    while (waiting.length > 0 && waiting[0]!.stamp <= stamp) waiting.shift()!.action();
  }

  /** Discards the peer's confirmation, because it may have restarted without its data. */
  discardConfirmation(peer: Peer): void {
    this.#confirmed.delete(peer);
    this.#waiting.delete(peer);
  }
}
