import type { ByteReader } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { type Codec, CompactList, itemsAt, type Sequence } from '../dataset/compact-list.ts';
import type { Meter } from '../dataset/meter.ts';
import type { ChunkedText } from './text/chunked-text.ts';
import type { JsonNode } from './text/json-node.ts';
import { COMMA } from './text/tokens.ts';

export interface TextRange {
  readonly start: number;
  readonly end: number;
}

/** Replaces a range of the text. The result must be canonical. */
export interface Edit extends TextRange {
  readonly text: Uint8Array;
}

export type Edits = CompactList<Edit>;

export function newEdits({ memory }: Meter): Edits {
  return new CompactList(new EditCodec(), memory);
}

/** A command either makes a text for each edit, or uses up to this many in all of them. */
const MAX_SHARED_TEXTS = 3;

/** `start u32 · end u32 · number of a shared text u8`, or 0 u8 and the text. */
class EditCodec implements Codec<Edit> {
  readonly #shared: Uint8Array[] = [];

  write(out: ByteWriter, { start, end, text }: Edit): void {
    if (this.#shared.length < MAX_SHARED_TEXTS && !this.#shared.includes(text)) this.#shared.push(text);
    const number = this.#shared.indexOf(text) + 1;
    out.u32(start);
    out.u32(end);
    out.u8(number);
    if (number === 0) out.bytes(text);
  }

  read(input: ByteReader): Edit {
    const [start, end, number] = [input.u32(), input.u32(), input.u8()];
    return { start, end, text: number === 0 ? input.bytes() : this.#shared[number - 1]! };
  }
}

/** An offset and an index below this fit into one safe integer. The meter allows far fewer ranges. */
const MAX_RANGES = 2 ** 26;

/** The indexes of the ranges, sorted stably by their starts. */
export function orderOf(ranges: Sequence<TextRange>, { memory }: Meter): Float64Array {
  memory.hold(Float64Array.BYTES_PER_ELEMENT * ranges.length);
  const order = new Float64Array(ranges.length);
  for (let i = 0; i < order.length; i++) order[i] = ranges.at(i)!.start * MAX_RANGES + i;
  order.sort();
  for (let i = 0; i < order.length; i++) order[i]! %= MAX_RANGES;
  return order;
}

/** Sorts ranges, and drops those that repeat another or lie within it. */
export function outermost<T extends TextRange>(ranges: Sequence<T>, meter: Meter): Sequence<T> {
  if (ranges.length < 2 || areAscending(ranges)) return ranges;
  const order = orderOf(ranges, meter);
  let kept = 0;
  let last: T | undefined;
  for (const index of order) {
    const range = ranges.at(index)!;
    if (!follows(range, last)) continue;
    order[kept++] = index;
    last = range;
  }
  return itemsAt(ranges, order.subarray(0, kept));
}

function areAscending(ranges: Sequence<TextRange>): boolean {
  let last: TextRange | undefined;
  for (const range of ranges) {
    if (!follows(range, last)) return false;
    last = range;
  }
  return true;
}

function follows({ start }: TextRange, last: TextRange | undefined): boolean {
  return last === undefined || (start >= last.end && start > last.start);
}

/** The removal of an element, or of a member with its name, for `addRemovals`. */
export function entryOf({ entryStart, end }: JsonNode): Edit {
  return { start: entryStart, end, text: NO_BYTES };
}

/** Removes entries, and one comma with each run of adjacent ones. @param entries a result of `outermost`. */
export function addRemovals(edits: Edits, text: ChunkedText, entries: Sequence<TextRange>): void {
  for (let i = 0; i < entries.length; i++) {
    let { start, end } = entries.at(i)!;
    while (entries.at(i + 1)?.start === end + 1) end = entries.at(++i)!.end;
    if (text.byteAt(start - 1) === COMMA) start--;
    else if (text.byteAt(end) === COMMA) end++;
    edits.push({ start, end, text: NO_BYTES });
  }
}
