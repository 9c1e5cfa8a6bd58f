import { commandsOf } from '../../../commands/execution/command-lookup.ts';
import { MAX_EXPECTED } from '../../../storage/record-store.ts';
import type { Databases } from '../../../types/dataset/databases.ts';
import type { Request } from '../../strong-request.ts';

/** Loads the records of a batch's next commands into the CPU cache, which overlaps their cache misses. */
export class BatchPrefetcher {
  /** The first key of each command. */
  readonly #keys: (Buffer | undefined)[] = [];
  #position = 0;

  constructor(requests: readonly Request[]) {
    for (const request of requests) {
      const resolved = commandsOf(request);
      for (let c = 0; c < resolved.length; c++)
        this.#keys.push(resolved[c]?.keys.first === 1 ? request.commands[c]![1] : undefined);
    }
  }

  /** Call this before each command. */
  advance(databases: Databases, { selection }: Request): void {
    const at = this.#position++;
    if (at % MAX_EXPECTED === 0 && at + 1 < this.#keys.length)
      databases.forReading(selection?.dbIndex ?? 0).store.prefetcher.lookAhead(this.#keys.slice(at, at + MAX_EXPECTED));
  }
}
