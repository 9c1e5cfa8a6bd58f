/**
 * Lifeguard's local health multiplier (§IV.A). The score ranges from 0 (healthy) to `maxScore`: failures on this node's
 * side of a probe raise it, successes lower it. Probe intervals and timeouts are scaled by `multiplier`, so that a slow
 * node does not falsely suspect healthy ones.
 */
export class LocalHealth {
  readonly #maxScore: number;
  #score = 0;

  constructor(maxScore: number) {
    this.#maxScore = maxScore;
  }

  get score(): number {
    return this.#score;
  }

  /** From 1 to maxScore + 1. */
  get multiplier(): number {
    return this.#score + 1;
  }

  /** A positive `delta` is worse, a negative one better. */
  add(delta: number): void {
    this.#score = Math.min(this.#maxScore, Math.max(0, this.#score + delta));
  }
}
