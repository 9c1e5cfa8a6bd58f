import { Fifo } from '../../lib/fifo.ts';
import { isReused } from '../../lib/own-bytes.ts';
import { RdbOutput } from './rdb-output.ts';

const CHUNK_BYTES = 256 << 10;

/**
 * An `RdbOutput` that is consumed in chunks. A string longer than a chunk is kept by reference, so it must either never
 * change or be in memory that is marked as reused.
 */
export class ChunkedOutput extends RdbOutput {
  /** The chunks before the bytes of the writer itself. */
  readonly #queued = new Fifo<Uint8Array>();
  #queuedBytes = 0;

  /** The bytes that have not been taken. */
  get unreadBytes(): number {
    return this.#queuedBytes + this.length;
  }

  /** Whether the caller should `take` before it adds more. */
  get isFull(): boolean {
    return this.#queuedBytes > 0 || this.length >= CHUNK_BYTES;
  }

  override raw(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (this.length + end - start <= 2 * CHUNK_BYTES) return super.raw(bytes, start, end);
    if (this.length > 0) this.#queue(this.#takeOwn());
    const isKept = end - start > CHUNK_BYTES && !isReused(bytes);
    for (let at = start; at < end; at += CHUNK_BYTES) {
      const chunk = bytes.subarray(at, Math.min(end, at + CHUNK_BYTES));
      this.#queue(isKept ? chunk : Buffer.from(chunk));
    }
  }

  /** The next bytes, which may be none. They stay valid. */
  take(): Uint8Array {
    const chunk = this.#queued.peek();
    if (chunk === undefined) return this.#takeOwn();
    this.#queued.drop();
    this.#queuedBytes -= chunk.length;
    return chunk;
  }

  #queue(chunk: Uint8Array): void {
    this.#queued.put(chunk);
    this.#queuedBytes += chunk.length;
  }

  #takeOwn(): Buffer {
    const chunk = Buffer.from(this.view());
    this.reset();
    return chunk;
  }
}
