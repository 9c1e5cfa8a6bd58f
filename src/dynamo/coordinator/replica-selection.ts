import type { Peer } from '../../cluster/peers/peer.ts';

/** Whether the replica is likely to respond to a read, and has all its data. */
export function isReady(peer: Peer): boolean {
  return peer.isResponsive && !peer.rebuilding;
}

/**
 * Replica selection for reads: whether to prefer `peer` to one that is earlier in the preference list. Ready replicas
 * come first, in list order, unless a later one is in this region or much faster.
 */
export function isPreferredReplica(peer: Peer, earlier: Peer, nowMs: number): boolean {
  if (!isReady(peer) || !isReady(earlier)) return isReady(peer);
  return peer.isRemote === earlier.isRemote ? earlier.latency.isFarAbove(peer.latency, nowMs) : earlier.isRemote;
}

/**
 * Advice for the operator, appended to a quorum error; usually empty. Replicas that are new or have lost data do not
 * count until they have merged it from the others. If those are down, they must be started or forgotten.
 */
export function rebuildAdvice(replicas: readonly Peer[]): string {
  const incomplete = replicas.filter(({ isAwaited, rebuilding }) => isAwaited && rebuilding);
  const down = replicas.filter(({ isAwaited }) => !isAwaited);
  if (incomplete.length === 0 || down.length === 0) return '';
  const [lacking, missing] = [incomplete, down].map(peers => peers.map(({ name }) => name).join(' and '));
  return `: ${lacking} must still merge data that ${missing} may have. Start ${missing}, or abandon that data with COTERIE NODE FORGET`;
}

export const NO_LOCAL_REPLICAS = 'this region has no replicas while it joins or leaves the cluster';
