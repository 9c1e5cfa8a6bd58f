import type { Socket } from 'node:net';
import type { BlockPool } from '../../protocol/resp/block-pool.ts';
import type { Backpressure } from '../backpressure.ts';
import type { FlushQueue } from '../flush-queue.ts';
import { EagerWriter } from '../write-parts.ts';
import { Batch } from './batch.ts';
import { FrameWriter } from './frame-writer.ts';
import type { BusLimits } from './limits.ts';

/** Limit on writes per link and event-loop iteration, for fairness to other connections. */
const MAX_WRITES_PER_ITERATION = 4;

/** Shared by all links of a bus. */
export interface SenderContext {
  readonly limits: BusLimits;
  readonly pool: BlockPool;
  readonly flushQueue: FlushQueue;
  readonly pressure: Backpressure;
}

/**
 * The sending side of an established link. It writes a batch only after the kernel has accepted the previous one. Until
 * then messages wait in the lanes, where a small one can still overtake a large one.
 */
export class Sender {
  readonly #socket: Socket;
  readonly #socketWriter: EagerWriter;
  readonly #context: SenderContext;
  readonly #writer: FrameWriter;
  readonly #batch = new Batch();
  #scheduled = false;
  /** Whether the kernel has yet to accept part of `#batch`. */
  #writing = false;
  #ending = false;
  #closed = false;
  #isCongested = false;
  /** Bytes written but not yet acknowledged by a receipt. */
  #unconfirmedBytes = 0;
  #stalledMs = 0;

  constructor(socket: Socket, context: SenderContext) {
    this.#socket = socket;
    this.#socketWriter = new EagerWriter(socket);
    this.#context = context;
    this.#writer = new FrameWriter(context.pool, context.limits);
  }

  /** Bytes not yet accepted by the kernel. */
  get queuedBytes(): number {
    return this.#writer.queuedBytes + (this.#writing ? this.#batch.bytes : 0);
  }

  /** How long data has been unsent or unacknowledged without any receipt, excluding pauses of this process. */
  get stalledMs(): number {
    return this.#stalledMs;
  }

  offer(head: Uint8Array, body: Uint8Array | undefined): boolean {
    if (this.#ending || !this.#writer.offer(head, body)) return false;
    this.#schedule();
    return true;
  }

  offerOrdered(head: Uint8Array, body: Uint8Array | undefined): boolean {
    if (this.#ending || !this.#writer.offerOrdered(head, body)) return false;
    this.#schedule();
    return true;
  }

  /** Writes batches until the kernel's buffer is full or the per-iteration limit is reached. */
  flush(): void {
    this.#scheduled = false;
    if (this.#closed) return;
    for (let writes = 0; !this.#writing && this.#writer.take(this.#batch);) {
      this.#write();
      if (++writes < MAX_WRITES_PER_ITERATION) continue;
      if (!this.#writing && !this.#writer.isEmpty) this.#schedule();
      break;
    }
    if (this.#ending && !this.#writing && this.#writer.isEmpty) this.#socket.end();
    this.#updateBackpressure();
  }

  /** Handles a receipt. @returns false if it acknowledges more than was written. */
  confirm(bytes: number): boolean {
    this.#unconfirmedBytes -= bytes;
    if (bytes > 0) this.#stalledMs = 0;
    this.#updateBackpressure();
    return this.#unconfirmedBytes >= 0;
  }

  /** @param elapsedMs the time since the last tick, excluding pauses of this process. */
  tick(elapsedMs: number): void {
    if (this.#unconfirmedBytes === 0 && this.#writer.isEmpty) this.#stalledMs = 0;
    else this.#stalledMs += elapsedMs;
    this.#updateBackpressure();
  }

  /** Accepts no more messages, and ends the connection when all queued ones are written. */
  end(): void {
    this.#ending = true;
    this.flush();
  }

  /** The connection has closed. Queued messages are lost. */
  close(): void {
    this.#closed = true;
    this.#ending = true;
    this.#context.pressure.set(this, false);
  }

  /** Needed even during a write, because `flush` also updates the congestion state. */
  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#context.flushQueue.add(this);
  }

  /** Passes the batch to the socket in one write. */
  #write(): void {
    const socket = this.#socket;
    this.#unconfirmedBytes += this.#batch.bytes;
    this.#socketWriter.write(this.#batch.parts, this.#onWritten);
    if (socket.writableLength === 0) this.#batch.release(this.#context.pool);
    else this.#writing = true;
  }

  /** May also be called for a write that finished synchronously; then there is nothing left to do. */
  readonly #onWritten = (): void => {
    if (!this.#writing || this.#closed || this.#socket.writableLength > 0) return;
    this.#writing = false;
    this.#batch.release(this.#context.pool);
    this.flush();
  };

  #updateBackpressure(): void {
    const { limits, pressure } = this.#context;
    const waiting = this.#writer.waitingBytes;
    const isCongested =
      !this.#closed &&
      this.#stalledMs < limits.pressureStallMs &&
      waiting > (this.#isCongested ? limits.lowWaterBytes : limits.highWaterBytes);
    if (isCongested === this.#isCongested) return;
    this.#isCongested = isCongested;
    pressure.set(this, isCongested);
  }
}
