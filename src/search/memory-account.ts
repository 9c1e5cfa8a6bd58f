import { fail } from './errors.ts';

/** For all queries and cursors that one node coordinates in a keyspace, and for each query in a shard. */
const MAX_BYTES = 1 << 30;

/** Bounds the intermediate results of queries, most of which are on the JavaScript heap. */
export class MemoryAccount {
  readonly #total: { bytes: number };
  #bytes = 0;

  /** @param total shared by the accounts that have one limit. */
  constructor(total = { bytes: 0 }) {
    this.#total = total;
  }

  /** @param bytes negative to give memory back. @throws CommandError above the limit. */
  hold(bytes: number): void {
    if (this.#total.bytes + bytes > MAX_BYTES)
      fail(`OOM queries and cursors would hold more than ${MAX_BYTES} bytes: match or load less`);
    this.#total.bytes += bytes;
    this.#bytes += bytes;
  }

  release(): void {
    this.hold(-this.#bytes);
  }
}
