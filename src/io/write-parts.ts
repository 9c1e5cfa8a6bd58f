import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';

/** For a larger write, the stream's overhead does not matter. */
const MAX_DIRECT_BYTES = 16_384;

/** `_handle` is undocumented. On Windows its descriptor is -1. */
interface Internals {
  readonly encrypted?: boolean;
  readonly _handle?: { readonly fd?: number; readonly useUserBuffer?: unknown } | null;
}

/** Passes the parts to the socket's stream, for one system call. */
export function writeParts(socket: Socket, parts: readonly Uint8Array[], onWritten?: () => void): void {
  const last = parts.length - 1;
  if (last > 0) socket.cork();
  for (let i = 0; i < last; i++) socket.write(parts[i]!);
  socket.write(parts[last]!, onWritten);
  if (last > 0) socket.uncork();
}

/**
 * Writes like `writeParts`, but one short part goes straight to the kernel if nothing is queued before it. That saves the
 * request object and the tick that the stream spends on each write.
 */
export class EagerWriter {
  readonly #socket: Socket;
  /** Non-blocking, or -1 if the stream cannot be bypassed. It belongs to the socket for as long as that is `writable`. */
  readonly #descriptor: number;

  /** @param socket is connected. */
  constructor(socket: Socket) {
    const { encrypted, _handle: handle } = socket as Internals;
    this.#socket = socket;
    // Only Node.js has `useUserBuffer`. Another runtime may queue writes below the stream.
    this.#descriptor = encrypted || handle?.useUserBuffer === undefined ? -1 : (handle.fd ?? -1);
  }

  /** @param onWritten not called if the stream was bypassed. `writableLength` is 0 then. */
  write(parts: readonly Uint8Array[], onWritten?: () => void): void {
    const first = parts[0]!;
    const written = parts.length === 1 && first.length <= MAX_DIRECT_BYTES ? this.#tryWrite(first) : 0;
    if (written === 0) writeParts(this.#socket, parts, onWritten);
    else if (written < first.length) this.#socket.write(first.subarray(written), onWritten);
  }

  /** @returns how many bytes the kernel has accepted. */
  #tryWrite(bytes: Uint8Array): number {
    if (this.#descriptor < 0 || !this.#socket.writable || this.#socket.writableLength > 0) return 0;
    try {
      return writeSync(this.#descriptor, bytes);
    } catch {
      // The kernel's buffer is full, or the connection is broken. The stream finds the same, and handles it.
      return 0;
    }
  }
}
