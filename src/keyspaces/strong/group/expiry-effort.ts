/** At most 160,000 records are then examined at once, which takes some tens of milliseconds. */
const MAX_FACTOR = 32;

/**
 * Scales the work of active expiry in one database to the write rate. The leader has one expiry entry in flight, so with
 * a fixed amount per entry, clients that write faster would fill memory with expired data.
 *
 * The factor doubles while a backlog does not shrink, and halves once there is none. So a mass expiry alone does not
 * raise it, and delays clients' commands no more than usual.
 */
export class ExpiryEffort {
  #factor = 1;
  #size = Number.POSITIVE_INFINITY;

  /**
   * @param hasBacklog whether the last entry has left expired data behind.
   * @param size the amount of data that can expire, in any unit.
   * @returns the factor for the next entry.
   */
  next(hasBacklog: boolean, size: number): number {
    if (!hasBacklog) this.#factor = Math.max(1, this.#factor / 2);
    else if (size >= this.#size) this.#factor = Math.min(MAX_FACTOR, this.#factor * 2);
    this.#size = size;
    return this.#factor;
  }
}
