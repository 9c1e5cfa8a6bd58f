/** A token bucket rate limiter. */
export class TokenBucket {
  #perSecond: number;
  #capacity: number;
  #available: number;
  #refilledMs: number;

  /**
   * @param perSecond tokens added in a second; may be Infinity.
   * @param available the tokens at the start.
   * @param nowMs on the monotonic clock, as in `refill`.
   */
  constructor(perSecond: number, capacity: number, available: number, nowMs: number) {
    this.#perSecond = perSecond;
    this.#capacity = capacity;
    this.#available = available;
    this.#refilledMs = nowMs;
  }

  /** Negative after work that took more tokens than there were. */
  get available(): number {
    return this.#available;
  }

  /** Applies retroactively from the last `refill`. */
  setRate(perSecond: number, capacity: number): void {
    this.#perSecond = perSecond;
    this.#capacity = capacity;
  }

  refill(nowMs: number): void {
    // With an infinite rate and no time passed the product would be NaN.
    if (nowMs === this.#refilledMs) return;
    this.#available = Math.min(this.#capacity, this.#available + (this.#perSecond * (nowMs - this.#refilledMs)) / 1000);
    this.#refilledMs = nowMs;
  }

  spend(amount: number): void {
    this.#available -= amount;
  }
}
