import { unreachable } from '../../lib/assert.ts';
import { CR, DOLLAR, LF, STAR } from './ascii.ts';
import { parseInt64 } from './int64.ts';
import { expectedDollar, PROTOCOL_ERROR } from './protocol-error.ts';
import type { RequestLimits } from './request-limits.ts';

/** The result of `scan`. `empty` is a command without arguments (`*0`, `*-1`), which Redis skips. */
export type FramingOutcome = 'incomplete' | 'multibulk' | 'inline' | 'empty' | 'refused';

/** The part of a command that the next byte belongs to. */
type Part = 'start' | 'inline' | 'count' | 'dollar' | 'length' | 'payload' | 'crlf';

const CRLF_BYTES = 2;
/** `SET key value` may continue with `EX 10 NX GET`. */
const OPTIONS_BYTES = 256;

/** Longer than any 64-bit number, so that further characters need not be kept. */
const MAX_NUMBER_CHARACTERS = 20;

/**
 * Finds the end of a command in a stream of chunks, and validates the command on the way. Headers are read byte by
 * byte, payloads are skipped whole. The framer never reads a byte twice, so its work is linear however the input was
 * cut, and it keeps no bytes.
 *
 *     *2\r\n   $  3\r\n    GET      \r\n   $  1\r\n    k        \r\n
 *     count    dollar      payload  crlf   dollar      payload  crlf
 *                 length                      length
 *
 * An invalid byte is rejected as soon as it is seen. In a header, however, the error is known only at the end of the line,
 * because Redis has different texts for a wrong number and for a line that is too long.
 */
export class CommandFramer {
  readonly #limits: RequestLimits;
  #outcome: FramingOutcome = 'incomplete';
  #refusal = '';
  #part: Part = 'start';
  /** Bytes of the current line so far, including its type byte but not its CRLF. */
  #lineBytes = 0;
  /** The number in the current header, truncated to the characters that can matter. */
  #number = '';
  /** Whether the previous byte was the CR that ends a header or a payload. */
  #crSeen = false;
  #argumentCount = 0;
  #argumentsLeft = 0;
  #payloadLeft = 0;

  constructor(limits: RequestLimits) {
    this.#limits = limits;
  }

  /** The result of the last `scan`. */
  get outcome(): FramingOutcome {
    return this.#outcome;
  }

  /** Why the command was `refused`: the error text without `-ERR `. */
  get refusal(): string {
    return this.#refusal;
  }

  /** The complete arguments of the current multibulk command. */
  get argumentsRead(): number {
    return this.#argumentCount - this.#argumentsLeft;
  }

  /** The remaining bytes of the current argument, plus slack for the options that usually follow a value. */
  get expectedBytes(): number {
    if (this.#part !== 'payload') return 0;
    return this.#payloadLeft + CRLF_BYTES + (this.#argumentsLeft > 1 ? OPTIONS_BYTES : 0);
  }

  /**
   * Continues with the current command from `bytes[from]` to the command's end, an error or the end of `bytes`, and
   * sets `outcome`. After the end of a command the next call begins another one. After a refusal there must be no
   * further call.
   *
   * @returns the offset after the last byte read.
   */
  scan(bytes: Buffer, from: number, authenticated: boolean): number {
    this.#outcome = 'incomplete';
    let at = from;
    while (at < bytes.length && this.#outcome === 'incomplete') {
      switch (this.#part) {
        case 'start':
          at = this.#beginCommand(bytes, at);
          break;
        case 'inline':
          at = this.#readInline(bytes, at);
          break;
        case 'count':
          if (this.#readHeader(bytes[at++]!, PROTOCOL_ERROR.tooBigCount, PROTOCOL_ERROR.invalidCount)) {
            this.#checkCount(authenticated);
          }
          break;
        case 'dollar':
          if (bytes[at] === DOLLAR) this.#beginHeader('length');
          else this.#refuse(expectedDollar(bytes[at]!));
          at++;
          break;
        case 'length':
          if (this.#readHeader(bytes[at++]!, PROTOCOL_ERROR.tooBigLength, PROTOCOL_ERROR.invalidLength)) {
            this.#checkLength(authenticated);
          }
          break;
        case 'payload':
          at = this.#skipPayload(bytes, at);
          break;
        case 'crlf':
          this.#readCrlf(bytes[at++]!);
          break;
        default:
          unreachable(this.#part);
      }
    }
    return at;
  }

  #beginCommand(bytes: Buffer, at: number): number {
    this.#argumentCount = 0;
    if (bytes[at] === STAR) {
      this.#beginHeader('count');
      return at + 1;
    }
    this.#part = 'inline';
    this.#lineBytes = 0;
    return at;
  }

  #readInline(bytes: Buffer, at: number): number {
    const lineFeed = bytes.indexOf(LF, at);
    const end = lineFeed < 0 ? bytes.length : lineFeed;
    this.#lineBytes += end - at;
    if (this.#lineBytes > this.#limits.maxInlineBytes) this.#refuse(PROTOCOL_ERROR.tooBigInline);
    else if (lineFeed >= 0) this.#finish('inline');
    return lineFeed < 0 ? end : end + 1;
  }

  #beginHeader(part: 'count' | 'length'): void {
    this.#part = part;
    this.#lineBytes = 1;
    this.#number = '';
  }

