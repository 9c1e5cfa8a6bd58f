import type { Socket } from 'node:net';

/** The time that incoming messages may take in any iteration of the event loop. */
const MIN_SHARE_MS = 10;

/**
 * Spreads a backlog of incoming messages over iterations of the event loop. Node.js would read up to 2 MiB from each link
 * at once, which may be 50,000 records.
 *
 * The links get as much time as all other work took in the previous iteration, so busy clients cannot starve replication.
 * Each link gets at least one read.
 */
export class ReadPacer {
  readonly #paused = new Set<Pick<Socket, 'resume'>>();
  #shareMs = MIN_SHARE_MS;
  #spentMs = 0;
  /** When this iteration began. Known only if the messages of the previous one have taken `MIN_SHARE_MS`. */
  #startMs: number | undefined;

  /** Call this after the messages of each read. */
  spent(ms: number, socket: Pick<Socket, 'pause' | 'resume'>): void {
    this.#spentMs += ms;
    if (this.#spentMs < this.#shareMs) return;
    if (this.#startMs === undefined && this.#paused.size === 0) setImmediate(this.#endIteration);
    this.#paused.add(socket);
    socket.pause();
  }

  readonly #endIteration = (): void => {
    const nowMs = performance.now();
    const isBusy = this.#spentMs >= MIN_SHARE_MS;
    const othersMs = isBusy && this.#startMs !== undefined ? nowMs - this.#startMs - this.#spentMs : 0;
    this.#shareMs = Math.max(MIN_SHARE_MS, othersMs);
    this.#spentMs = 0;
    this.#startMs = isBusy ? nowMs : undefined;
    if (isBusy) setImmediate(this.#endIteration);
    for (const socket of this.#paused) socket.resume();
    this.#paused.clear();
  };
}
