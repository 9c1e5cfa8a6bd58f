import { commandsOf } from '../../commands/execution/command-lookup.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import { MAX_EXPECTED } from '../../storage/record-store.ts';
import type { Databases } from '../../types/dataset/databases.ts';

/** Loads the records of a batch's next commands into the CPU cache, which overlaps their cache misses. */
export class BatchPrefetcher {
  readonly #requests: readonly Request[];
  /** The first command that has not been prefetched. */
  #request = 0;
  #command = 0;
  /** How many prefetched commands have yet to run. */
  #ahead = 0;

  constructor(requests: readonly Request[]) {
    this.#requests = requests;
  }

  /** Call this before each command. */
  advance(databases: Databases, { selection }: Request): void {
    if (this.#ahead-- > 0) return;
    this.#ahead = MAX_EXPECTED - 1;
    databases.forReading(selection?.dbIndex ?? 0).store.prefetcher.lookAhead(this.#takeKeys());
  }

  /** The first key of each of the next commands. */
  #takeKeys(): readonly (Buffer | undefined)[] {
    const keys = new Array<Buffer | undefined>(MAX_EXPECTED);
    for (let i = 0; this.#request < this.#requests.length; this.#request++, this.#command = 0) {
      const request = this.#requests[this.#request]!;
      const resolved = commandsOf(request);
      for (; this.#command < resolved.length; this.#command++) {
        if (i === MAX_EXPECTED) return keys;
        keys[i++] = resolved[this.#command]?.keys.first === 1 ? request.commands[this.#command]![1] : undefined;
      }
    }
    return keys;
  }
}
