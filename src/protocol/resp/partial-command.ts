import { BY_REFERENCE_BYTES, CoalescingQueue } from './coalescing-queue.ts';

/** A command of at least this size gets one contiguous allocation, once part of it has arrived. */
const LARGE_BYTES = 1 << 20;
/** That part is 1/32, so a length that a client merely announces costs nothing. */
const MIN_SHARE = 1 / 32;

/**
 * Buffers an incomplete command. Chunks are normally concatenated at the end. For a large value that would block for a
 * tenth of a second, so its bytes are copied to their final buffer as they arrive.
 */
export class PartialCommand {
  #chunks = new CoalescingQueue();
  /** The buffer of a large command. Its first `#used` bytes have arrived, and `#chunks` is empty. */
  #whole: Buffer | undefined;
  #used = 0;

  get byteLength(): number {
    return this.#used + this.#chunks.byteLength;
  }

  /** @param expectedBytes a lower bound on the command's remaining bytes, according to its headers. */
  append(chunk: Buffer, start: number, end: number, expectedBytes = 0): void {
    if (this.#whole !== undefined && this.#used + end - start <= this.#whole.length) {
      this.#used += chunk.copy(this.#whole, this.#used, start, end);
      freeIfLong(chunk.subarray(start, end));
      return;
    }
    this.#splitWhole();
    this.#chunks.append(chunk, start, end);
    const { byteLength } = this.#chunks;
    const total = byteLength + expectedBytes;
    // The buffer at least doubles, so bytes are copied only a few times however many large arguments follow.
    if (total >= LARGE_BYTES && byteLength >= total * MIN_SHARE && expectedBytes >= byteLength) this.#joinChunks(total);
  }

  /**
   * Returns the complete command, whose last bytes are `chunk[0, end)`, in a buffer of its own size, so that a large
   * argument can be kept by reference without wasting memory. Resets this object.
   */
  finish(chunk: Buffer, end: number): Buffer {
    if (this.#whole === undefined || this.#used + end > this.#whole.length) {
      this.#splitWhole();
      this.#joinChunks(this.byteLength + end);
    }
    const whole = this.#whole!;
    const length = this.#used + chunk.copy(whole, this.#used, 0, end);
    freeIfLong(chunk.subarray(0, end));
    this.#whole = undefined;
    this.#used = 0;
    return length === whole.length ? whole : whole.subarray(0, length);
  }

  clear(): void {
    this.#chunks = new CoalescingQueue();
    this.#whole = undefined;
    this.#used = 0;
  }

  /** Like `clear`, but frees the memory immediately. On an idle node the garbage collector may not run for hours. */
  release(): void {
    if (this.#whole !== undefined) free(this.#whole);
    for (let part = this.#chunks.take(); part !== undefined; part = this.#chunks.take()) free(part);
    this.clear();
  }

  /** Falls back to chunks when the command is longer than expected. */
  #splitWhole(): void {
    if (this.#whole === undefined) return;
    this.#chunks.append(this.#whole, 0, this.#used);
    this.#whole = undefined;
    this.#used = 0;
  }

  #joinChunks(totalBytes: number): void {
    const whole = Buffer.allocUnsafeSlow(totalBytes);
    for (let part = this.#chunks.take(); part !== undefined; part = this.#chunks.take()) {
      this.#used += part.copy(whole, this.#used);
      freeIfLong(part);
    }
    this.#whole = whole;
  }
}

/** V8 runs a full garbage collection for every 64 MiB of buffers that are left to it. */
function freeIfLong(part: Buffer): void {
  if (part.length >= BY_REFERENCE_BYTES) free(part);
}

/** Frees a buffer by detaching it, unless it is a view of a shared chunk, which earlier commands may still use. */
function free(part: Buffer): void {
  if (part.length === part.buffer.byteLength) (part.buffer as ArrayBuffer).transfer(0);
}
