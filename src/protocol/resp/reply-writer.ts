import { assert } from '../../lib/assert.ts';
import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import { shortestDouble } from '../redis/shortest-double.ts';
import { COLON, CR, DOLLAR, LF, MINUS, PLUS, STAR } from './ascii.ts';
import type { BlockPool } from './block-pool.ts';
import { MAX_DECIMAL_BYTES, writeDecimal } from './decimal.ts';
import { LARGE_BLOCK_BYTES, ReplyBuffer } from './reply-buffer.ts';

/** Type bytes that only RESP3 has (Redis's RESP3 specification). */
const UNDERSCORE = 0x5f;
const PERCENT = 0x25;
const TILDE = 0x7e;
const GREATER = 0x3e;
const COMMA = 0x2c;
const OPEN_PARENTHESIS = 0x28;
const EQUALS = 0x3d;

const OK = Buffer.from('+OK\r\n');
const NULL_BULK = Buffer.from('$-1\r\n');
const NULL_ARRAY = Buffer.from('*-1\r\n');
const NULL = Buffer.of(UNDERSCORE, CR, LF);
const TRUE = Buffer.from('#t\r\n');
const FALSE = Buffer.from('#f\r\n');

/** Longer text is encoded outside the block, so that a block is not left half empty. */
const MAX_TEXT_IN_PLACE_BYTES = 4096;

/** Space for a type byte, a sign, any number and the CRLF. */
const HEADER_BYTES = MAX_DECIMAL_BYTES + 4;

/** Notified of each error reply as it is written. */
export interface ErrorObserver {
  /** @param latin1 the complete error, beginning with its code. */
  countError(latin1: string): void;
}

/** The memory that replies count towards. */
export interface ReplyBudget {
  usedBytes: number;
  readonly maxBytes: number;
  /** Called before each bulk string beyond the limit. It may throw. */
  exceeded(): void;
}

/**
 * Writes RESP2 or RESP3 replies into one buffer. `ReplyBuffer` describes who owns the memory.
 *
 * A reply may be written in parts: after `array(2)`, the next two replies are the array's elements. In RESP2,
 * RESP3-only types are converted as in Redis.
 */
export class ReplyWriter {
  /** The protocol chosen by `HELLO`, for all replies from the next one on. */
  protocol: 2 | 3 = 2;
  budget: ReplyBudget | undefined = undefined;
  readonly #buffer: ReplyBuffer;
  readonly #errors: ErrorObserver | undefined;

  /** @param pool blocks shared with other writers. By default the writer has its own pool. */
  constructor(pool?: BlockPool, errors?: ErrorObserver) {
    this.#buffer = new ReplyBuffer(pool);
    this.#errors = errors;
  }

  /** Bytes written and not taken yet. */
  get byteLength(): number {
    return this.#buffer.byteLength;
  }

  /** Whether the reply that started at this `byteLength` is an error. */
  isErrorAt(byteLength: number): boolean {
    return this.#buffer.byteAt(byteLength) === MINUS;
  }

  /** Discards a partial reply that started at this `byteLength`. */
  truncate(byteLength: number): void {
    this.#buffer.truncate(byteLength);
  }

  /** All pending bytes, lent to the socket until `recycle`. */
  takeSegments(): Buffer[] {
    return this.#buffer.takeSegments();
  }

