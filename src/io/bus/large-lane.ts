import { Fifo } from '../../lib/fifo.ts';
import type { Batch } from './batch.ts';
import { FRAGMENT, HEADER_BYTES, MAX_PAYLOAD_BYTES, OPENING, TOTAL_BYTES, writeHeader } from './frame.ts';

/** Per-message memory overhead, counted so that the number of empty messages is bounded too. */
const OVERHEAD_BYTES = 128;

interface LargeMessage {
  /** A copy. */
  readonly head: Uint8Array;
  readonly body: Uint8Array | undefined;
  readonly bytes: number;
  /** The small lane's `offeredBytes` when this message was queued. Those bytes are sent first. */
  readonly smallBytesBefore: number;
}

/**
 * The large lane: sends messages in fragments, one at a time, in FIFO order. A message starts only after everything
 * offered earlier on the small lane has been taken, so it arrives after everything sent before it.
 */
export class LargeLane {
  readonly #maxBytes: number;
  readonly #messages = new Fifo<LargeMessage>();
  /** Bytes taken from the first message; 0 if it has not started. */
  #taken = 0;
  #queuedBytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Bytes queued after the message in flight. A single large message does not indicate congestion. */
  get waitingBytes(): number {
    const first = this.#messages.peek();
    return first === undefined ? 0 : this.#queuedBytes - OVERHEAD_BYTES - (first.bytes - this.#taken);
  }

  get isEmpty(): boolean {
    return this.#messages.isEmpty;
  }

  /**
   * @returns false if the lane is full. Otherwise it accepts a message of any size. The message in flight does not count,
   * or everything behind one large value would be dropped.
   */
  offer(head: Uint8Array, body: Uint8Array | undefined, smallBytesBefore: number): boolean {
    if (this.waitingBytes >= this.#maxBytes) return false;
    const bytes = head.length + (body === undefined ? 0 : body.length);
    this.#messages.put({ head: Uint8Array.prototype.slice.call(head), body, bytes, smallBytesBefore });
    this.#queuedBytes += bytes + OVERHEAD_BYTES;
    return true;
  }

  /**
   * Moves one fragment to `batch`, or as many short messages as would fill one: many Raft groups may share a link. The
   * small lane must have sent everything that precedes a message.
   */
  take(batch: Batch, smallLaneTaken: number): void {
    const before = batch.bytes;
    for (let next = this.#messages.peek(); next !== undefined; next = this.#messages.peek()) {
      const isFull = batch.bytes > before && batch.bytes - before + next.bytes > MAX_PAYLOAD_BYTES;
      if (isFull || smallLaneTaken < next.smallBytesBefore) return;
      this.#takeFragment(batch, next);
    }
  }

  #takeFragment(batch: Batch, message: LargeMessage): void {
    const from = this.#taken;
    const prefixBytes = from === 0 ? TOTAL_BYTES : 0;
    const to = Math.min(message.bytes, from + MAX_PAYLOAD_BYTES - prefixBytes);
    const header = Buffer.allocUnsafe(HEADER_BYTES + prefixBytes);
    writeHeader(header, 0, from === 0 ? OPENING : FRAGMENT, prefixBytes + to - from);
    if (from === 0) header.writeUInt32BE(message.bytes, HEADER_BYTES);
    batch.add(header);
    addRange(batch, message, from, to);
    this.#taken = to;
    this.#queuedBytes -= to - from;
    if (to === message.bytes) {
      this.#messages.drop();
      this.#queuedBytes -= OVERHEAD_BYTES;
      this.#taken = 0;
    }
  }
}

/** Adds bytes `[from, to)` of the message, which lie in its head, its body or both. */
function addRange(batch: Batch, message: LargeMessage, from: number, to: number): void {
  const { head, body } = message;
  if (from < head.length) batch.add(head.subarray(from, Math.min(to, head.length)));
  if (body !== undefined && to > head.length)
    batch.add(body.subarray(Math.max(0, from - head.length), to - head.length));
}
