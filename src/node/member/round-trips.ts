import type { Peer } from '../../cluster/peers/peer.ts';

/** A time of 0 would mean that there is no sample. */
const MIN_SAMPLE_MS = 1;

/**
 * Records the round-trip time of a ping. It also serves as the first estimate for the other members of that region,
 * because in a large cluster SWIM takes minutes to ping them all.
 */
export function recordRoundTrip(peers: readonly Peer[], pinged: Peer | undefined, sampleMs: number): void {
  if (pinged?.isRemote !== true) return;
  for (const peer of peers)
    if (peer === pinged || (peer.region === pinged.region && peer.roundTripMs === 0))
      peer.addRoundTrip(Math.max(MIN_SAMPLE_MS, sampleMs));
}

/** The reachable members of other regions that have no estimate, and should be pinged out of turn. */
export function unmeasured(peers: readonly Peer[]): readonly Peer[] {
  return peers.filter(({ isRemote, roundTripMs, reachable }) => isRemote && roundTripMs === 0 && reachable);
}
