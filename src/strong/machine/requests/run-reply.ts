import { isRun, lengthOf, type Request } from '../../../engine-host/strong-request.ts';
import type { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';

/*
 * The reply to a run is the replies to its commands, one after another. Usually it goes to the client unparsed. If one
 * of them is an error, or the batch has ended before the last command, an index follows:
 *
 *     replies · the length of each u32 · their number u16 · `INDEXED`
 */

/** RESP always ends in a line feed. */
const INDEXED = 1;

/** Notes where the reply to each request of a batch ends, and writes the indexes. The parts of a run count separately. */
export class ReplyEnds {
  readonly offsets: number[] = [];
  readonly #reply: ReplyWriter;
  #parts: readonly Request[] = [];
  /** The first of them whose reply has not ended. */
  #current = 0;
  /** The first `#replied` are the lengths of the replies so far to its commands, if it is a run. */
  readonly #lengths: number[] = [];
  #replied = 0;
  #hasErrors = false;

  constructor(reply: ReplyWriter) {
    this.#reply = reply;
  }

  beginRequest(request: Request): void {
    this.#parts = request.parts ?? [request];
    this.#current = 0;
  }

  /** Call this after each command outside a transaction. @param start the offset of its reply. */
  endCommand(start: number): void {
    const count = this.#parts[this.#current]!.commands.length;
    if (count > 1) {
      this.#hasErrors ||= this.#reply.isErrorAt(start);
      this.#lengths[this.#replied++] = this.#reply.byteLength - start;
      if (this.#replied < count) return;
      this.#endRun(this.#hasErrors);
    }
    this.#endPart();
  }

  /** @param refusal the reply to each part, if none has run. */
  endRequest(refusal?: Buffer): void {
    if (this.#replied > 0) this.#endRun(true);
    while (this.#current < this.#parts.length) {
      if (refusal !== undefined) this.#reply.raw(refusal);
      this.#endPart();
    }
  }

  #endRun(needsIndex: boolean): void {
    if (needsIndex) writeIndex(this.#reply, this.#lengths.slice(0, this.#replied));
    this.#replied = 0;
    this.#hasErrors = false;
  }

  #endPart(): void {
    this.offsets.push(this.#reply.byteLength);
    this.#current++;
  }
}

function writeIndex(reply: ReplyWriter, lengths: readonly number[]): void {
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
