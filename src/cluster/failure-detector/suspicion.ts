import type { NodeName } from '../../lib/ports/outbox.ts';
import { MAX_WITNESSES } from './swim-messages.ts';

/** How many times a suspect is notified of the suspicion. */
const MAX_NOTIFICATIONS = 3;

/**
 * How long a suspicion lasts before it becomes a death. The timeout falls from `maxMs` without confirmations to `minMs`
 * with all expected ones, and each counts less than the one before (Lifeguard §IV.B; memberlist's
 * `remainingSuspicionTime`).
 *
 *     timeout = max(min, max − (max − min) · log(C + 1) / log(K + 1))
 *
 * @param confirmations C, from members other than the first accuser.
 * @param expected K; with 0 the timeout is `minMs`.
 * @returns milliseconds.
 */
export function suspicionTimeoutMs(confirmations: number, expected: number, minMs: number, maxMs: number): number {
  if (expected < 1) return minMs;
  const fraction = Math.log(confirmations + 1) / Math.log(expected + 1);
  return Math.max(minMs, Math.floor(maxMs - fraction * (maxMs - minMs)));
}

/** A suspicion of one member: its start, and the witnesses, whose own probes have failed. */
export class Suspicion {
  #startedMs: number;
  readonly #witnesses = new Set<NodeName>();
  #notifications = 0;

  constructor(startedMs: number, witnesses: readonly NodeName[]) {
    this.#startedMs = startedMs;
    for (const witness of witnesses) this.confirm(witness);
  }

  get witnesses(): readonly NodeName[] {
    return [...this.#witnesses];
  }

  /** @returns whether the witness is new, and so must be gossiped. */
  confirm(witness: NodeName): boolean {
    if (this.#witnesses.has(witness) || this.#witnesses.size >= MAX_WITNESSES) return false;
    this.#witnesses.add(witness);
    return true;
  }

  /**
   * Whether to notify the suspect now: after 1/2, 3/4 and 7/8 of the minimum timeout. Gossip reaches all members only
   * with high probability. If this node missed the refutation, the suspect repeats it; retries cover message loss.
   */
  isTimeToNotify(nowMs: number, minMs: number): boolean {
    const waitMs = minMs * (1 - 0.5 ** (this.#notifications + 1));
    if (this.#notifications === MAX_NOTIFICATIONS || nowMs < this.#startedMs + waitMs) return false;
    this.#notifications++;
    return true;
  }

  /** When the member is to be declared dead. */
  deadlineMs(expected: number, minMs: number, maxMs: number): number {
    return this.#startedMs + suspicionTimeoutMs(this.#witnesses.size - 1, expected, minMs, maxMs);
  }

  /** Extends the timeout after a local stall, during which no refutation could be received. */
  postpone(ms: number): void {
    this.#startedMs += ms;
  }
}
