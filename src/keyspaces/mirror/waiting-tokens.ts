import type { Clock } from '../../ports/clock.ts';
import type { Gossip } from './gossip.ts';
import type { SummaryVector } from './summary-vector.ts';

interface WaitingToken {
  readonly summary: SummaryVector;
  readonly untilMs: number;
  readonly done: () => void;
}

/**
 * A session token covers all writes of its node, even those that the client has not seen. If the node crashed with the
 * only copy of one, no other node could resume the session. So a token is issued only once another member has its
 * writes, or after `session-timeout`.
 */
export class WaitingTokens {
  readonly #gossip: Gossip;
  readonly #clock: Clock;
  readonly #sessionTimeoutMs: number;
  #waiting: WaitingToken[] = [];

  constructor(gossip: Gossip, clock: Clock, sessionTimeoutMs: number) {
    this.#gossip = gossip;
    this.#clock = clock;
    this.#sessionTimeoutMs = sessionTimeoutMs;
  }

  add(summary: SummaryVector, done: () => void): void {
    if (!this.#gossip.hasReachablePeer || this.#gossip.isHeld(summary)) return done();
    const untilMs = this.#clock.monotonicMs() + this.#sessionTimeoutMs + this.#gossip.remoteDelayMs;
    this.#waiting.push({ summary, untilMs, done });
    // A pull announces this node's writes, which makes the peer pull them.
    this.#gossip.pullFromAny();
  }

  tick(): void {
    if (this.#waiting.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const isDone = ({ summary, untilMs }: WaitingToken): boolean => nowMs >= untilMs || this.#gossip.isHeld(summary);
    const over = this.#waiting.filter(isDone);
    this.#waiting = this.#waiting.filter(token => !over.includes(token));
    for (const { done } of over) done();
    if (this.#waiting.length > 0) this.#gossip.pullFromAny();
  }
}
