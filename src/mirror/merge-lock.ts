import type { EngineHost } from '../engine-host/engine-host.ts';
import { assert } from '../lib/assert.ts';
import { Fifo } from '../lib/fifo.ts';
import type { Clock } from '../lib/ports/clock.ts';
import { runAllSteps, type Steps } from '../lib/steps.ts';

/**
 * Makes a merge atomic although it spans several event-loop iterations. The keyspace's commands, messages and ticks
 * wait for it and then run in order. The rest of the node keeps running.
 */
export class MergeLock {
  /** For timeouts that depend on the keyspace's messages: its monotonic time stands still while they wait. */
  readonly clock: Clock = {
    wallMs: () => this.#host.clock.wallMs(),
    monotonicMs: () => (this.#merge?.sinceMs ?? this.#host.clock.monotonicMs()) - this.#heldMs,
  };
  readonly #host: EngineHost;
  readonly #waiting = new Fifo<() => void>();
  #merge: { readonly steps: Steps<void>; readonly done: () => void; readonly sinceMs: number } | undefined;
  /** The total duration of the finished merges. */
  #heldMs = 0;
  #yields = true;

  constructor(host: EngineHost) {
    this.#host = host;
  }

  get isHeld(): boolean {
    return this.#merge !== undefined;
  }

  /** Runs a merge. @param done runs before the actions that have waited. */
  hold(steps: Steps<void>, done: () => void): void {
    assert(!this.isHeld, 'Cannot begin a merge: another one holds the lock');
    this.#merge = { steps, done, sinceMs: this.#host.clock.monotonicMs() };
    this.#resume();
  }

  whenFree(action: () => void): void {
    if (this.isHeld) this.#waiting.put(action);
    else action();
  }

  /** Finishes the current merge now, and runs each later one within a single event-loop iteration. */
  stopYielding(): void {
    this.#yields = false;
    this.#resume();
  }

  #resume(): void {
    if (this.#merge === undefined) return;
    const { steps, done, sinceMs } = this.#merge;
    if (!this.#yields) runAllSteps(steps);
    else if (!steps.next().done) return this.#host.later(() => this.#resume());
    this.#merge = undefined;
    this.#heldMs += this.#host.clock.monotonicMs() - sinceMs;
    done();
    while (!this.isHeld && !this.#waiting.isEmpty) {
      const action = this.#waiting.peek()!;
      this.#waiting.drop();
      action();
    }
  }
}
