/** Reads replies that a replica has encoded. Each is complete and well formed, and results are views of it. */

import { COLON, CR, DOLLAR, LF, MINUS, PLUS, STAR } from './ascii.ts';
import { BY_REFERENCE_BYTES } from './reply-buffer.ts';
import type { ReplyWriter } from './reply-writer.ts';

const [NULL, DOUBLE, VERBATIM, SET, PUSH, MAP] = Buffer.from('_,=~>%');

export const isErrorReply = (reply: Buffer): boolean => reply[0] === MINUS;
export const isIntegerReply = (reply: Buffer): boolean => reply[0] === COLON;

/** RESP2 encodes null as a string or array of length -1. */
export const isArrayReply = (reply: Buffer): boolean => reply[0] === STAR && reply[1] !== MINUS;

export function isNullReply(reply: Buffer): boolean {
  return reply[0] === NULL || ((reply[0] === DOLLAR || reply[0] === STAR) && reply[1] === MINUS);
}

export function errorReply(text: string): Buffer {
  return Buffer.from(`-${text}\r\n`);
}

/** The text of an error reply; undefined for any other. */
export function errorIn(reply: Buffer, encoding: 'latin1' | 'utf8' = 'latin1'): string | undefined {
  return reply[0] === MINUS ? reply.toString(encoding, 1, reply.length - 2) : undefined;
}

/** The text of a simple string; undefined for any other reply. */
export function statusIn(reply: Buffer): Buffer | undefined {
  return reply[0] === PLUS ? reply.subarray(1, -2) : undefined;
}

/** The value of an integer reply, or the length of an array. */
export function integerIn(reply: Buffer): number {
  return Number(reply.toString('latin1', 1, reply.indexOf(CR)));
}

/** What follows the header: the encoded elements of an array. */
export function bodyOf(reply: Buffer): Buffer {
  return reply.subarray(reply.indexOf(LF) + 1);
}

/** The content of a bulk string; undefined for any other reply. */
export function bulkIn(reply: Buffer): Buffer | undefined {
  return reply[0] === DOLLAR && reply[1] !== MINUS ? reply.subarray(reply.indexOf(LF) + 1, -2) : undefined;
}

/** The encoded elements of an array. */
export function* elementsIn(array: Buffer): Generator<Buffer, undefined> {
  const tokens = new Tokens(array);
  for (let left = tokens.next(); left > 0; left--) {
    const start = tokens.end;
    if (left === 1) tokens.end = array.length;
    else for (let open = 1; open > 0; open--) open += tokens.next();
    yield array.subarray(start, tokens.end);
  }
}

/** The bulk strings and doubles of a reply, at any depth. */
export function* stringsIn(reply: Buffer): Generator<Buffer> {
  for (const tokens = new Tokens(reply); tokens.end < reply.length;) {
    const type = reply[tokens.end];
    tokens.next();
    if (type === DOLLAR || type === DOUBLE) yield reply.subarray(tokens.contentStart, tokens.end - 2);
  }
}

/** A cursor over the scalars of a reply and the headers of its aggregates. */
class Tokens {
  contentStart = 0;
  end = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** Moves to the next token. @returns the number of replies nested in it. */
  next(): number {
    const bytes = this.#bytes;
    const type = bytes[this.end];
    this.contentStart = this.end + 1;
    let lineEnd = this.contentStart;
    while (lineEnd < bytes.length && bytes[lineEnd] !== CR) lineEnd++;
    this.end = lineEnd + 2;
    const isString = type === DOLLAR || type === VERBATIM;
    if (!isString && type !== STAR && type !== SET && type !== PUSH && type !== MAP) return 0;
    const length = Number(bytes.toString('latin1', this.contentStart, lineEnd));
    this.contentStart = this.end;
    if (length < 0) return 0;
    if (!isString) return type === MAP ? 2 * length : length;
    this.end += length + 2;
    return 0;
  }
}

/** Writes a reply that a replica has encoded. */
export function writeReply(reply: ReplyWriter, bytes: Buffer): void {
  // Errors go through the writer so that they are counted.
  if (bytes[0] === MINUS) reply.errorBytes(errorIn(bytes)!);
  // Copy, so that a slow client does not retain the replies of the whole batch.
  else if (bytes.length <= BY_REFERENCE_BYTES || bytes.length < bytes.buffer.byteLength / 2) reply.copy(bytes);
  else reply.raw(bytes);
}
