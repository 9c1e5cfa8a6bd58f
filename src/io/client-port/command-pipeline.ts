import type { RequestDecoder } from '../../protocol/resp/request-decoder.ts';

/** Limit on commands decoded together. */
const MAX_COMMANDS = 16;

/** The selected keyspace. */
export interface Prefetcher {
  /** Receives each command's first argument, which is almost always a key. */
  prefetch?(keys: readonly (Buffer | undefined)[], areWritten: boolean): void;
}

/** A client's pipelined commands, in order. For a keyspace that prefetches keys, several are decoded together. */
export class CommandPipeline {
  readonly #decoder: RequestDecoder;
  readonly #keyspace: () => Prefetcher | undefined;
  readonly #isWrite: (command: readonly Buffer[]) => boolean;
  #next: Buffer[] | undefined;
  /** The decoded commands after the next, in reverse. */
  #later: Buffer[][] = [];

  constructor(
    decoder: RequestDecoder,
    keyspace: () => Prefetcher | undefined,
    isWrite: (command: readonly Buffer[]) => boolean,
  ) {
    this.#isWrite = isWrite;
    this.#decoder = decoder;
    this.#keyspace = keyspace;
  }

  /** Whether the next command is decoded. */
  get isReady(): boolean {
    return this.#next !== undefined;
  }

  /** The next command; undefined if more bytes or steps (`RequestDecoder.isDecoding`) are needed, or after a protocol error. */
  peek(): Buffer[] | undefined {
    this.#next ??= this.#decode();
    return this.#next;
  }

  /** Removes the next command after it has run. */
  drop(): void {
    this.#decoder.started();
    this.#next = this.#later.pop();
  }

  #decode(): Buffer[] | undefined {
    const first = this.#decoder.nextInSteps();
    const keyspace = first && this.#keyspace();
    let command = keyspace?.prefetch && this.#decoder.nextComplete();
    if (command === undefined) return first;
    const keys = [first![1]];
    const later: Buffer[][] = [];
    while (command !== undefined) {
      later.push(command);
      command = keys.push(command[1]) < MAX_COMMANDS ? this.#decoder.nextComplete() : undefined;
    }
    this.#later = later.reverse();
    // A wrong guess costs only cache misses.
    keyspace!.prefetch!(keys, this.#isWrite(first!) && this.#isWrite(later[0]!));
    return first;
  }
}
