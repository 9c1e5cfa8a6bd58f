import type { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';
import { isRun, lengthOf, type Request } from '../../strong-request.ts';

/*
 * The reply to a run is the replies to its commands, one after another. Usually it goes to the client unparsed. If one
 * of them is an error, or the batch has ended before the last command, an index follows:
 *
 *     replies · the length of each u32 · their number u16 · `INDEXED`
 */

/** RESP always ends in a line feed. */
const INDEXED = 1;

export function writeIndex(reply: ReplyWriter, lengths: readonly number[]): void {
  const index = Buffer.alloc(4 * lengths.length + 3, INDEXED);
  for (const [i, length] of lengths.entries()) index.writeUInt32BE(length, 4 * i);
  index.writeUInt16BE(lengths.length, 4 * lengths.length);
  reply.raw(index);
}

/** The reply to each command that has run; undefined if there is no index. */
export function indexedReplies(request: Request, reply: Buffer): readonly Buffer[] | undefined {
  if (!isRun(request) || reply[reply.length - 1] !== INDEXED) return undefined;
  const count = reply.readUInt16BE(reply.length - 3);
  const indexAt = reply.length - 3 - 4 * count;
  let end = 0;
  return Array.from({ length: count }, (_, i) => {
    const start = end;
    end += reply.readUInt32BE(indexAt + 4 * i);
    return reply.subarray(start, end);
  });
}

/** The total `lengthOf` the requests, as far as they have run. An empty reply means that its request has not. */
export function countReplied(requests: readonly Request[], replies: readonly Buffer[]): number {
  return replies.reduce((count, reply, i) => {
    const request = requests[i]!;
    return reply.length === 0 ? count : count + (indexedReplies(request, reply)?.length ?? lengthOf(request));
  }, 0);
}
