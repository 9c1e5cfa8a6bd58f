import type { Peer } from '../../../placement/peer.ts';

/** Whether the replica is likely to answer a read, and has all its data. */
export function isReady(peer: Peer): boolean {
  return peer.reachable && !peer.rebuilding;
}

/**
 * Whether a read asks this owner before one that is earlier in the preference list. Those that are ready come first, in
 * the order of the list, unless a later one is much faster.
 */
export function isBetterToAsk(peer: Peer, earlier: Peer, nowMs: number): boolean {
  return isReady(peer) && (!isReady(earlier) || earlier.latency.isFarAbove(peer.latency, nowMs));
}
