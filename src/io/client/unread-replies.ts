import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { Fifo } from '../../lib/fifo.ts';

/**
 * The socket gets at most this much at a time. It reports only complete writes, so this is how precisely `readBytes` is
 * known.
 */
const MAX_WRITE_BYTES = 1024 * 1024;

const NOTHING = Buffer.alloc(0);

/**
 * The replies that a client has not read yet, as far as this process can tell: those that the kernel has not taken. The
 * kernel takes a few megabytes ahead of the client.
 */
export class UnreadReplies {
  readonly #socket: Socket;
  readonly #onWritten: () => void;
  /** `onWritten` for a socket that completes no write at once, as with TLS. */
  readonly #afterEachWrite: (() => void) | undefined;
  /** What the socket has not got yet of more than `MAX_WRITE_BYTES`. */
  readonly #waiting = new Fifo<Buffer>();
  #waitingBytes = 0;
  #addedBytes = 0;

  /** @param onWritten called when `sendMore` may send more, or the memory of replies may be free. */
  constructor(socket: Socket, onWritten: () => void) {
    this.#socket = socket;
    this.#onWritten = onWritten;
    this.#afterEachWrite = socket instanceof TLSSocket ? onWritten : undefined;
  }

  get byteLength(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  /** The bytes that the client has read since it connected. */
  get readBytes(): number {
    return this.#addedBytes - this.byteLength;
  }

  /** Whether `sendMore` has more to send. */
  get isWaiting(): boolean {
    return this.#waitingBytes > 0;
  }

  /** Whether the socket wants no more before `drain` or `onWritten`. */
  get isFull(): boolean {
    return this.isWaiting || this.#socket.writableNeedDrain;
  }

  /** @param bytes the length of all segments. */
  send(segments: readonly Buffer[], bytes: number): void {
    this.#addedBytes += bytes;
    if (bytes <= MAX_WRITE_BYTES && !this.isWaiting) {
      this.#write(segments, this.#afterEachWrite);
      return;
    }
    // Nothing else tells when a short write, which the kernel has not taken yet, is complete.
    if (!this.isWaiting && this.#socket.writableLength > 0) this.#write([NOTHING], this.#onWritten);
    for (const segment of segments) {
      for (let at = 0; at < segment.length; at += MAX_WRITE_BYTES) {
        this.#waiting.put(segment.subarray(at, at + MAX_WRITE_BYTES));
      }
    }
    this.#waitingBytes += bytes;
    this.sendMore();
  }

  /** Passes on the next replies if the socket has written all it had. */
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
    // The event `drain` would not do: it is missing after small writes, and after some that are complete at once.
    this.#write(segments, this.#onWritten);
  }

  #write(segments: readonly Buffer[], onWritten: (() => void) | undefined): void {
    const socket = this.#socket;
    const last = segments.length - 1;
    if (last > 0) socket.cork();
    for (let i = 0; i < last; i++) socket.write(segments[i]!);
    socket.write(segments[last]!, onWritten);
    if (last > 0) socket.uncork();
  }
}
