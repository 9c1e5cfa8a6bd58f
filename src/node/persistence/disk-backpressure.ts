/** Below this backlog clients never wait. The disk thread receives 4 MiB at a time. */
export const LOW_WATER_BYTES = 8 << 20;
/** At or above this backlog, clients wait in every tick. */
const HIGH_WATER_BYTES = 24 << 20;

/**
 * Applies backpressure to clients when the disk falls behind, so that writes need not be rejected. Between the two
 * watermarks, the share of ticks in which clients wait rises with the backlog, until they write as fast as the disk
 * does. They wait one tick at a time, because many short waits are better than a long one. `ClientBackpressure` ensures
 * that they do not wait forever.
 */
export class DiskBackpressure {
  /** The accumulated fraction of a tick that clients still have to wait. */
  #owed = 0;

  /** Call this in each tick. @returns whether clients should wait until the next one. */
  observe(backlogBytes: number): boolean {
    const excess = (backlogBytes - LOW_WATER_BYTES) / (HIGH_WATER_BYTES - LOW_WATER_BYTES);
    this.#owed += Math.min(Math.max(0, excess), 1);
    if (excess <= 0 || this.#owed < 1) return false;
    this.#owed--;
    return true;
  }
}
