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
 * Like `writeParts`, but one short part goes straight to the kernel if nothing is queued before it. That saves the
 * request object and the tick that the stream spends on each write.
 *
 * @param onWritten not called if the stream was bypassed. `writableLength` is 0 then.
 */
export function writeEagerly(socket: Socket, parts: readonly Uint8Array[], onWritten?: () => void): void {
  const first = parts[0]!;
  const written = parts.length === 1 && first.length <= MAX_DIRECT_BYTES ? tryWrite(socket, first) : 0;
  if (written === 0) writeParts(socket, parts, onWritten);
  else if (written < first.length) socket.write(first.subarray(written), onWritten);
}

/** @returns how many bytes the kernel has accepted. The descriptor is non-blocking. */
function tryWrite(socket: Socket, bytes: Uint8Array): number {
  const { encrypted, _handle: handle } = socket as Internals;
  // Only Node.js has `useUserBuffer`. Another runtime may queue writes below the stream.
  if (encrypted || handle?.useUserBuffer === undefined || !socket.writable || socket.writableLength > 0) return 0;
  const { fd = -1 } = handle;
  try {
    return fd < 0 ? 0 : writeSync(fd, bytes);
  } catch {
    // The kernel's buffer is full, or the connection is broken. The stream finds the same, and handles it.
    return 0;
  }
}
