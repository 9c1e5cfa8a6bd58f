import { Socket, type SocketConstructorOpts } from 'node:net';
import { Readable } from 'node:stream';
import { ByteArena } from '../lib/byte-arena.ts';

/** The size of one read in Node.js. */
const READ_BUFFER = Buffer.allocUnsafeSlow(65_536);
/** Small chunks share blocks of this size. A client that is blocked, or in a transaction, keeps those of its commands. */
const BLOCK_BYTES = 8192;

const chunks = new ByteArena();

/** Undocumented internals of a Node.js socket. */
interface Internals {
  _handle?: { readonly useUserBuffer?: unknown } | null;
}

/**
 * Returns an equivalent socket with cheaper reads. Call this in the `connection` listener, and use only the result.
 *
 * Node.js allocates 64 KiB for each read, and then a buffer of the exact size. Its `onread` option avoids both, but
 * servers do not offer it, so the connection's handle is moved to a new socket with that option (decision 0008). A
 * socket without such a handle is returned unchanged.
 */
export function withSharedReadBuffer(accepted: Socket): Socket {
  const internals = accepted as Internals;
  const handle = internals._handle;
  if (typeof handle?.useUserBuffer !== 'function') return accepted;
  // Without its handle the socket closes nothing.
  internals._handle = null;
  accepted.destroy();
  const onread = { buffer: READ_BUFFER, callback: (bytes: number): boolean => socket.deliver(copyOfRead(bytes)) };
  const options = { handle, onread, allowHalfOpen: accepted.allowHalfOpen };
  const socket: BufferingSocket = new BufferingSocket(options as unknown as SocketConstructorOpts);
  return socket;
}

/** Like a listener for `data`. With a shared read buffer, chunks bypass the stream unless it is paused or has earlier ones. */
export function receiveChunks(socket: Socket, receive: (chunk: Buffer) => void): void {
  socket.on('data', (chunk: Buffer) => {
    // Requests the next read. Node.js would schedule a tick for that, which costs a tenth of a small command's time.
    socket.read(0);
    receive(chunk);
  });
  if (socket instanceof BufferingSocket) socket.receive = receive;
}

/**
 * With `onread`, a paused `Socket` stops reading and would miss a disconnect. This one reads until its buffer is full,
 * like any stream.
 */
class BufferingSocket extends Socket {
  receive: ((chunk: Buffer) => void) | undefined;

  /** @returns whether to go on reading. */
  deliver(chunk: Buffer): boolean {
    if (this.receive === undefined || !this.readableFlowing || this.readableLength > 0) return this.push(chunk);
    this.receive(chunk);
    return true;
  }

  override pause(): this {
    Readable.prototype.pause.call(this);
    return this;
  }

  override resume(): this {
    Readable.prototype.resume.call(this);
    return this;
  }

  override read(size?: number): Buffer | null {
    return Readable.prototype.read.call(this, size);
  }
}

function copyOfRead(bytes: number): Buffer {
  const chunk = chunks.allocate(bytes, BLOCK_BYTES);
  READ_BUFFER.copy(chunk, 0, 0, bytes);
  return chunk;
}
