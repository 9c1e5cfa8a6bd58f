import { MINUS } from './ascii.ts';
import { BY_REFERENCE_BYTES } from './reply-buffer.ts';
import type { ReplyWriter } from './reply-writer.ts';

/** Writes a reply that a replica has encoded. */
export function writeReply(reply: ReplyWriter, bytes: Buffer): void {
  // Errors go through the writer so that they are counted.
  if (bytes[0] === MINUS) reply.errorBytes(bytes.toString('latin1', 1, bytes.length - 2));
  // Copy, so that a slow client does not retain the replies of the whole batch.
  else if (bytes.length <= BY_REFERENCE_BYTES || bytes.length < bytes.buffer.byteLength / 2) reply.copy(bytes);
  else reply.raw(bytes);
}