  /** Empties the writer into a new buffer, which has its first `length` bytes. */
  takeCopy(length?: number): Buffer {
    const copy = Buffer.concat(this.#buffer.takeSegments(), length);
    this.recycle();
    return copy;
  }

  discard(): void {
    this.#buffer.takeSegments();
    this.recycle();
  }

  /** Like `takeSegments`, but the caller owns the result. */
  detachSegments(): Buffer[] {
    return this.#buffer.detachSegments();
  }

  /** Like `detachSegments`, for a caller that copies them. Each is valid only until the next is requested. */
  drain(): Iterable<Buffer> {
    return this.#buffer.drain();
  }

  /** Like `takeSegments`, in one piece. */
  take(): Buffer {
    return this.#buffer.take();
  }

  /** Call this when the socket no longer reads any bytes taken so far (`writableLength === 0`). */
  recycle(): void {
    this.#buffer.recycle();
  }

  ok(): void {
    this.#literal(OK);
  }

  /** A simple string. CR and LF, which would end it, become spaces. */
  simple(text: string): void {
    this.#line(PLUS, text);
  }

  /** @param text the complete error, starting with its code (`ERR no such key`). CR and LF become spaces. */
  error(text: string): void {
    this.#errors?.countError(text);
    this.#line(MINUS, text);
  }

  /** An error in latin1, which echoes a client's bytes unchanged. CR and LF become spaces. */
  errorBytes(latin1: string): void {
    const line = latin1.replaceAll(/[\r\n]/g, ' ');
    this.#errors?.countError(line);
    this.raw(Buffer.from(`-${line}\r\n`, 'latin1'));
  }

  integer(value: number | bigint): void {
    if (typeof value === 'bigint') {
      this.#line(COLON, String(value));
      return;
    }
    assert(Number.isSafeInteger(value), 'Cannot write an integer reply: it is not a safe integer');
    this.#header(COLON, value);
  }

  /** A bulk string. More than 16 KiB are kept by reference and must never change again. */
  bulk(bytes: Uint8Array): void {
    this.#header(DOLLAR, bytes.length);
    this.#buffer.add(bytes);
    this.#crlf();
  }

  /** A bulk string in UTF-8. */
  bulkString(text: string): void {
    const size = isShortAscii(text) ? text.length : Buffer.byteLength(text);
    this.#header(DOLLAR, size);
    this.#text(text, size);
    this.#crlf();
  }

  /** A bulk string of `source[start, end)`. Always copied, so `source` may change afterwards. */
  bulkRange(source: Uint8Array, start: number, end: number): void {
    this.#header(DOLLAR, end - start);
    this.#buffer.copy(source, start, end);
    this.#crlf();
  }

  nullBulk(): void {
    this.#literal(this.protocol === 3 ? NULL : NULL_BULK);
  }

  nullArray(): void {
    this.#literal(this.protocol === 3 ? NULL : NULL_ARRAY);
  }

  array(length: number): void {
    this.#header(STAR, length);
  }

  /** Begins a map; in RESP2 an array of alternating keys and values. */
  map(pairs: number): void {
    if (this.protocol === 3) this.#header(PERCENT, pairs);
    else this.#header(STAR, pairs * 2);
  }

  set(length: number): void {
    this.#header(this.protocol === 3 ? TILDE : STAR, length);
  }

  push(length: number): void {
    this.#header(this.protocol === 3 ? GREATER : STAR, length);
  }

  /** In RESP2 a bulk string. */
  double(value: number): void {
    this.decimal(shortestDouble(value));
  }

  /** A preformatted double. In RESP2 a bulk string. */
  decimal(text: string): void {
    if (this.protocol === 2) return this.bulkString(text);
    this.#line(COMMA, text);
    if (this.budget !== undefined) this.budget.usedBytes += REPLY_COPIES * (text.length + 3);
  }

  /** In RESP2 the integer 1 or 0. */
  boolean(value: boolean): void {
    if (this.protocol === 3) this.#literal(value ? TRUE : FALSE);
    else this.integer(value ? 1 : 0);
  }

  /** An integer of any size; in RESP2 a bulk string. */
  bigNumber(value: bigint): void {
    if (this.protocol === 3) this.#line(OPEN_PARENTHESIS, String(value));
    else this.bulkString(String(value));
  }

  /** A verbatim string, which a client may display as is; in RESP2 a bulk string. */
  verbatim(format: 'txt' | 'mkd', text: string | Buffer): void {
    const bytes = Buffer.from(text);
    if (this.protocol === 2) return this.bulk(bytes);
    this.#header(EQUALS, format.length + 1 + bytes.length);
    this.#buffer.add(Buffer.from(`${format}:`));
    this.#buffer.add(bytes);
    this.#crlf();
  }

  /** Encoded replies. More than 16 KiB are kept by reference and must never change again. */
  raw(bytes: Uint8Array): void {
    this.#buffer.add(bytes);
  }

  /** Like `raw`, but never retains `bytes`, which may be a small view of a large buffer. */
  copy(bytes: Uint8Array): void {
    this.#buffer.copy(bytes, 0, bytes.length);
  }

  /** Moves all pending bytes of another writer to this one. It copies all but payloads that are larger than any block. */
  append(other: ReplyWriter): void {
    for (const segment of other.byteLength > LARGE_BLOCK_BYTES ? other.drain() : other.takeSegments())
      if (segment.length > LARGE_BLOCK_BYTES) this.#buffer.add(segment);
      else this.#buffer.copy(segment, 0, segment.length);
    other.recycle();
  }

  #header(type: number, value: number): void {
    const block = this.#buffer.reserve(HEADER_BYTES);
    const start = this.#buffer.end;
    let at = start;
    block[at++] = type;
    if (value < 0) block[at++] = MINUS;
    at = writeDecimal(block, at, value < 0 ? -value : value);
    block[at++] = CR;
    block[at++] = LF;
    this.#buffer.advanceTo(at);
    const { budget } = this;
    if (budget === undefined) return;
    budget.usedBytes += REPLY_COPIES * (at - start + (type === DOLLAR ? value + 2 : 0));
    if (budget.usedBytes > budget.maxBytes && type === DOLLAR) budget.exceeded();
  }

  #crlf(): void {
    const block = this.#buffer.reserve(2);
    const at = this.#buffer.end;
    block[at] = CR;
    block[at + 1] = LF;
    this.#buffer.advanceTo(at + 2);
  }

  #literal(bytes: Buffer): void {
    this.#buffer.copy(bytes, 0, bytes.length);
  }

  #line(type: number, text: string): void {
    const block = this.#buffer.reserve(1);
    block[this.#buffer.end] = type;
    this.#buffer.advanceTo(this.#buffer.end + 1);
    if (isShortAscii(text)) this.#text(text, text.length);
    else {
      const oneLine = text.replaceAll(/[\r\n]/g, ' ');
      this.#text(oneLine, Buffer.byteLength(oneLine));
    }
    this.#crlf();
  }

  /** @param size the length of `text` in UTF-8. */
  #text(text: string, size: number): void {
    if (size > MAX_TEXT_IN_PLACE_BYTES) {
      this.#buffer.add(Buffer.from(text));
      return;
    }
    const block = this.#buffer.reserve(size);
    const { end } = this.#buffer;
    if (size > SHORT_TEXT || size !== text.length) block.write(text, end);
    else for (let i = 0; i < size; i++) block[end + i] = text.charCodeAt(i);
    this.#buffer.advanceTo(end + size);
  }
}

/** Up to this length a loop is faster than a call into the runtime. */
const SHORT_TEXT = 12;

/** False if the text has a line break. */
function isShortAscii(text: string): boolean {
  const { length } = text;
  if (length > SHORT_TEXT) return false;
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i);
    if (code <= CR || code > 0x7f) return false;
  }
  return true;
}
