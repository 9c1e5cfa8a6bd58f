import { Fifo } from '../../lib/fifo.ts';

/** Chunks of at least this size are kept by reference. Smaller ones are copied, because a view costs as much memory. */
export const BY_REFERENCE_BYTES = 4096;
const FIRST_BLOCK_BYTES = 256;
const MAX_BLOCK_BYTES = 65_536;

/**
 * A byte queue that coalesces small chunks into blocks of doubling size. Otherwise a client that sends one byte at a
 * time would cost a `Buffer` object of about a hundred bytes for each.
 *
 * The memory overhead is at most one partly filled block, plus the rest of the first chunk's buffer.
 */
export class CoalescingQueue {
  readonly #chunks = new Fifo<Buffer>();
  #chunksBytes = 0;
  /** Collects small chunks. Its first `#used` bytes are the tail of the queue. */
  #block: Buffer | undefined;
  #used = 0;

  get byteLength(): number {
    return this.#chunksBytes + this.#used;
  }

  append(chunk: Buffer, start: number, end: number): void {
    if (end - start >= BY_REFERENCE_BYTES) {
      this.#closeBlock();
      this.#keep(chunk.subarray(start, end));
      return;
    }
    let from = start;
    while (from < end) {
      const block = this.#writableBlock(end - from);
      const copied = chunk.copy(block, this.#used, from, end);
      this.#used += copied;
      from += copied;
    }
  }

  /** Removes and returns the first chunk; undefined if there is none. */
  take(): Buffer | undefined {
    if (this.#chunks.isEmpty) this.#closeBlock();
    const part = this.#chunks.peek();
    if (part === undefined) return undefined;
    this.#chunks.drop();
    this.#chunksBytes -= part.length;
    return part;
  }

  #writableBlock(wanted: number): Buffer {
    if (this.#block !== undefined && this.#used < this.#block.length) return this.#block;
    const last = this.#block?.length ?? 0;
    this.#closeBlock();
    this.#block = Buffer.allocUnsafeSlow(Math.min(Math.max(FIRST_BLOCK_BYTES, last * 2, wanted), MAX_BLOCK_BYTES));
    return this.#block;
  }

  #closeBlock(): void {
    if (this.#block === undefined) return;
    this.#keep(this.#block.subarray(0, this.#used));
    this.#block = undefined;
    this.#used = 0;
  }

  #keep(part: Buffer): void {
    this.#chunks.put(part);
    this.#chunksBytes += part.length;
  }
}
