import { TICK_MS } from '../member/group.ts';

/** Each node's write rate while throttled: 2 MiB/s. */
const BYTES_PER_TICK = (2 << 20) / (1_000 / TICK_MS);
/** Less than half of a request's default timeout. */
const LONGEST_HOLD_TICKS = 1_000 / TICK_MS;
/** Each node has one or two batches in flight. */
const MAX_HELD = 64;

interface Held {
  readonly dueTick: number;
  readonly run: () => void;
}

/**
 * On the leader: throttles writes while the log grows faster than a follower receives its snapshot. Otherwise the log
 * would reach its limit first, and the follower would need one snapshot after another.
 *
 * A node sends its next batch only after the replies to the last one, so delaying each batch in proportion to its size
 * limits the rate. Small batches are not delayed.
 */
export class WriteThrottle {
  readonly #mustSlowDown: () => boolean;
  #held: Held[] = [];
  #tick = 0;

  constructor(mustSlowDown: () => boolean) {
    this.#mustSlowDown = mustSlowDown;
  }

  /** Delays a batch if necessary. @returns false if the caller should run it now. */
  holds(bytes: () => number, run: () => void): boolean {
    if (!this.#mustSlowDown() || this.#held.length >= MAX_HELD) return false;
    const ticks = Math.min(Math.floor(bytes() / BYTES_PER_TICK), LONGEST_HOLD_TICKS);
    if (ticks === 0) return false;
    this.#held.push({ dueTick: this.#tick + ticks, run });
    return true;
  }

  /** Call this at each tick of the group. */
  tick(): void {
    this.#tick++;
    if (this.#held.length === 0) return;
    const due = this.#held.filter(({ dueTick }) => dueTick <= this.#tick);
    this.#held = this.#held.filter(({ dueTick }) => dueTick > this.#tick);
    for (const { run } of due) run();
  }
}
