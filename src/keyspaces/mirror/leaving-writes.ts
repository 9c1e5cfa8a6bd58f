import type { Outcome, OutcomeSink } from '../../store/outcome.ts';
import type { Gossip } from './gossip.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { SummaryVector } from './summary-vector.ts';

interface LeavingWrite {
  readonly outcome: Outcome;
  readonly sink: OutcomeSink;
  /** This node's summary vector right after the write. */
  readonly summary: SummaryVector;
  readonly untilMs: number;
}

/**
 * Writes on a node that is leaving the cluster. The node may be gone before the next gossip round, so it acknowledges a
 * write only once another member has it.
 */
export class LeavingWrites {
  readonly #keyspace: MirrorKeyspace;
  readonly #gossip: Gossip;
  readonly #timeoutMs: number;
  #waiting: LeavingWrite[] = [];

  constructor(keyspace: MirrorKeyspace, gossip: Gossip, timeoutMs: number) {
    this.#keyspace = keyspace;
    this.#gossip = gossip;
    this.#timeoutMs = timeoutMs;
  }

  add(outcome: Outcome, sink: OutcomeSink, nowMs: number): void {
    const summary = this.#keyspace.summary.copy();
    this.#waiting.push({ outcome, sink, summary, untilMs: nowMs + this.#timeoutMs + this.#gossip.remoteDelayMs });
  }

  tick(nowMs: number): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const write of waiting) {
      if (this.#gossip.isHeld(write.summary)) write.sink.complete(write.outcome);
      else if (nowMs >= write.untilMs) write.sink.complete(UNCONFIRMED);
      else this.#waiting.push(write);
    }
    // A pull announces this node's writes, and the response to the next pull shows whether the peer has them.
    if (this.#waiting.length > 0) this.#gossip.pullFromAny();
  }
}

const UNCONFIRMED: Outcome = {
  status: 'unavailable',
  reason: 'this node is leaving the cluster, and no other one has confirmed the write',
};
