import type { Peer } from '../../cluster/peers/peer.ts';

/** How long a link in either direction may be missing before the member counts as cut off. */
const CUT_OFF_AFTER_MS = 30_000;
const INTERVAL_MS = 1_000;

/**
 * Detects members that are unreachable for lack of a link, although SWIM does not consider them dead. Otherwise
 * anything that waits for all live members would wait forever.
 *
 * - A member that only other nodes can reach is *cut off* from this node after 30 s.
 * - A member not heard from since this node started (after a full-cluster restart, one node stays down) also counts as
 *   dead. SWIM never declares a member dead that it has not seen alive, so each node decides this locally. Once the
 *   member appears, SWIM reports it as alive.
 */
export class UnreachableMembers {
  readonly #isLinked: (peer: Peer) => boolean;
  readonly #isUnheard: (peer: Peer) => boolean;
  #sinceMs: ReadonlyMap<Peer, number> = new Map();
  #dueMs = 0;

  /**
   * @param isLinked whether there are links in both directions.
   * @param isUnheard whether SWIM has not seen the member yet.
   */
  constructor(isLinked: (peer: Peer) => boolean, isUnheard: (peer: Peer) => boolean) {
    this.#isLinked = isLinked;
    this.#isUnheard = isUnheard;
  }

  tick(peers: readonly Peer[], nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + INTERVAL_MS;
    const unlinked = peers.filter(peer => !this.#isLinked(peer));
    this.#sinceMs = new Map(unlinked.map(peer => [peer, this.#sinceMs.get(peer) ?? nowMs]));
    for (const peer of peers) {
      peer.isCutOff = nowMs - (this.#sinceMs.get(peer) ?? nowMs) >= CUT_OFF_AFTER_MS;
      if (peer.isCutOff && this.#isUnheard(peer)) peer.alive = false;
    }
  }
}
