import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';

/** A prime, because the timestamps of an idle node are multiples of 4,096. */
const BUCKETS = 16_381;

/**
 * Remembers which versions from other nodes this process has stored, without false negatives. A version vector cannot
 * tell: it also covers versions that lost on another replica. A coordinator may retry a write only if no quorum has held
 * it (`contested-write.ts`), so without this filter concurrent writes to one key would often fail.
 *
 * Each bucket has the highest timestamp that was hashed to it. A false positive needs a later version in the same bucket
 * to arrive before the version in question.
 */
export class HeldVersions {
  readonly #highest = new Float64Array(BUCKETS);
  #isStarted = false;

  /**
   * Assumes that an earlier process of this node has held every version so far. Only the first call has an effect. It
   * should precede the clients' writes, which would be false positives.
   *
   * @param latest the node's latest timestamp, which covers whatever was loaded from disk.
   */
  start(latest: Stamp): void {
    if (!this.#isStarted) this.#highest.fill(latest);
    this.#isStarted = true;
  }

  add(dot: Dot, latest: Stamp): void {
    this.start(latest);
    const bucket = bucketOf(dot);
    if (dot.stamp > this.#highest[bucket]!) this.#highest[bucket] = dot.stamp;
  }

  mayHaveHeld(dot: Dot): boolean {
    return !this.#isStarted || dot.stamp <= this.#highest[bucketOf(dot)]!;
  }
}

/**
 * Concurrent writes of different nodes have equal or adjacent timestamps, so the actors are spread far apart. Only the
 * low 32 bits count, because the remainder of a larger number is a slow floating-point operation.
 */
function bucketOf({ stamp, actor }: Dot): number {
  return ((stamp + 1_543 * actor) >>> 0) % BUCKETS;
}
