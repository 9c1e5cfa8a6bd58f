/** A node is busy above this many commands and changes per millisecond. A job that polls stays far below it. */
const BUSY_OPERATIONS_PER_MS = 1;
/** The share of a busy node's time that a background save may take. */
const BUSY_SHARE = 0.25;

/**
 * Limits the CPU time of a background save, which shares the thread of the clients. A slice of the save takes longer
 * than an event-loop iteration of commands, so without a limit it would get most of the time. A lower share would
 * prolong the save, and with it the copy-on-write.
 */
export class SavePacer {
  #tickedMs: number;
  #operations: number;
  /** Negative after a slice that was longer than the budget. */
  #budgetMs = Number.POSITIVE_INFINITY;

  /** @param operations a running count of the node's commands and changes. */
  constructor(nowMs: number, operations: number) {
    this.#tickedMs = nowMs;
    this.#operations = operations;
  }

  /** Whether the save must wait for a later tick. */
  get isSpent(): boolean {
    return this.#budgetMs <= 0;
  }

  spend(ms: number): void {
    this.#budgetMs -= ms;
  }

  tick(nowMs: number, operations: number): void {
    const elapsedMs = nowMs - this.#tickedMs;
    const isBusy = operations - this.#operations > BUSY_OPERATIONS_PER_MS * elapsedMs;
    this.#budgetMs = isBusy ? Math.min(0, this.#budgetMs) + BUSY_SHARE * elapsedMs : Number.POSITIVE_INFINITY;
    this.#tickedMs = nowMs;
    this.#operations = operations;
  }
}
