import { Fifo } from '../../lib/fifo.ts';
import { BLOCK_BYTES, type BlockPool } from '../../protocol/resp/block-pool.ts';
import type { Batch } from './batch.ts';
import { HEADER_BYTES, WHOLE, writeHeader } from './frame.ts';

/** Up to this size a copy is cheaper than another buffer in a `writev`. */
const INLINE_BYTES = 16_384;

/** Part of the byte stream: a slice of a slab, or a body passed by reference. */
interface Segment {
  readonly bytes: Uint8Array;
  /** The slab, if this is its last segment. */
  readonly slab: Buffer | undefined;
  readonly endsFrame: boolean;
}

/**
 * The small lane: messages that fit in one frame, in FIFO order. Frames are appended to a slab, so the messages of one
 * event-loop iteration take one buffer and one write. Large bodies are not copied.
 */
export class SmallLane {
  readonly #pool: BlockPool;
  readonly #maxBytes: number;
  readonly #segments = new Fifo<Segment>();
  #slab: Buffer | undefined;
  /** The part of the slab that is not a segment yet. */
  #from = 0;
  #to = 0;
  #queuedBytes = 0;
  #offeredBytes = 0;

  constructor(pool: BlockPool, maxBytes: number) {
    this.#pool = pool;
    this.#maxBytes = maxBytes;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Total bytes offered. Everything offered so far has been taken once `takenBytes` reaches this value. */
  get offeredBytes(): number {
    return this.#offeredBytes;
  }

  get takenBytes(): number {
    return this.#offeredBytes - this.#queuedBytes;
  }

  /** `head` and `body` together must fit into a frame. @returns false when the lane is full. */
  offer(head: Uint8Array, body: Uint8Array | undefined): boolean {
    if (this.#queuedBytes >= this.#maxBytes) return false;
    const bodyBytes = body === undefined ? 0 : body.length;
    const bytes = head.length + bodyBytes;
    const inlineHead = head.length <= INLINE_BYTES ? head.length : 0;
    const inlineBody = bodyBytes <= INLINE_BYTES ? bodyBytes : 0;
    const slab = this.#reserve(HEADER_BYTES + inlineHead + inlineBody);
    writeHeader(slab, this.#to, WHOLE, bytes);
    this.#to += HEADER_BYTES;
    if (inlineHead === head.length) this.#copy(slab, head);
    else this.#reference(Buffer.from(head), bodyBytes === 0);
    if (inlineBody > 0) this.#copy(slab, body!);
    else if (bodyBytes > 0) this.#reference(body!, true);
    this.#queuedBytes += HEADER_BYTES + bytes;
    this.#offeredBytes += HEADER_BYTES + bytes;
    return true;
  }

  /**
   * Moves the oldest frames to `batch`, until it has at least `maxBytes` of them or there are no more. It never stops
   * within a frame, because a fragment of the large lane may follow.
   */
  take(batch: Batch, maxBytes: number): void {
    if (this.#slab !== undefined) this.#endSlab();
    const before = batch.bytes;
    for (;;) {
      const segment = this.#segments.peek();
      if (segment === undefined) break;
      this.#segments.drop();
      if (segment.bytes.length > 0) batch.add(segment.bytes);
      if (segment.slab !== undefined) batch.addSlab(segment.slab);
      if (segment.endsFrame && batch.bytes - before >= maxBytes) break;
    }
    this.#queuedBytes -= batch.bytes - before;
  }

  /** Returns a slab with at least `bytes` free at `#to`. */
  #reserve(bytes: number): Buffer {
    if (this.#slab !== undefined && this.#to + bytes <= BLOCK_BYTES) return this.#slab;
    if (this.#slab !== undefined) this.#endSlab();
    this.#slab = this.#pool.acquire();
    return this.#slab;
  }

  #copy(slab: Buffer, bytes: Uint8Array): void {
    slab.set(bytes, this.#to);
    this.#to += bytes.length;
  }

  #reference(bytes: Uint8Array, endsFrame: boolean): void {
    this.#segments.put({ bytes: this.#slab!.subarray(this.#from, this.#to), slab: undefined, endsFrame: false });
    this.#segments.put({ bytes, slab: undefined, endsFrame });
    this.#from = this.#to;
  }

  #endSlab(): void {
    this.#segments.put({ bytes: this.#slab!.subarray(this.#from, this.#to), slab: this.#slab, endsFrame: true });
    this.#slab = undefined;
    this.#from = 0;
    this.#to = 0;
  }
}
