import type { BlockPool } from '../../protocol/resp/block-pool.ts';
import type { Batch } from './batch.ts';
import { MAX_PAYLOAD_BYTES } from './frame.ts';
import { LargeLane } from './large-lane.ts';
import { SmallLane } from './small-lane.ts';

/** Limit on small messages per write: enough to amortise the system call, small enough to observe progress. */
const MAX_SMALL_BATCH_BYTES = 1_048_576;

/**
 * The unsent messages of one link, in two lanes. Each batch carries the queued small messages and then one fragment of
 * a large one, so a probe waits for at most one fragment, never for a whole value. Each lane is FIFO. A small message
 * may overtake an earlier large one; a message on the large lane overtakes nothing.
 */
export class FrameWriter {
  readonly #maxMessageBytes: number;
  readonly #small: SmallLane;
  readonly #large: LargeLane;

  constructor(pool: BlockPool, limits: { readonly maxMessageBytes: number; readonly maxQueueBytes: number }) {
    this.#maxMessageBytes = limits.maxMessageBytes;
    this.#small = new SmallLane(pool, limits.maxQueueBytes);
    this.#large = new LargeLane(limits.maxQueueBytes);
  }

  /** Bytes not yet passed to the socket: per lane, at most `maxQueueBytes` plus two messages. */
  get queuedBytes(): number {
    return this.#small.queuedBytes + this.#large.queuedBytes;
  }

  /** The part of `queuedBytes` that indicates congestion. */
  get waitingBytes(): number {
    return this.#small.queuedBytes + this.#large.waitingBytes;
  }

  get isEmpty(): boolean {
    return this.#small.queuedBytes === 0 && this.#large.isEmpty;
  }

  /** Queues a message on the lane for its size. @returns false when that lane is full or the message is too large. */
  offer(head: Uint8Array, body: Uint8Array | undefined): boolean {
    const bytes = head.length + (body === undefined ? 0 : body.length);
    if (bytes <= MAX_PAYLOAD_BYTES) return this.#small.offer(head, body);
    return this.offerOrdered(head, body);
  }

  /** Queues a message of any size so that it arrives after everything offered before it, on either lane. */
  offerOrdered(head: Uint8Array, body: Uint8Array | undefined): boolean {
    const bytes = head.length + (body === undefined ? 0 : body.length);
    // The small lane is cheaper, and there is nothing to overtake.
    if (bytes <= MAX_PAYLOAD_BYTES && this.isEmpty) return this.#small.offer(head, body);
    return bytes <= this.#maxMessageBytes && this.#large.offer(head, body, this.#small.offeredBytes);
  }

  /** Fills the empty `batch` with the next buffers. @returns false when there are none. */
  take(batch: Batch): boolean {
    this.#small.take(batch, MAX_SMALL_BATCH_BYTES);
    this.#large.take(batch, this.#small.takenBytes);
    return batch.bytes > 0;
  }
}
