import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { Dataset } from '../../data/dataset.ts';

/** The reply bytes of one entry. */
const MAX_BYTES = 64 << 20;
/** The elements that the writes of one entry visit: about a tenth of a second. */
const MAX_ELEMENTS = 250_000;
/** Most reads of a large collection return a small part of it, so an entry has room for at least eight of them. */
const MAX_COLLECTION_BYTES = MAX_BYTES / 8;

/**
 * Bounds the time and the reply memory of one log entry. Once the budget is spent, the entry's remaining requests do not
 * run, and their node proposes them again, in turn with its other clients.
 *
 * All replicas must stop at the same request. Only the replica that replies runs reads, so a read is charged by the
 * size of its keys, which all replicas know. Before log version 4 only scripts are charged.
 */
export class EntryBudget {
  /** The fraction that has been used. */
  #used = 0;

  get isSpent(): boolean {
    return this.#used >= 1;
  }

  /** @param share as `Execution.share`. */
  chargeScripts(share: number): void {
    this.#used += share;
  }

  chargeWrite(replyBytes: number, visitedElements: number): void {
    this.#used += replyBytes / MAX_BYTES + visitedElements / MAX_ELEMENTS;
  }

  chargeRead(dataset: Dataset, command: RegisteredCommand, args: readonly Buffer[]): void {
    for (const index of command.keyIndexes(args)) {
      const size = dataset.valueSizeOf(args[index]!);
      if (size === undefined) continue;
      // A fast command reads at most one element for each argument.
      const elements = command.has('fast') ? Math.min(args.length, size.elements) : size.elements;
      const bytes =
        size.elements > 1 ? Math.min((size.bytes * elements) / size.elements, MAX_COLLECTION_BYTES) : size.bytes;
      this.#used += bytes / MAX_BYTES;
    }
  }
}
