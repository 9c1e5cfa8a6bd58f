import type { Peer } from '../../../placement/peer.ts';

/** Whether the replica is likely to answer a read, and has all its data. */
export function isReady(peer: Peer): boolean {
  return peer.reachable && !peer.rebuilding;
}

/**
 * The index of the other owner that a read asks next, or −1. Those that are ready come first, in the order of the
 * preference list, unless a later one is much faster.
 *
 * @param tried bit i: owner i is not to be asked.
 */
export function bestToAsk(owners: readonly Peer[], tried: number, nowMs: number): number {
  let best = -1;
  for (let i = 0; i < owners.length; i++) {
    const peer = owners[i]!;
    if (peer.isSelf || (tried & (1 << i)) !== 0) continue;
    if (best < 0 || isBetter(peer, owners[best]!, nowMs)) best = i;
  }
  return best;
}

function isBetter(peer: Peer, than: Peer, nowMs: number): boolean {
  return isReady(peer) && (!isReady(than) || than.latency.isFarAbove(peer.latency, nowMs));
}
