import type { Clock } from '../lib/ports/clock.ts';
import type { Gossip } from './gossip.ts';
import type { Stability } from './stability.ts';
import type { SummaryVector } from './summary-vector.ts';

interface WaitingToken {
  readonly isReady: () => boolean;
  readonly untilMs: number;
  readonly done: () => void;
}

/** Sessions that wait up to `session-timeout` for gossip to spread the writes of their token. */
export class WaitingTokens {
  readonly #gossip: Gossip;
  readonly #stability: Stability;
  readonly #clock: Clock;
  readonly #sessionTimeoutMs: number;
  #waiting: WaitingToken[] = [];

  constructor(gossip: Gossip, stability: Stability, clock: Clock, sessionTimeoutMs: number) {
    this.#gossip = gossip;
    this.#stability = stability;
    this.#clock = clock;
    this.#sessionTimeoutMs = sessionTimeoutMs;
  }

  /**
   * A session token covers all writes of its node, even those that the client has not seen. If the node crashed with the
   * only copy of one, no other node could resume the session. So a token waits until another member has its writes.
   */
  untilHeld(summary: SummaryVector, done: () => void): void {
    if (this.#gossip.hasReachablePeer) this.until(() => this.#gossip.isHeld(summary), done);
    else done();
  }

  until(isReady: () => boolean, done: () => void): void {
    if (isReady()) return done();
    const untilMs = this.#clock.monotonicMs() + this.#sessionTimeoutMs + this.#gossip.remoteDelayMs;
    this.#waiting.push({ isReady, untilMs, done });
    // A pull also announces this node's writes, which makes the peer pull them.
    this.#gossip.pullFromAny();
  }

  /** Call this when a session has waited in vain for these writes. */
  timedOut(awaited: SummaryVector): void {
    this.#stability.resolve(awaited.greatest);
  }

  tick(): void {
    if (this.#waiting.length === 0) return;
    const nowMs = this.#clock.monotonicMs();
    const isDone = ({ isReady, untilMs }: WaitingToken): boolean => nowMs >= untilMs || isReady();
    const over = this.#waiting.filter(isDone);
    this.#waiting = this.#waiting.filter(token => !over.includes(token));
    for (const { done } of over) done();
    if (this.#waiting.length > 0) this.#gossip.pullFromAny();
  }
}
