import type { KeyRange } from './messages.ts';
import type { OutgoingDelta } from './outgoing-delta.ts';
import type { SummaryVector } from './summary-vector.ts';

/** The timeout of a pull, beyond the round trip to another region. It doubles after each timeout, until a pull completes. */
const MIN_PULL_TIMEOUT_MS = 250;
const MAX_PULL_TIMEOUT_MS = 8_000;

/** How long a peer is not pulled from after it has sent a delta that this node cannot use. */
const REFUSAL_MS = 5_000;

/** A member is skipped for a while after it has sent a useless delta. */
interface Refusal {
  readonly cause: 'catching-up' | 'future';
  readonly untilMs: number;
}

/** A pull that this node is answering. */
interface Answer {
  readonly delta: OutgoingDelta;
  /** Until when it slows this node's writes. */
  untilMs: number;
}

/** What `Gossip` keeps about one other member. All times are monotonic. */
export class GossipPeer {
  /** The member's last known summary vector. */
  summary: SummaryVector | undefined;
  /** When this node last caught up with the member, even if that was itself catching up. */
  caughtUpMs = Number.NEGATIVE_INFINITY;
  /** The keys to fetch again in the next pull from the member. */
  repairs: readonly KeyRange[] | undefined;
  /** The id of the member's latest pull. */
  answeredId: number | undefined;
  answer: Answer | undefined;
  #pullTimeoutMs = MIN_PULL_TIMEOUT_MS;
  #refusal: Refusal | undefined;

  get pullTimeoutMs(): number {
    return this.#pullTimeoutMs;
  }

  /** False from a timeout until a pull completes. */
  get isResponding(): boolean {
    return this.#pullTimeoutMs === MIN_PULL_TIMEOUT_MS;
  }

  pullTimedOut(): void {
    this.#pullTimeoutMs = Math.min(2 * this.#pullTimeoutMs, MAX_PULL_TIMEOUT_MS);
  }

  pullCompleted(): void {
    this.#pullTimeoutMs = MIN_PULL_TIMEOUT_MS;
  }

  refuse(cause: Refusal['cause'], nowMs: number): void {
    this.#refusal = { cause, untilMs: nowMs + REFUSAL_MS };
  }

  isRefused(nowMs: number): boolean {
    return nowMs < (this.#refusal?.untilMs ?? 0);
  }

  /** Only a member that has caught up sends greetings. */
  greeted(): void {
    if (this.#refusal?.cause === 'catching-up') this.#refusal = undefined;
  }

  /** Forgets what depends on the member's keys, because it may restart without them. */
  linkDown(): void {
    this.summary = undefined;
    this.repairs = undefined;
    this.answer = undefined;
    this.#refusal = undefined;
  }
}
