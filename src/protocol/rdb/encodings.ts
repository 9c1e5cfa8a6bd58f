import { intsetElements, readListpack, ziplistElements, zipmapElements } from './packed-collections.ts';
import { RdbFormatError } from './rdb-error.ts';
import { MAX_PAYLOAD_STRING_BYTES, type RdbInput } from './rdb-input.ts';

/** A list item, a set or sorted set member, or a hash field. */
export interface RdbElement {
  readonly item: Buffer;
  /** The value of a hash field. */
  readonly value?: Buffer;
  /** When a hash field expires, in Unix milliseconds. */
  readonly expiryAtMs?: number;
  /** The score of a sorted set member. */
  readonly score?: number;
}

/** An RDB encoding of a collection: a sequence of parts with one or more elements each. */
export interface CollectionEncoding {
  readonly type: 'list' | 'set' | 'hash' | 'zset';
  /** Whether the number of parts comes first. Otherwise there is exactly one. */
  readonly isCounted: boolean;
  /** Reads what precedes the parts and their number, if anything. @returns the encoding of the rest. */
  readHeader?(input: RdbInput): CollectionEncoding;
  /** Reads a part. Its elements are decoded lazily. */
  readPart(input: RdbInput): Iterable<RdbElement>;
}

/** The container types of a quicklist node: one long item, or a listpack. */
export const PLAIN = 1;
export const PACKED = 2;

/** The encodings of Redis up to 7.2, by type byte. */
export const COLLECTION_ENCODINGS: Readonly<Record<number, CollectionEncoding>> = {
  1: { type: 'list', isCounted: true, readPart: input => [{ item: input.string() }] },
  2: { type: 'set', isCounted: true, readPart: input => [{ item: input.string() }] },
  3: { type: 'zset', isCounted: true, readPart: input => [{ item: input.string(), score: scoreIn(input) }] },
  4: { type: 'hash', isCounted: true, readPart: input => [{ item: input.string(), value: input.string() }] },
  5: { type: 'zset', isCounted: true, readPart: input => [{ item: input.string(), score: checked(input.double()) }] },
  9: { type: 'hash', isCounted: false, readPart: input => fields(zipmapElements(input.string())) },
  10: { type: 'list', isCounted: false, readPart: input => items(ziplistElements(input.string())) },
  11: { type: 'set', isCounted: false, readPart: input => items(intsetElements(input.string())) },
  12: { type: 'zset', isCounted: false, readPart: input => members(ziplistElements(input.string())) },
  13: { type: 'hash', isCounted: false, readPart: input => fields(ziplistElements(input.string())) },
  14: { type: 'list', isCounted: true, readPart: input => items(ziplistElements(input.string())) },
  16: { type: 'hash', isCounted: false, readPart: input => fields(readListpack(input)) },
  17: { type: 'zset', isCounted: false, readPart: input => members(readListpack(input)) },
  18: { type: 'list', isCounted: true, readPart: readNode },
  20: { type: 'set', isCounted: false, readPart: input => items(readListpack(input)) },
};

/** All elements of a fully buffered collection. @throws RdbFormatError */
export function* elementsIn(input: RdbInput, encoding: CollectionEncoding): Generator<RdbElement> {
  const { isCounted, readPart } = encoding.readHeader?.(input) ?? encoding;
  for (let left = isCounted ? input.length() : 1; left > 0; left--) yield* readPart(input);
  if (input.remaining > 0) throw new RdbFormatError('there is more than one value');
}

function readNode(input: RdbInput): Iterable<RdbElement> {
  const container = input.length();
  if (container === PLAIN) return [{ item: input.string() }];
  if (container === PACKED) return items(readListpack(input));
  throw new RdbFormatError(`a list cannot have nodes of kind ${container}`);
}

function* items(elements: Iterable<Buffer>): Generator<RdbElement> {
  for (const item of elements) yield { item };
}

function* fields(elements: Iterator<Buffer, unknown>): Generator<RdbElement> {
  for (const [item, value] of pairs(elements)) yield { item, value };
}

function* members(elements: Iterator<Buffer, unknown>): Generator<RdbElement> {
  for (const [item, score] of pairs(elements)) yield { item, score: parseScore(score) };
}

function* pairs(elements: Iterator<Buffer, unknown>): Generator<readonly [Buffer, Buffer]> {
  for (;;) {
    const first = elements.next();
    if (first.done) return;
    const second = elements.next();
    if (second.done) throw new RdbFormatError('the last field or member has no value');
    yield [first.value, second.value];
  }
}

/** A length-prefixed text score. Three special lengths denote NaN and the infinities. */
function scoreIn(input: RdbInput): number {
  const length = input.u8();
  if (length === 254) return Number.POSITIVE_INFINITY;
  if (length === 255) return Number.NEGATIVE_INFINITY;
  return length === 253 ? checked(Number.NaN) : parseScore(input.raw(length));
}

/** Only a file can exceed the limit. A lower one would change the effect of `RESTORE` in old log entries. */
function parseScore(bytes: Buffer): number {
  const text = bytes.length > MAX_PAYLOAD_STRING_BYTES ? '' : bytes.toString('latin1');
  if (/^[+-]?inf$/.test(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  return checked(text === '' ? Number.NaN : Number(text));
}

function checked(score: number): number {
  if (Number.isNaN(score)) throw new RdbFormatError('a score is not a number');
  return score;
}
