import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Progress } from './messages.ts';

interface Start {
  readonly left: number;
  readonly atMs: number;
}

/** Estimates each member's remaining transfer time from its rate so far. */
export class TransferEta {
  #epoch = 0;
  /** The slots that each member had left at its first report in this epoch. */
  readonly #starts = new Map<NodeName, Start>();

  /** Records the reports for this epoch. `nowMs` is monotonic. */
  record(epoch: number, progress: readonly Progress[], nowMs: number): void {
    if (epoch !== this.#epoch) this.#starts.clear();
    this.#epoch = epoch;
    for (const { name, left } of progress)
      if (left > 0 && !this.#starts.has(name)) this.#starts.set(name, { left, atMs: nowMs });
  }

  /** Undefined until the member has merged a slot since its first report. */
  secondsLeft(name: NodeName, left: number, nowMs: number): number | undefined {
    if (left === 0) return 0;
    const start = this.#starts.get(name);
    if (start === undefined || start.left <= left) return undefined;
    const msPerSlot = (nowMs - start.atMs) / (start.left - left);
    return Math.ceil((left * msPerSlot) / 1000);
  }
}
