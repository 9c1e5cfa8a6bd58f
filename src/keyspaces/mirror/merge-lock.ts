import { Fifo } from '../../lib/fifo.ts';
import { runInSlices, type Steps } from '../../lib/steps.ts';
import type { EngineHost } from '../engine-host.ts';

/**
 * Makes a merge atomic although it spans several event-loop iterations. The keyspace's commands, messages and ticks
 * wait for it and then run in order. The rest of the node keeps running.
 */
export class MergeLock {
  readonly #host: EngineHost;
  readonly #waiting = new Fifo<() => void>();
  #isHeld = false;

  constructor(host: EngineHost) {
    this.#host = host;
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Runs a merge. The lock must be free. @param done runs before the actions that have waited. */
  hold(merge: Steps<void>, done: () => void): void {
    this.#isHeld = true;
    runInSlices(merge, this.#host.later, () => {
      this.#isHeld = false;
      done();
      while (!this.#isHeld && !this.#waiting.isEmpty) {
        const action = this.#waiting.peek()!;
        this.#waiting.drop();
        action();
      }
    });
  }

  whenFree(action: () => void): void {
    if (this.#isHeld) this.#waiting.put(action);
    else action();
  }
}
