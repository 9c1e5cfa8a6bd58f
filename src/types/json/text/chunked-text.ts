import { assert } from '../../../lib/assert.ts';
import { bisect } from '../../../lib/bisect.ts';
import type { ByteWriter } from '../../../lib/byte-writer.ts';
import type { Meter } from '../../dataset/meter.ts';
import { MAX_NAME_BYTES } from '../limits.ts';
import { commasOf, lowestDepthOf, mayHaveName, startDepthOf, textStartOf } from './chunks.ts';
import { COMMA, closingQuote, hashOfName, isClosing, isOpening, QUOTE } from './tokens.ts';

/** The cost of reading a chunk's summary. */
const SUMMARY_UNITS = 8;

/** An immutable view of a document's chunks (`chunks.ts`) as one text. Offsets do not count the summaries. */
export class ChunkedText {
  readonly chunks: readonly Buffer[];
  readonly meter: Meter;
  readonly length: number;
  /** How many commas the last `seek` has counted. */
  countedCommas = 0;
  readonly #offsets = [0];
  #lastPosition = 0;

  constructor(chunks: readonly Buffer[], meter: Meter) {
    this.chunks = chunks;
    this.meter = meter;
    let length = 0;
    for (let position = 0; position < chunks.length; position++) {
      length += chunks[position]!.length - textStartOf(chunks[position]!, position);
      this.#offsets.push(length);
    }
    this.length = length;
    meter.spend(SUMMARY_UNITS * chunks.length);
  }

  /** Where a chunk's text begins; `length` for the position after the last chunk. */
  offsetOf(position: number): number {
    return this.#offsets[position]!;
  }

  /** The position of the chunk that contains an offset. */
  positionOf(offset: number): number {
    const offsets = this.#offsets;
    if (offset >= offsets[this.#lastPosition]! && offset < offsets[this.#lastPosition + 1]!) return this.#lastPosition;
    this.#lastPosition = bisect(this.chunks.length - 1, i => offsets[i + 1]! > offset);
    return this.#lastPosition;
  }

  /** What turns an offset into an index of the chunk. */
  #shiftOf(position: number): number {
    return this.chunks[position]!.length - this.#offsets[position + 1]!;
  }

  byteAt(offset: number): number {
    const position = this.positionOf(offset);
    return this.chunks[position]![offset + this.#shiftOf(position)]!;
  }

  /** Whether the text has this token at an offset. */
  has(offset: number, token: Buffer): boolean {
    const position = this.positionOf(offset);
    const chunk = this.chunks[position]!;
    const start = offset + this.#shiftOf(position);
    for (let i = 0; i < token.length; i++) if (chunk[start + i] !== token[i]) return false;
    return true;
  }

  /** The offset after the member name that begins at `offset`. */
  endOfName(offset: number): number {
    const position = this.positionOf(offset);
    const shift = this.#shiftOf(position);
    const end = closingQuote(this.chunks[position]!, offset + shift) + 1 - shift;
    this.meter.spend(end - offset);
    return end;
  }

  /** A range of the text; a copy only if it spans chunks. */
  view(start: number, end: number): Buffer {
    const position = this.positionOf(start);
    const shift = this.#shiftOf(position);
    if (end <= this.#offsets[position + 1]!) return this.chunks[position]!.subarray(start + shift, end + shift);
    const out = this.meter.writer(end - start);
    this.copyTo(out, start, end);
    return out.view();
  }

  copyTo(out: ByteWriter, start: number, end: number): void {
    this.meter.spend((end - start) >>> 2);
    for (let at = start, position = this.positionOf(start); at < end; position++) {
      const shift = this.#shiftOf(position);
      const to = Math.min(end, this.#offsets[position + 1]!);
      out.raw(this.chunks[position]!, at + shift, to + shift);
      at = to;
    }
  }

  /**
   * Moves forward within one array or object: to its `count`-th next comma, to the comma before the member `name`, or to
   * its closing bracket, whichever comes first. Scans the first and the last chunk, and skips those between.
   *
   * @param from the offset of a token directly inside the container.
   * @param depth the depth at `from`.
   */
  seek(from: number, depth: number, count: number, name?: Buffer): number {
    const { chunks } = this;
    const first = this.positionOf(from);
    this.countedCommas = 0;
    let found = this.#scan(first, from, 0, count, name);
    if (found >= 0) return found;
    const hash = name === undefined ? undefined : hashOfName(name, 0);
    let position = first;
    while (found < 0) {
      const chunk = chunks[++position];
      assert(chunk !== undefined, 'Cannot read a JSON document: a bracket is not closed');
      if (lowestDepthOf(chunk) > depth) continue;
      const goesOn = lowestDepthOf(chunk) === depth && this.countedCommas + commasOf(chunk) < count;
      if (goesOn && (hash === undefined || !mayHaveName(chunk, hash))) this.countedCommas += commasOf(chunk);
      else found = this.#scan(position, this.#offsets[position]!, startDepthOf(chunk, position) - depth, count, name);
    }
    this.meter.spend(SUMMARY_UNITS * (position - first) + (name?.length ?? 0));
    return found;
  }

  /** `seek` within one chunk. @param startNesting the depth at `from`, relative to the container. @returns -1 to go on. */
  #scan(position: number, from: number, startNesting: number, count: number, name: Buffer | undefined): number {
    const chunk = this.chunks[position]!;
    const shift = this.#shiftOf(position);
    let nesting = startNesting;
    let skipped = 0;
    let at = from + shift;
    for (; at < chunk.length; at++) {
      const byte = chunk[at]!;
      if (byte === QUOTE) {
        const limit = at + MAX_NAME_BYTES;
        at = closingQuote(chunk, at, limit);
        if (at < limit) continue;
        // The string is too long for a name, so it is the only scalar of an oversized chunk.
        at = chunk.lastIndexOf(QUOTE);
        skipped = at - limit;
      } else if (byte === COMMA) {
        if (nesting > 0) continue;
        if (++this.countedCommas === count || (name !== undefined && this.has(at + 1 - shift, name))) break;
      } else if (isOpening(byte)) nesting++;
      else if (isClosing(byte) && --nesting < 0) break;
    }
    this.meter.spend(at - shift - from - skipped);
    return at < chunk.length ? at - shift : -1;
  }
}
