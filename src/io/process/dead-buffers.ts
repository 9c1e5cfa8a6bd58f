import { getHeapStatistics } from 'node:v8';
import { collectYoungGarbage } from './collect-garbage.ts';

/** Far below the growth at which V8 starts a full collection. With less, more buffers would survive two collections. */
const COLLECTED_BYTES = 8 << 20;
const CHECKS_PER_COLLECTION = 4;
const MIN_INTERVAL_MS = 1;
const MAX_INTERVAL_MS = 250;

/** Decides from the growth of the buffers when to collect the young generation, and when to look again. */
export class BufferGrowth {
  /** The time until the next `shouldCollect`. */
  intervalMs = MAX_INTERVAL_MS;
  #lastBytes = Number.POSITIVE_INFINITY;
  /** The least size since the last collection. */
  #lowestBytes = Number.POSITIVE_INFINITY;

  /** @param bytes the size of all buffers, dead or alive. */
  shouldCollect(bytes: number): boolean {
    const grownBytes = Math.max(0, bytes - this.#lastBytes);
    // Load comes in bursts, so the interval at most doubles.
    const factor = Math.min(2, COLLECTED_BYTES / CHECKS_PER_COLLECTION / grownBytes);
    this.intervalMs = Math.min(Math.max(MIN_INTERVAL_MS, Math.round(factor * this.intervalMs)), MAX_INTERVAL_MS);
    this.#lastBytes = bytes;
    const isDue = bytes - this.#lowestBytes >= COLLECTED_BYTES;
    if (isDue || bytes < this.#lowestBytes) this.#lowestBytes = bytes;
    return isDue;
  }
}

/**
 * V8 collects the young generation when it is full of objects, and large values need only a few. So their dead buffers
 * would pile up until they cause a full collection, which takes fifty times as long. Only for a process that runs
 * nothing but the node.
 */
export function collectDeadBuffers(): void {
  const growth = new BufferGrowth();
  const check = (): void => {
    if (growth.shouldCollect(getHeapStatistics().external_memory)) collectYoungGarbage();
    setTimeout(check, growth.intervalMs).unref();
  };
  check();
}
