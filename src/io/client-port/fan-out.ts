import type { FlushQueue } from '../flush-queue.ts';

/** Limit on published bytes written to clients per event-loop iteration. The kernel copies them in about 10 ms. */
const MAX_BYTES_PER_ITERATION = 8 << 20;
/** Each write is charged at least this many bytes, for its fixed cost. */
const MIN_BYTES_PER_WRITE = 4096;

/**
 * Spreads the delivery of published messages over event-loop iterations. A 1 MB message to 3,000 subscribers would
 * otherwise stall the node for seconds.
 */
export class FanOut {
  readonly #queue: FlushQueue;
  #iteration = 0;
  #bytes = 0;

  constructor(queue: FlushQueue) {
    this.#queue = queue;
  }

  /** Whether `bytes` may be written in this iteration. */
  take(bytes: number): boolean {
    if (this.#iteration !== this.#queue.iteration) {
      this.#iteration = this.#queue.iteration;
      this.#bytes = 0;
    }
    if (this.#bytes >= MAX_BYTES_PER_ITERATION) return false;
    this.#bytes += Math.max(bytes, MIN_BYTES_PER_WRITE);
    return true;
  }
}
