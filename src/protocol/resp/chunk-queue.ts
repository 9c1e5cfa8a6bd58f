import { CoalescingQueue } from './coalescing-queue.ts';

const NOTHING: Buffer = Buffer.alloc(0);

/** A queue of received chunks, with small ones coalesced and a read position in the first. */
export class ChunkQueue {
  #current: Buffer = NOTHING;
  #memory: ArrayBufferLike | undefined;
  #offset = 0;
  #waiting = new CoalescingQueue();

  /** The first chunk; empty if there is none. */
  get current(): Buffer {
    return this.#current;
  }

  /** `current.buffer`, which is slow to read. */
  get memory(): ArrayBufferLike {
    this.#memory ??= this.#current.buffer;
    return this.#memory;
  }

  /** The position of the first unread byte in `current`. */
  get offset(): number {
    return this.#offset;
  }

  /** Unread bytes. */
  get byteLength(): number {
    return this.#current.length - this.#offset + this.#waiting.byteLength;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    if (this.#current.length === 0) this.#setCurrent(chunk);
    else this.#waiting.append(chunk, 0, chunk.length);
  }

  /** Marks everything in `current` before `offset` as read, and moves to the next chunk at the end of this one. */
  advanceTo(offset: number): void {
    this.#offset = offset;
    if (offset === this.#current.length) this.#setCurrent(this.#waiting.take() ?? NOTHING);
  }

  clear(): void {
    this.#setCurrent(NOTHING);
    this.#waiting = new CoalescingQueue();
  }

  #setCurrent(chunk: Buffer): void {
    this.#current = chunk;
    this.#memory = undefined;
    this.#offset = 0;
  }
}
