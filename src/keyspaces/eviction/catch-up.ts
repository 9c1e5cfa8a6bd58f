import type { Peer } from '../../placement/peer.ts';

/**
 * Whether this node may have missed acknowledged writes: from its start, or the loss of most members, until it has
 * caught up. A `volatile-*` policy must not evict then. A key that still has an expiry here may have been persisted,
 * and the later eviction would delete it on all replicas.
 */
export class CatchUp {
  readonly #caughtUpMs: () => number;
  /** The last time at which this node may have missed writes; undefined once it has caught up. */
  #missedMs: number | undefined;

  /** @param caughtUpMs the time before which this node has the connected members' writes. All times are monotonic. */
  constructor(nowMs: number, caughtUpMs: () => number) {
    this.#missedMs = nowMs;
    this.#caughtUpMs = caughtUpMs;
  }

  get isBehind(): boolean {
    if (this.#missedMs !== undefined && this.#caughtUpMs() > this.#missedMs) this.#missedMs = undefined;
    return this.#missedMs !== undefined;
  }

  /** @param peers all members, including this node. */
  tick(nowMs: number, peers: readonly Peer[]): void {
    let connected = 0;
    for (const { linked, alive } of peers) if (linked && alive) connected++;
    if (2 * connected < peers.length) this.#missedMs = nowMs;
  }
}
