import type { MemberId } from '../../raft/configuration.ts';

/** How long a voter must have been current before it gets the leadership, in monotonic ms. */
const CURRENT_FOR_MS = 30_000;
/** Longer than the poll interval plus a round trip, so that a healthy voter has reported in between. */
const CHECK_MS = 2_000;

/**
 * Chooses the voter to which a leader transfers its leadership, if it is outside `leader-region` or stands in for a
 * shard's planned leader.
 *
 * A voter is current if it has applied, at each check, everything that was committed at the check before. So a node or
 * region whose links come and go does not take over.
 */
export class LeaderRegion {
  /** Since when each voter has been current. */
  #currentSince = new Map<MemberId, number>();
  /** The applied index of each voter that has reported since the last check. */
  readonly #applied = new Map<MemberId, number>();
  #last = { atMs: Number.NEGATIVE_INFINITY, commit: Number.POSITIVE_INFINITY };

  reported(member: MemberId, applied: number): void {
    this.#applied.set(member, applied);
  }

  /**
   * @param votersThere the live voters that should lead; none if the leader is one of them.
   * @returns the voter that should take over now. If it does not, it has to qualify again.
   */
  nextLeader(votersThere: () => readonly MemberId[], commit: number, nowMs: number): MemberId | undefined {
    if (nowMs - this.#last.atMs < CHECK_MS) return undefined;
    const current = votersThere().filter(id => (this.#applied.get(id) ?? -1) >= this.#last.commit);
    this.#currentSince = new Map(current.map(id => [id, this.#currentSince.get(id) ?? nowMs]));
    this.#applied.clear();
    this.#last = { atMs: nowMs, commit };
    const next = current.find(id => nowMs - this.#currentSince.get(id)! >= CURRENT_FOR_MS);
    if (next !== undefined) this.#currentSince.delete(next);
    return next;
  }
}
