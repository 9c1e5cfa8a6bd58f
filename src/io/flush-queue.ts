export interface Flushable {
  flush(): void;
}

/** Items with output to write at the end of this event-loop iteration. One `setImmediate` flushes each of them once. */
export class FlushQueue {
  /** Incremented in each iteration that flushes. */
  iteration = 0;
  #isScheduled = false;
  #actions: (() => void)[] = [];
  #waiting: Flushable[] = [];

  /** The caller must not add an item again before it has been flushed. */
  add(item: Flushable): void {
    this.#waiting.push(item);
    this.#schedule();
  }

  /** Runs the action at the end of this iteration. Items that it adds are flushed with the rest. */
  before(action: () => void): void {
    this.#actions.push(action);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#flushAll);
  }

  readonly #flushAll = (): void => {
    const actions = this.#actions;
    this.#actions = [];
    for (const action of actions) action();
    // Anything added from now on waits for the next iteration.
    this.#isScheduled = false;
    if (this.#actions.length > 0) this.#schedule();
    this.iteration++;
    const items = this.#waiting;
    this.#waiting = [];
    for (const item of items) item.flush();
  };
}
