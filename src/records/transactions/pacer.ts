import type { NodeHost } from '../../engine-host/engine-host.ts';
import { Fifo } from '../../lib/fifo.ts';
import { PER_CLIENT, workMeter } from '../../lib/time-slices.ts';

/**
 * Lets the event loop turn between transactions. Their requests are short, so any number can arrive in one iteration.
 * Run at once, they would keep this node from its heartbeats, and its peers would bypass it.
 */
export class Pacer {
  readonly #host: Pick<NodeHost, 'later'>;
  readonly #waiting = new Fifo<() => void>();
  /** The work since the last pause, in the units of `workMeter`. */
  #units = 0;

  constructor(host: Pick<NodeHost, 'later'>) {
    this.#host = host;
  }

  get isPaused(): boolean {
    return this.#units >= PER_CLIENT.units;
  }

  /** Runs the action now, or after those that are waiting in a later event-loop iteration. */
  whenFree(action: () => void): void {
    if (this.isPaused) this.#waiting.put(action);
    else action();
  }

  charging<T>(work: () => T): T {
    const [wasPaused, before] = [this.isPaused, workMeter.units];
    const result = work();
    this.#units += workMeter.units - before;
    if (this.isPaused && !wasPaused) this.#host.later(this.#resume);
    return result;
  }

  readonly #resume = (): void => {
    this.#units = 0;
    for (let next = this.#waiting.peek(); next !== undefined && !this.isPaused; next = this.#waiting.peek()) {
      this.#waiting.drop();
      next();
    }
  };
}
