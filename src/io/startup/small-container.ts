import { memoryLimitBytes } from '../process/memory-limit.ts';

const SMALL_BELOW_BYTES = 512 * 2 ** 20;
const TIGHT_BELOW_BYTES = 2 ** 30;

/**
 * Whether heaps and buffers must be smaller than usual, which costs CPU time (decision 0014).
 *
 * @param limitBytes as `memoryLimitBytes`.
 */
export function isSmallContainer(limitBytes = memoryLimitBytes()): boolean {
  return limitBytes > 0 && limitBytes < SMALL_BELOW_BYTES;
}

/** Whether buffers must be smaller than usual and freed promptly, even if the heaps keep their size. */
export function isTightContainer(limitBytes = memoryLimitBytes()): boolean {
  return limitBytes > 0 && limitBytes < TIGHT_BELOW_BYTES;
}
