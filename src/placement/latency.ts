/** No answer is late before this: garbage collections and the scheduler often hold a healthy node up as long. */
export const LEAST_PATIENCE_MS = 5;

/** What has not been measured for so long is forgotten, so that a peer that was slow gets another chance. */
const MEMORY_MS = 5_000;

/** A peer is passed over only for one that is this much faster. So reads stay spread over replicas that are alike. */
const SLOWER_TIMES = 2;
const SLOWER_MS = 2;

const NONE = -1;

/**
 * How long a peer takes to answer reads. It is estimated as TCP estimates round trips (RFC 6298): one request at a time
 * is timed, and the mean and the deviation are smoothed.
 */
export class Latency {
  #meanMs = 0;
  #deviationMs = 0;
  #isMeasured = false;
  /** The type and the number of the request that is timed. */
  #type = NONE;
  #id = 0;
  /** When the last timed request was sent. */
  #sentMs = Number.NEGATIVE_INFINITY;

  /** After how long an answer is later than usual. */
  get patienceMs(): number {
    return Math.max(LEAST_PATIENCE_MS, this.#meanMs + 4 * this.#deviationMs);
  }

  /** A request of this message type and number is sent to the peer. */
  asked(type: number, id: number, nowMs: number): void {
    if (this.#isForgotten(nowMs)) this.#forget();
    if (this.#type !== NONE) return;
    this.#type = type;
    this.#id = id;
    this.#sentMs = nowMs;
  }

  /** The peer has answered that request, whether anybody still waits for it or not. */
  answered(type: number, id: number, nowMs: number): void {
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

  /** A request without an answer counts with its age. So a peer that stalls is avoided before it has answered. */
  #expectedMs(nowMs: number): number {
    if (this.#isForgotten(nowMs)) return 0;
    return this.#type === NONE ? this.#meanMs : Math.max(this.#meanMs, nowMs - this.#sentMs);
  }

  #forget(): void {
    this.#meanMs = 0;
    this.#deviationMs = 0;
    this.#isMeasured = false;
    this.#type = NONE;
  }

  #isForgotten(nowMs: number): boolean {
    return nowMs - this.#sentMs >= MEMORY_MS;
  }
}
