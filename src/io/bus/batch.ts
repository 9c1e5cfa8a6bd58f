import { poison } from '../../lib/poison.ts';
import type { BlockPool } from '../../protocol/resp/block-pool.ts';

/** The buffers of one write to the socket. */
export class Batch {
  readonly parts: Uint8Array[] = [];
  bytes = 0;
  /** Slabs to return to the pool after this write. */
  readonly #slabs: Buffer[] = [];

  add(part: Uint8Array): void {
    this.parts.push(part);
    this.bytes += part.length;
  }

  addSlab(slab: Buffer): void {
    this.#slabs.push(slab);
  }

  /** Empties the batch after the write has finished. */
  release(pool: BlockPool): void {
    for (const slab of this.#slabs) {
      poison(slab);
      pool.release(slab);
    }
    this.#slabs.length = 0;
    this.parts.length = 0;
    this.bytes = 0;
  }
}
