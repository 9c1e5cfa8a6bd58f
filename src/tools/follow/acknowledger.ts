/*
 * Redis compares a replica's acknowledged offset with its own for three purposes:
 *
 * - `FAILOVER` without `TO` picks the first replica whose offset is equal, and blocks writes until that replica has taken
 *   over. An importer never does, so it acknowledges one byte less than it has applied.
 * - `WAIT` needs the offset of the client's last write. It appends `REPLCONF GETACK` to the stream, which covers the byte.
 * - `SHUTDOWN` appends `GETACK` too, blocks writes, and waits up to 10 s for an equal offset before it saves. A container
 *   runtime kills it at about that time. So a shutdown gets the exact offset.
 */

import type { ReplicaLink } from './replica-link.ts';

/** `WAIT` on the source sees a batch after at most this time. */
const MIN_ACK_MS = 10;
/** Real replicas acknowledge every second, so a `FAILOVER` in progress has picked one by then. */
const SHUTDOWN_CHECK_MS = 1_500;

/** Tells the source what the cluster has applied. */
export class Acknowledger {
  readonly #link: ReplicaLink;
  #ackTimer: NodeJS.Timeout | undefined;
  #shutdownTimer: NodeJS.Timeout | undefined;
  #requestOffset: number | undefined;

  constructor(link: ReplicaLink) {
    this.#link = link;
  }

  /** Call this after each batch. @param requestOffset as `StreamBatcher.ackRequestOffset`. */
  applied(requestOffset: number | undefined): void {
    this.#ackTimer ??= setTimeout(() => {
      this.#ackTimer = undefined;
      this.#link.acknowledge();
    }, MIN_ACK_MS).unref();
    if (requestOffset === this.#requestOffset) return;
    this.#requestOffset = requestOffset;
    clearTimeout(this.#shutdownTimer);
    if (requestOffset !== undefined)
      this.#shutdownTimer = setTimeout(() => void this.#releaseShutdown(requestOffset), SHUTDOWN_CHECK_MS).unref();
  }

  async #releaseShutdown(requestOffset: number): Promise<void> {
    if ((await this.#link.mayBeShuttingDown()) && requestOffset === this.#requestOffset) this.#link.acknowledge(true);
  }
}
