import type { Peer } from '../../cluster/peers/peer.ts';

/** A longer gap between ticks is a pause of the process, after which its peers still look connected. */
const PAUSE_MS = 2_000;
/** For this long after a pause, messages may be old ones from the sockets' buffers. */
const DRAIN_MS = 1_000;

/**
 * Whether this node may have missed acknowledged writes: from its start, a pause, a full disk queue, or the loss of most
 * members or of another region, until it has caught up. A `volatile-*` policy must not evict then. A key that still has
 * an expiry here may have been persisted, and the later eviction would delete it on all replicas.
 */
export class CatchUp {
  readonly #caughtUpMs: () => number;
  /** The last time at which this node may have missed writes; undefined once it has caught up. */
  #missedMs: number | undefined;
  /** Whether this node keeps missing writes. */
  #isIsolated = false;
  /** Whether there are other members, but none to catch up with. */
  #isAlone = false;
  #tickedMs = Number.POSITIVE_INFINITY;
  #drainedMs = Number.NEGATIVE_INFINITY;

  /** @param caughtUpMs the time before which this node has the connected members' writes. All times are monotonic. */
  constructor(nowMs: number, caughtUpMs: () => number) {
    this.#missedMs = nowMs;
    this.#caughtUpMs = caughtUpMs;
  }

  isBehind(nowMs: number): boolean {
    return this.#missedMs !== undefined || this.#wasPaused(nowMs);
  }

  /** How long this node has been able to catch up; infinite while it is not. */
  durationMs(nowMs: number): number {
    return this.#isIsolated || this.#isAlone ? Number.POSITIVE_INFINITY : nowMs - (this.#missedMs ?? nowMs);
  }

  /** The time since which this node must merge the connected members; undefined if it need not, or cannot yet. */
  get awaitedMs(): number | undefined {
    return this.#isIsolated || this.#tickedMs < this.#drainedMs ? undefined : this.#missedMs;
  }

  /**
   * @param peers all members, including this node.
   * @param canStore whether this node takes replicated writes.
   */
  tick(nowMs: number, peers: readonly Peer[], canStore: boolean): void {
    let connected = 0;
    for (const { isConnected } of peers) if (isConnected) connected++;
    this.#isIsolated = !canStore || 2 * connected < peers.length || isRegionAway(peers);
    this.#isAlone = connected === 1 && peers.length > 1;
    if (this.#wasPaused(nowMs)) this.#drainedMs = nowMs + DRAIN_MS;
    this.#tickedMs = nowMs;
    if (this.#isIsolated || nowMs < this.#drainedMs) this.#missedMs = nowMs;
    else if (this.#missedMs !== undefined && this.#caughtUpMs() > this.#missedMs) this.#missedMs = undefined;
  }

  #wasPaused(nowMs: number): boolean {
    return nowMs - this.#tickedMs > PAUSE_MS;
  }
}

/** Another region acknowledges writes at the local levels while it is cut off, however small it is. */
function isRegionAway(peers: readonly Peer[]): boolean {
  if (!peers.some(({ isRemote }) => isRemote)) return false;
  const regions = [...Map.groupBy(peers, ({ region }) => region).values()];
  return regions.some(members => !members.some(({ isConnected }) => isConnected));
}