  /** @returns whether this byte completed the line. */
  #readHeader(byte: number, tooBig: string, invalid: string): boolean {
    if (this.#crSeen) {
      this.#crSeen = false;
      if (byte !== LF) this.#refuse(invalid);
      return byte === LF;
    }
    if (byte === CR) {
      this.#crSeen = true;
      return false;
    }
    if (++this.#lineBytes > this.#limits.maxInlineBytes) this.#refuse(tooBig);
    else if (this.#number.length <= MAX_NUMBER_CHARACTERS) this.#number += String.fromCharCode(byte);
    return false;
  }

  #checkCount(authenticated: boolean): void {
    const { maxArguments, maxUnauthenticatedArguments } = this.#limits;
    const count = parseInt64(this.#number);
    if (count === undefined || count > maxArguments) this.#refuse(PROTOCOL_ERROR.invalidCount);
    else if (!authenticated && count > maxUnauthenticatedArguments) this.#refuse(PROTOCOL_ERROR.unauthenticatedCount);
    else if (count <= 0) this.#finish('empty');
    else {
      this.#argumentCount = count;
      this.#argumentsLeft = count;
      this.#part = 'dollar';
    }
  }

  #checkLength(authenticated: boolean): void {
    const { maxBulkBytes, maxUnauthenticatedBulkBytes } = this.#limits;
    const length = parseInt64(this.#number);
    if (length === undefined || length < 0 || length > maxBulkBytes) this.#refuse(PROTOCOL_ERROR.invalidLength);
    else if (!authenticated && length > maxUnauthenticatedBulkBytes) this.#refuse(PROTOCOL_ERROR.unauthenticatedLength);
    else {
      this.#payloadLeft = length;
      this.#part = 'payload';
    }
  }

  #skipPayload(bytes: Buffer, at: number): number {
    const skipped = Math.min(this.#payloadLeft, bytes.length - at);
    this.#payloadLeft -= skipped;
    if (this.#payloadLeft === 0) this.#part = 'crlf';
    return at + skipped;
  }

  #readCrlf(byte: number): void {
    if (byte !== (this.#crSeen ? LF : CR)) {
      this.#refuse(PROTOCOL_ERROR.missingCrlf);
    } else if (!this.#crSeen) {
      this.#crSeen = true;
    } else {
      this.#crSeen = false;
      this.#part = 'dollar';
      if (--this.#argumentsLeft === 0) this.#finish('multibulk');
    }
  }

  #finish(outcome: 'multibulk' | 'inline' | 'empty'): void {
    this.#outcome = outcome;
    this.#part = 'start';
  }

  #refuse(text: string): void {
    this.#outcome = 'refused';
    this.#refusal = text;
  }
}
