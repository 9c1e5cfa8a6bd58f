import type { Socket } from 'node:net';

type Written = (error?: Error | null) => void;

/**
 * Keeps a socket readable after a write has failed, and discards that write. Node.js would close the socket, and lose
 * the commands that a client has sent before it closed the connection. Reading then ends with the end of those commands.
 */
export function ignoreWriteErrors(socket: Socket, onFailure: () => void): void {
  const [write, writev] = [socket._write, socket._writev!];
  const ignoring =
    (done: Written): Written =>
    error => {
      const isGone = ['EPIPE', 'ECONNRESET'].includes((error as NodeJS.ErrnoException | undefined)?.code ?? '');
      if (isGone) onFailure();
      done(isGone ? undefined : error);
    };
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, ignoring(done));
  socket._writev = (chunks, done) => writev.call(socket, chunks, ignoring(done));
}
