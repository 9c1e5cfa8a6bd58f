import type { Configuration, MemberId } from '../../raft/configuration.ts';
import type { VoterCandidate } from '../../raft/host/voters.ts';

/**
 * The time that a learner has to catch up while there are other candidates. The log and its snapshot are small.
 * Monotonic ms.
 */
const CATCH_UP_MS = 20_000;
/** When a slow learner gets another chance: it may be the only candidate in its zone. Monotonic ms. */
const RETRY_MS = 300_000;

/**
 * Tracks learners that failed to catch up, because their disk rejects writes or the leader cannot reach them. They are
 * alive, so the group would otherwise wait forever for them to replace a lost voter. Other candidates go first; when
 * none is left, the slow ones are retried.
 */
export class SlowLearners {
  /** When each was found to be slow, in monotonic ms. */
  readonly #slow = new Map<MemberId, number>();
  /** The current learner, and when it was added, in monotonic ms. */
  #learner: { readonly id: MemberId; readonly sinceMs: number } | undefined;

  /** Called when this node loses leadership. */
  reset(): void {
    this.#slow.clear();
    this.#learner = undefined;
  }

  /** The candidates without the slow learners. The leader calls this at least every few seconds. */
  withoutSlow(
    living: readonly VoterCandidate[],
    { voters, learners }: Configuration,
    nowMs: number,
  ): readonly VoterCandidate[] {
    const [id] = learners;
    if (id !== this.#learner?.id) this.#learner = id === undefined ? undefined : { id, sinceMs: nowMs };
    if (this.#learner !== undefined && nowMs - this.#learner.sinceMs >= CATCH_UP_MS)
      this.#slow.set(this.#learner.id, nowMs);
    for (const [slow, sinceMs] of this.#slow) if (nowMs - sinceMs >= RETRY_MS) this.#slow.delete(slow);
    const able = living.filter(candidate => voters.includes(candidate.id) || !this.#slow.has(candidate.id));
    if (able.some(candidate => !voters.includes(candidate.id))) return able;
    this.#slow.clear();
    return living;
  }
}
