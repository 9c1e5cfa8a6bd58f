import { assert } from '../../lib/assert.ts';

/** Large enough for the replies of a long pipeline. Untouched parts of a block cost no physical memory. */
export const BLOCK_BYTES = 65_536;

/**
 * Memory blocks shared by reply writers, or by bus links. A writer owns a block from `acquire` to `release`, and holds
 * none while it has nothing pending. So ten thousand idle connections need no blocks, and active ones mostly reuse a
 * block that is in the CPU cache.
 */
export class BlockPool {
  readonly #idle: Buffer[] = [];
  readonly #maxIdle: number;
  readonly #blockBytes: number;

  /**
   * @param maxIdle blocks kept for the next writer; the garbage collector frees the rest.
   * @param blockBytes at least 8 KiB: the longest text written in place must fit into a block together with its header.
   */
  constructor(maxIdle = 16, blockBytes = BLOCK_BYTES) {
    this.#maxIdle = maxIdle;
    this.#blockBytes = blockBytes;
  }

  get idle(): number {
    return this.#idle.length;
  }

  acquire(): Buffer {
    return this.#idle.pop() ?? Buffer.allocUnsafeSlow(this.#blockBytes);
  }

  /** Returns a block to the pool. It must no longer be read. */
  release(block: Buffer): void {
    assert(this.#idle.at(-1) !== block, 'Cannot release a block: it has just been released');
    if (this.#idle.length < this.#maxIdle) this.#idle.push(block);
  }
}
