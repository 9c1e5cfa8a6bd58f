import type { Peer } from '../../peers/peer.ts';

/**
 * Whether this node may have missed acknowledged writes: from its start, or the loss of most members or of another
 * region, until it has caught up. A `volatile-*` policy must not evict then. A key that still has an expiry here may
 * have been persisted, and the later eviction would delete it on all replicas.
 */
export class CatchUp {
  readonly #caughtUpMs: () => number;
  /** The last time at which this node may have missed writes; undefined once it has caught up. */
  #missedMs: number | undefined;
  /** Whether most members or another region are away, so that this node keeps missing writes. */
  #isIsolated = false;

  /** @param caughtUpMs the time before which this node has the connected members' writes. All times are monotonic. */
  constructor(nowMs: number, caughtUpMs: () => number) {
    this.#missedMs = nowMs;
    this.#caughtUpMs = caughtUpMs;
  }

  get isBehind(): boolean {
    return this.#missedMs !== undefined;
  }

  /** The time since which this node must merge the connected members; undefined if it need not, or too few are connected. */
  get awaitedMs(): number | undefined {
    return this.#isIsolated ? undefined : this.#missedMs;
  }

  /** @param peers all members, including this node. */
  tick(nowMs: number, peers: readonly Peer[]): void {
    let connected = 0;
    for (const { isConnected } of peers) if (isConnected) connected++;
    this.#isIsolated = 2 * connected < peers.length || isRegionAway(peers);
    if (this.#isIsolated) this.#missedMs = nowMs;
    else if (this.#missedMs !== undefined && this.#caughtUpMs() > this.#missedMs) this.#missedMs = undefined;
  }
}

/** Another region acknowledges writes at the local levels while it is cut off, however small it is. */
function isRegionAway(peers: readonly Peer[]): boolean {
  if (!peers.some(({ isRemote }) => isRemote)) return false;
  const regions = [...Map.groupBy(peers, ({ region }) => region).values()];
  return regions.some(members => !members.some(({ isConnected }) => isConnected));
}
