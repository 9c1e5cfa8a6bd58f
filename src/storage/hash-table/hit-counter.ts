/** A record's hit counter is exact up to this value. */
export const EXACT_HITS = 3;
/** The counter has four bits. */
const MAX_HITS = 15;

/**
 * Increments hit counters. Above `EXACT_HITS` each step is about three times less likely than the one before, so the
 * counter grows with the logarithm of the hits (R. Morris, "Counting large numbers of events in small registers", 1978).
 */
export class HitCounter {
  /** A xorshift generator. Its fixed seed keeps simulations reproducible. */
  #random = 0x2545f491;

  /** Whether a hit increments a counter with this value. */
  counts(hits: number): boolean {
    if (hits < EXACT_HITS) return true;
    let x = this.#random;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#random = x;
    return x >>> (32 - ((3 * (hits - EXACT_HITS + 1)) >> 1)) === 0 && hits < MAX_HITS;
  }
}
