import { backlenBytes, isDisputedLength } from './backlen.ts';
import { RdbFormatError } from './rdb-error.ts';
import { RdbInput } from './rdb-input.ts';

/*
 * Redis's compact encodings of small collections: listpack, ziplist, zipmap and intset. Each is one string with all
 * elements, decoded lazily.
 */

/** The terminator byte. */
export const END = 0xff;
/** The stored count if the real one does not fit in 16 bits. */
const UNKNOWN_COUNT = 0xffff;

/** Shared, because each entry of a stream has four or five of them. */
const SMALL_INTEGERS: readonly Buffer[] = Array.from({ length: 0x80 }, (_, integer) => textOf(integer));

/** Consumes a listpack, which is the encoding since Redis 7.0, and in streams since 5.0. */
export function readListpack(input: RdbInput): Generator<Buffer> {
  return listpackElements(input.string(), input.assumesPadding);
}

/** @param assumesPadding see `RdbInput`. */
export function* listpackElements(bytes: Buffer, assumesPadding: boolean): Generator<Buffer> {
  const input = openPacked(bytes);
  const expected = input.unsigned(2);
  let count = 0;
  for (; input.peek() !== END; count++) {
    const start = input.at;
    yield listpackElement(input);
    const length = input.at - start;
    if (isDisputedLength(length) && (assumesPadding || input.peek() === 0)) input.ignore(1);
    input.ignore(backlenBytes(length));
  }
  closePacked(input, expected, count);
}

function listpackElement(input: RdbInput): Buffer {
  const first = input.u8();
  if (first < 0x80) return SMALL_INTEGERS[first]!;
  if (first < 0xc0) return input.raw(first & 0x3f);
  // A signed 13-bit integer.
  if (first < 0xe0) return textOf((((first << 27) >> 19) | input.u8()) as number);
  if (first < 0xf0) return input.raw(((first & 0x0f) << 8) | input.u8());
  switch (first) {
    case 0xf0:
      return input.raw(input.unsigned(4));
    case 0xf1:
      return input.signedText(2);
    case 0xf2:
      return input.signedText(3);
    case 0xf3:
      return input.signedText(4);
    case 0xf4:
      return input.signedText(8);
    default:
      throw new RdbFormatError(`an element of a listpack cannot begin with ${first}`);
  }
}

/** Before Redis 7.0. Each element is preceded by the previous element's length. */
export function* ziplistElements(bytes: Buffer): Generator<Buffer> {
  const input = openPacked(bytes);
  // The offset of the last element.
  input.unsigned(4);
  const expected = input.unsigned(2);
  let count = 0;
  for (; input.peek() !== END; count++) {
    const isLong = input.u8() === 254;
    if (isLong) input.unsigned(4);
    yield ziplistElement(input);
  }
  closePacked(input, expected, count);
}

function ziplistElement(input: RdbInput): Buffer {
  const first = input.u8();
  if (first < 0x40) return input.raw(first);
  if (first < 0x80) return input.raw(((first & 0x3f) << 8) | input.u8());
  if (first === 0x80) return input.raw(input.raw(4).readUInt32BE());
  if (first > 0xf0 && first < 0xfe) return textOf(first - 0xf1);
  switch (first) {
    case 0xc0:
      return input.signedText(2);
    case 0xd0:
      return input.signedText(4);
    case 0xe0:
      return input.signedText(8);
    case 0xf0:
      return input.signedText(3);
    case 0xfe:
      return input.signedText(1);
    default:
      throw new RdbFormatError(`an element of a ziplist cannot begin with ${first}`);
  }
}

/** Before Redis 2.6: the fields and values of a hash. A value may be followed by free bytes. */
export function* zipmapElements(bytes: Buffer): Generator<Buffer> {
  const input = new RdbInput(bytes);
  input.u8();
  while (input.peek() !== END) {
    yield input.raw(zipmapLength(input));
    const length = zipmapLength(input);
    const free = input.u8();
    yield input.raw(length);
    input.raw(free);
  }
  if (input.remaining !== 1) throw new RdbFormatError('a zipmap does not end where it should');
}

function zipmapLength(input: RdbInput): number {
  const first = input.u8();
  return first < 254 ? first : input.unsigned(4);
}

/** Sorted integers of one width. */
export function* intsetElements(bytes: Buffer): Generator<Buffer> {
  const input = new RdbInput(bytes);
  const byteCount = input.unsigned(4);
  const count = input.unsigned(4);
  if (![2, 4, 8].includes(byteCount) || count * byteCount !== input.remaining)
    throw new RdbFormatError(`an intset cannot have ${count} integers of ${byteCount} bytes in ${bytes.length} bytes`);
  for (let i = 0; i < count; i++) yield input.signedText(byteCount);
}

/** Listpacks and ziplists start with their total length. */
function openPacked(bytes: Buffer): RdbInput {
  const input = new RdbInput(bytes);
  const length = input.unsigned(4);
  if (length === bytes.length) return input;
  throw new RdbFormatError(`a packed collection of ${bytes.length} bytes cannot have the length ${length}`);
}

function closePacked(input: RdbInput, expected: number, count: number): void {
  if (input.remaining !== 1 || (expected !== UNKNOWN_COUNT && expected !== count))
    throw new RdbFormatError(`a packed collection of ${expected} elements has ${count}`);
}

function textOf(integer: number): Buffer {
  return Buffer.from(String(integer), 'latin1');
}
