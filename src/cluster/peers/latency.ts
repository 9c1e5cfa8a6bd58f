/** The minimum hedging delay: garbage collection and the scheduler often pause a healthy node this long. */
export const MIN_HEDGE_DELAY_MS = 5;

/** An estimate expires after this time, so that a peer that was slow gets another chance. */
const MEMORY_MS = 5_000;

/** A peer is skipped only for one that is this much faster, so that reads stay spread over similar replicas. */
const SLOWER_TIMES = 2;
const SLOWER_MS = 2;

const NONE = -1;

/**
 * Estimates a peer's read latency as TCP estimates round trips (RFC 6298): one request at a time is timed, and the mean
 * and the deviation are smoothed.
 */
export class Latency {
  #meanMs = 0;
  #deviationMs = 0;
  #isMeasured = false;
  /** The message type and id of the request being timed. */
  #type = NONE;
  #id = 0;
  /** When the last timed request was sent. */
  #sentMs = Number.NEGATIVE_INFINITY;

  /** The delay after which a response counts as late, and a read is hedged. */
  get hedgeDelayMs(): number {
    return Math.max(MIN_HEDGE_DELAY_MS, this.#meanMs + 4 * this.#deviationMs);
  }

  /** Records that a request was sent to the peer. */
  requestSent(type: number, id: number, nowMs: number): void {
    if (this.#isForgotten(nowMs)) this.#expire();
    if (this.#type !== NONE) return;
    this.#type = type;
    this.#id = id;
    this.#sentMs = nowMs;
  }

  /** Records a response, even if the request has timed out. */
  responseReceived(type: number, id: number, nowMs: number): void {
    if (type !== this.#type || id !== this.#id) return;
    this.#type = NONE;
    const sampleMs = nowMs - this.#sentMs;
    if (this.#isMeasured) {
      this.#deviationMs += (Math.abs(sampleMs - this.#meanMs) - this.#deviationMs) / 4;
      this.#meanMs += (sampleMs - this.#meanMs) / 8;
    } else {
      this.#deviationMs = sampleMs / 2;
      this.#meanMs = sampleMs;
      this.#isMeasured = true;
    }
  }

  isFarAbove(other: Latency, nowMs: number): boolean {
    return this.#expectedMs(nowMs) > SLOWER_TIMES * other.#expectedMs(nowMs) + SLOWER_MS;
  }

  /** An outstanding request counts with its age, so a stalled peer is avoided before it responds. */
  #expectedMs(nowMs: number): number {
    if (this.#isForgotten(nowMs)) return 0;
    return this.#type === NONE ? this.#meanMs : Math.max(this.#meanMs, nowMs - this.#sentMs);
  }

  #expire(): void {
    this.#meanMs = 0;
    this.#deviationMs = 0;
    this.#isMeasured = false;
    this.#type = NONE;
  }

  #isForgotten(nowMs: number): boolean {
    return nowMs - this.#sentMs >= MEMORY_MS;
  }
}
