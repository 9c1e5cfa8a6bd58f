import { free } from '../../../lib/own-bytes.ts';

const KEPT_MS = 5_000;
/** The next request is often a little larger. Memory that is never touched costs nothing. */
const HEADROOM = 1.25;

/**
 * Keeps a large buffer for a few seconds after its use. Under heavy writes one checkpoint follows the other, and the page
 * faults of a new buffer take longer than reading the WAL into it.
 */
export class SpareBlock {
  readonly #maxBytes: number;
  #block: Buffer<ArrayBuffer> | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** @param maxBytes the most that is kept. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** @returns uninitialized memory. */
  take(bytes: number): Buffer<ArrayBuffer> {
    if ((this.#block?.length ?? 0) < bytes) this.#free();
    const block =
      this.#block ?? Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(Math.ceil(HEADROOM * bytes), this.#maxBytes)));
    this.#block = undefined;
    return block.subarray(0, bytes);
  }

  /** Takes ownership of all the memory of which the block is a view. */
  keep(block: Buffer<ArrayBuffer>): void {
    if (block.buffer.byteLength > this.#maxBytes) return free(block);
    this.#free();
    this.#block = Buffer.from(block.buffer);
    this.#timer = setTimeout(() => this.#free(), KEPT_MS).unref();
  }

  #free(): void {
    clearTimeout(this.#timer);
    if (this.#block !== undefined) free(this.#block);
    this.#block = undefined;
  }
}
