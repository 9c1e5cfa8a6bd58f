import type { Peer } from '../../cluster/peers/peer.ts';

/**
 * Detects that this node is cut off from a Raft group: it has reached neither a leader nor a majority of the voters for
 * the whole timeout. An election, however slow, does not count, because the voters still reach each other.
 */
export class CutOffDetector {
  readonly #timeoutMs: number;
  #connectedMs: number | undefined;
  /** Why this node is cut off; undefined if it is not. */
  reason: string | undefined;

  /** @param timeoutMs 0 for never. */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs || Number.POSITIVE_INFINITY;
  }

  sawLeader(nowMs: number): void {
    this.#connectedMs = nowMs;
    this.reason = undefined;
  }

  /** A voter counts even without a direct link, if the failure detector reaches it through another node. */
  sawNoLeader(voters: readonly Peer[], nowMs: number): void {
    const reached = voters.filter(({ alive, suspect }) => alive && !suspect).length;
    if (this.#connectedMs === undefined || 2 * reached > voters.length) this.#connectedMs = nowMs;
    const isCutOff = nowMs - this.#connectedMs >= this.#timeoutMs;
    this.reason = isCutOff
      ? `this node is cut off from the majority: ${reached} of ${voters.length} voters reachable`
      : undefined;
  }
}
