const SMALL_BELOW_BYTES = 512 * 2 ** 20;

/**
 * Whether heaps and buffers must be smaller than usual, which costs CPU time (decision 0014).
 *
 * @param limitBytes the memory limit of the process's cgroup; 0 if it has none.
 */
export function isSmallContainer(limitBytes = process.constrainedMemory()): boolean {
  return limitBytes > 0 && limitBytes < SMALL_BELOW_BYTES;
}
