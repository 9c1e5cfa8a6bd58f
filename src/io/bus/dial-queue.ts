import type { Random } from '../../lib/ports/random.ts';
import { randomBelow } from '../../lib/random.ts';

export interface Dialler {
  /** Starts the attempt. The dialler holds its permit until it calls `leave`. */
  connect(): void;
}

/**
 * Limits how many links dial concurrently. When a large cluster starts, every node dials every other. Without a limit,
 * all handshakes on a busy machine would time out, and each retry would add the same load.
 *
 * The next dialler is picked at random. All nodes have the same member list, and would otherwise all dial its first
 * entry together.
 */
export class DialQueue {
  readonly #max: number;
  readonly #random: Random;
  readonly #soon: (action: () => void) => void;
  #isScheduled = false;
  readonly #dialling = new Set<Dialler>();
  /** Peers with an incoming link are known to be alive, so they are dialled first. */
  readonly #knownAlive: Dialler[] = [];
  readonly #others: Dialler[] = [];

  /** @param soon defers an action until all links requested in this iteration are queued. */
  constructor(max: number, random: Random, soon: (action: () => void) => void) {
    this.#max = max;
    this.#random = random;
    this.#soon = soon;
  }

  /** Queues the dialler. Call this again to raise its priority once its peer has connected. */
  join(dialler: Dialler, isHeard: boolean): void {
    this.leave(dialler);
    (isHeard ? this.#knownAlive : this.#others).push(dialler);
    this.#schedule();
  }

  /** Removes the dialler from the queue, or releases its permit. */
  leave(dialler: Dialler): void {
    for (const queue of [this.#knownAlive, this.#others]) {
      const at = queue.indexOf(dialler);
      if (at >= 0) queue.splice(at, 1);
    }
    if (this.#dialling.delete(dialler)) this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#soon(() => {
      this.#isScheduled = false;
      this.#admit();
    });
  }

  #admit(): void {
    while (this.#dialling.size < this.#max) {
      const queue = this.#knownAlive.length > 0 ? this.#knownAlive : this.#others;
      if (queue.length === 0) return;
      const [next] = queue.splice(randomBelow(this.#random, queue.length), 1);
      this.#dialling.add(next!);
      next!.connect();
    }
  }
}
