import type { NodeName } from '../../lib/ports/outbox.ts';

/**
 * The members whose state is being gossiped, with transmit counts (SWIM §4.1, "infection-style dissemination"). The
 * queue holds only names. A rumor is built from the latest state when it is sent, so it is never stale.
 */
export class RumorQueue {
  readonly #sent = new Map<NodeName, number>();

  get size(): number {
    return this.#sent.size;
  }

  /** Queues a member whose state has changed, and resets its transmit count. */
  add(name: NodeName): void {
    this.#sent.delete(name);
    this.#sent.set(name, 0);
  }

  /** Up to `count` names, lowest transmit count first. */
  next(count: number): NodeName[] {
    if (this.#sent.size <= count) return [...this.#sent.keys()];
    const names: NodeName[] = [];
    for (let times = 0; names.length < count; times++)
      for (const [name, sent] of this.#sent) if (sent === times && names.length < count) names.push(name);
    return names;
  }

  /** Counts a transmission, and drops the names that have reached `limit`. */
  markSent(names: readonly NodeName[], limit: number): void {
    for (const name of names) {
      const sent = this.#sent.get(name);
      if (sent === undefined) continue;
      if (sent + 1 >= limit) this.#sent.delete(name);
      else this.#sent.set(name, sent + 1);
    }
  }
}
