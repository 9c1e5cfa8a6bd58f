import { sum } from '../../../lib/sum.ts';
import type { ShardId } from '../../machine/shards/shard-map.ts';
import { FOLLOWER_DELAY_MS } from '../../shard/evictor.ts';

/** If this many rounds leave the node above its limit, all keys are in use. The hands then run freely. */
const MAX_ROUNDS = 8;
/**
 * The next round begins without the other shards if the node's memory has not fallen for this long. Their leaders may not
 * be full, so the rounds must last until this node's followers evict.
 */
const STALL_MS = (2 * FOLLOWER_DELAY_MS) / MAX_ROUNDS;

/**
 * Keeps the `ClockHand`s of a node's shards in step, so that together they act like one hand over all keys. A hand that
 * had to evict a fixed share would circle a shard of hot keys until their counters were zero. Instead a hand that has met
 * hot keys rests until all others have completed a lap too, and those evict for it meanwhile.
 *
 * Other nodes move the hands of the shards that they lead. This node infers their laps from the keys that they evict.
 */
export class EvictionRounds {
  /** The shards that have completed a lap in this round, and whether they rest. */
  readonly #finished = new Map<ShardId, boolean>();
  /** The rounds that have begun since the node was last within its limit. */
  #rounds = 0;
  /** The node's count of evicted keys when the first hand finished the round. */
  #evictedBefore = 0;
  /** While the node is above its limit: its lowest excess in this round, and since when that has stood. */
  #lowest: { readonly excessBytes: number; readonly sinceMs: number } | undefined;

  /** Whether a hand must stop at the end of its lap. */
  get limitsLaps(): boolean {
    return this.#rounds < MAX_ROUNDS;
  }

  isResting(id: ShardId): boolean {
    return this.limitsLaps && this.#finished.get(id) === true;
  }

  lapEnded(id: ShardId, hasMetHits: boolean): void {
    this.#finished.set(id, hasMetHits);
  }

  /** The node is within its limit. */
  relieved(): void {
    this.#rounds = 0;
    this.#lowest = undefined;
  }

  /**
   * Begins the next round if it is due. Call this while the node is about full: when a lap has ended, when the memory has
   * changed, and at each tick.
   *
   * @param shards with the number of their keys that may be evicted.
   * @param excessBytes the node's memory less its limit.
   * @param evictedKeys by all shards on this node so far.
   */
  update(
    shards: ReadonlyMap<ShardId, { readonly candidates: number }>,
    excessBytes: number,
    evictedKeys: number,
    nowMs: number,
  ): void {
    if (excessBytes <= 0) this.relieved();
    else if (this.#lowest === undefined || excessBytes < this.#lowest.excessBytes)
      this.#lowest = { excessBytes, sinceMs: nowMs };
    if (this.#finished.size === 0) {
      this.#evictedBefore = evictedKeys;
      return;
    }
    const hasStalled = this.#lowest !== undefined && nowMs - this.#lowest.sinceMs >= STALL_MS;
    const unvisited = sum(Array.from(shards, ([id, { candidates }]) => (this.#finished.has(id) ? 0 : candidates)));
    if (!hasStalled && evictedKeys - this.#evictedBefore < unvisited) return;
    this.#finished.clear();
    this.#rounds++;
    this.#lowest = undefined;
  }
}
