import { type BacklenForm, backlenBytes, isDisputedLength } from './backlen.ts';
import { END } from './packed-collections.ts';
import { fits, integerIn, RdbOutput } from './rdb-output.ts';

/** The header (total length and element count) plus the terminator byte. */
const FRAME_BYTES = 7;
const MAX_COUNT = 0xffff;

/** Builds a listpack element by element. `packed-collections.ts` reads it. */
export class ListpackBuilder {
  readonly #elements: RdbOutput;
  readonly #form: BacklenForm;
  size = 0;

  constructor(capacity?: number, form: BacklenForm = 'padded') {
    this.#form = form;
    this.#elements = new RdbOutput(capacity);
  }

  get byteLength(): number {
    return FRAME_BYTES + this.#elements.length;
  }

  add(element: Uint8Array): void {
    const integer = integerIn(element);
    if (integer === undefined) this.#addText(element);
    else this.addInteger(integer);
  }

  addInteger(value: bigint): void {
    const start = this.#elements.length;
    const [first, byteCount] = headerOf(value);
    this.#elements.u8(first);
    this.#elements.littleEndian(value, byteCount);
    this.#end(start);
  }

  #addText(text: Uint8Array): void {
    const output = this.#elements;
    const start = output.length;
    const { length } = text;
    if (length < 64) output.u8(0x80 | length);
    else if (length < 4096) output.u16(0xe000 | length);
    else {
      output.u8(0xf0);
      output.littleEndian(length, 4);
    }
    output.raw(text);
    this.#end(start);
  }

  /** Writes the element's backlen. */
  #end(start: number): void {
    const length = this.#elements.length - start;
    const byteCount = backlenBytes(length) + (this.#form === 'padded' && isDisputedLength(length) ? 1 : 0);
    for (let left = byteCount - 1; left >= 0; left--)
      this.#elements.u8(((length >>> (7 * left)) & 127) | (left === byteCount - 1 ? 0 : 128));
    this.size++;
  }

  /** @param rest has further elements. */
  finish(rest?: ListpackBuilder): Buffer {
    const byteLength = this.#elements.length + (rest?.byteLength ?? FRAME_BYTES);
    const output = new RdbOutput(byteLength);
    output.littleEndian(byteLength, 4);
    output.littleEndian(Math.min(this.size + (rest?.size ?? 0), MAX_COUNT), 2);
    output.raw(this.#elements.view());
    if (rest !== undefined) output.raw(rest.#elements.view());
    output.u8(END);
    return output.view();
  }
}

/** An integer's first byte, and the number of bytes that follow. */
function headerOf(value: bigint): readonly [first: number, byteCount: number] {
  if (value >= 0n && value < 128n) return [Number(value), 0];
  // 13 bits, the upper five in the first byte.
  if (value >= -4096n && value < 4096n) return [0xc0 | Number((value >> 8n) & 31n), 1];
  if (fits(value, 2)) return [0xf1, 2];
  if (fits(value, 3)) return [0xf2, 3];
  return fits(value, 4) ? [0xf3, 4] : [0xf4, 8];
}
