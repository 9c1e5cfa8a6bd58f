import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { Fifo } from '../../lib/fifo.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import { EagerWriter, writeParts } from '../write-parts.ts';

/** Limit on one socket write. The socket reports only complete writes, so this is also the precision of `readBytes`. */
const MAX_WRITE_BYTES = 1024 * 1024;

/** About the most that the kernel accepts for a client that does not read. */
const KERNEL_BUFFER_BYTES = 4 * 1024 * 1024;

const NOTHING = Buffer.alloc(0);

/**
 * A client's output buffer: the replies that the kernel has not accepted yet. The kernel buffers a few more megabytes.
 */
export class UnreadReplies {
  readonly #socket: Socket;
  readonly #writer: EagerWriter;
  readonly #onWritten: () => void;
  /** `onWritten`, if the socket never completes a write synchronously, as with TLS. */
  readonly #afterEachWrite: (() => void) | undefined;
  /** The chunks of a reply above `MAX_WRITE_BYTES` that have not been passed to the socket yet. */
  readonly #waiting = new Fifo<Buffer>();
  #waitingBytes = 0;
  #addedBytes = 0;
  /** The length of the last replies, until the socket reports a write. */
  #unconfirmedBytes = 0;

  /** @param onWritten called when `sendMore` can make progress, or reply buffers may be reused. */
  constructor(socket: Socket, onWritten: () => void) {
    this.#socket = socket;
    this.#writer = new EagerWriter(socket);
    this.#onWritten = () => {
      this.#unconfirmedBytes = 0;
      onWritten();
    };
    this.#afterEachWrite = socket instanceof TLSSocket ? this.#onWritten : undefined;
  }

  get byteLength(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  /** `byteLength`, and what the kernel has just taken of the last replies: that is freed only when the socket reports it. */
  get heldBytes(): number {
    const { byteLength } = this;
    if (byteLength === 0) return 0;
    return Math.max(byteLength, Math.min(this.#unconfirmedBytes, byteLength + KERNEL_BUFFER_BYTES));
  }

  /** The bytes that the client has read since it connected. */
  get readBytes(): number {
    return this.#addedBytes - this.byteLength;
  }

  /** Whether `sendMore` has more to send. */
  get isWaiting(): boolean {
    return this.#waitingBytes > 0;
  }

  /** Whether writing must wait for `drain` or `onWritten`. */
  get isFull(): boolean {
    return this.isWaiting || this.#socket.writableNeedDrain;
  }

  /** @param bytes the length of all segments. */
  send(segments: readonly Buffer[], bytes: number): void {
    this.#addedBytes += bytes;
    this.#unconfirmedBytes = bytes;
    if (bytes <= MAX_WRITE_BYTES && !this.isWaiting) {
      this.#writer.write(segments, this.#afterEachWrite);
      return;
    }
    // An empty write with a callback is the only way to learn when a pending short write completes.
    if (!this.isWaiting && this.#socket.writableLength > 0) writeParts(this.#socket, [NOTHING], this.#onWritten);
    for (const segment of segments) {
      for (let at = 0; at < segment.length; at += MAX_WRITE_BYTES) {
        const chunk = segment.subarray(at, at + MAX_WRITE_BYTES);
        // A view retains its whole segment, but only the unwritten bytes count. They may be a small part of one whose
        // start the kernel takes at once, so its end is copied. Of a longer segment, at least half stays unwritten.
        const isCopied = 2 * at >= segment.length && segment.length < 2 * KERNEL_BUFFER_BYTES;
        this.#waiting.put(isCopied ? ownCopy(chunk) : chunk);
      }
    }
    this.#waitingBytes += bytes;
    this.sendMore();
  }

  /** Frees the chunks that wait. Call this once the socket is destroyed. */
  discard(): void {
    while (!this.#waiting.isEmpty) this.#waiting.drop();
    this.#waitingBytes = 0;
  }

  /** Writes the next chunks if the socket has drained. */
  sendMore(): void {
    if (!this.isWaiting || this.#socket.writableLength > 0) return;
    const segments: Buffer[] = [];
    let bytes = 0;
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      if (bytes > 0 && bytes + next.length > MAX_WRITE_BYTES) break;
      segments.push(next);
      bytes += next.length;
      this.#waiting.drop();
    }
    this.#waitingBytes -= bytes;
    // `drain` is not enough: it is not emitted after small writes, or after some that complete synchronously.
    writeParts(this.#socket, segments, this.#onWritten);
  }
}
