import { NO_BYTES } from '../../lib/own-bytes.ts';
import { COLLECTION_ENCODINGS, type CollectionEncoding } from './encodings.ts';
import { expiringHashEncoding } from './expiring-hashes.ts';
import { FIRST_VALKEY_VERSION } from './file-items.ts';
import type { RdbInput } from './rdb-input.ts';
import { RdbOutput } from './rdb-output.ts';
import { isStream, isStreamOfRedis8, readProducers, readStreamGroup, readStreamState } from './streams.ts';
import { ENCODING } from './value-output.ts';

/*
 * The keys of an RDB file, cut into pieces of bounded size without being decoded. The format is part of log version 6.
 *
 *     piece   flags u8 · type byte u8 · RDB version · database · key · expiry f64, with `EXPIRES` · value
 *
 * Numbers and lengths are encoded as in RDB. The value has a length, and is an RDB value with some of the elements. For a
 * stream it has only a count and nodes, except in the last piece, which has no nodes and everything else.
 */
const IS_FIRST = 1;
const IS_LAST = 2;
const EXPIRES = 4;

/** A piece ends at this decompressed size. */
const PIECE_BYTES = 64 << 10;

const NO_NODES = Buffer.of(0);
const head = new RdbOutput();

export interface PieceHeader {
  readonly encoding: number;
  readonly version: number;
  readonly db: number;
  readonly key: Buffer;
  /** Unix milliseconds. Only the last piece has it. */
  readonly expiryAtMs: number | undefined;
}

export interface KeyPiece extends PieceHeader {
  readonly isFirst: boolean;
  readonly isLast: boolean;
  /** The length of the value, which follows. */
  readonly length: number;
}

export function readPiece(input: RdbInput): KeyPiece {
  const flags = input.u8();
  return {
    isFirst: (flags & IS_FIRST) !== 0,
    isLast: (flags & IS_LAST) !== 0,
    encoding: input.u8(),
    version: input.length(),
    db: input.length(),
    key: input.string(),
    expiryAtMs: flags & EXPIRES ? input.double() : undefined,
    length: input.length(),
  };
}

export function collectionEncodingOf(encoding: number, version: number): CollectionEncoding | undefined {
  return COLLECTION_ENCODINGS[encoding] ?? expiringHashEncoding(encoding, version);
}

/** Whether a `ValueCutter` knows the type: any but those of modules, and arrays. */
export function canCut(encoding: number, version: number): boolean {
  if (encoding === ENCODING.string || collectionEncodingOf(encoding, version) !== undefined) return true;
  return isStream(encoding) || (isStreamOfRedis8(encoding) && version < FIRST_VALKEY_VERSION);
}

/** Cuts the value of one key into pieces. */
export class ValueCutter {
  isDone = false;
  readonly header: PieceHeader;
  /** What precedes the count of the parts. Each piece repeats it. */
  #prefix = NO_BYTES;
  /** The parts that have not been read; undefined before the first piece. */
  #left: number | undefined;

  constructor(header: PieceHeader) {
    this.header = header;
  }

  /**
   * Copies the next piece. If the input ends too early, nothing has changed.
   *
   * @returns its decompressed size.
   * @throws RdbFormatError
   */
  copyPiece(input: RdbInput, out: RdbOutput): number {
    const { encoding, version } = this.header;
    if (encoding === ENCODING.string) return this.#copyRest(input, out, NO_BYTES, readString);
    if (this.#left === 0) return this.#copyRest(input, out, NO_NODES, () => readStreamEnd(input, encoding));
    const collection = collectionEncodingOf(encoding, version);
    const prefixAt = input.at;
    if (this.#left === undefined && collection?.readHeader?.(input)) this.#prefix = input.since(prefixAt);
    if (collection?.isCounted === false) return this.#copyRest(input, out, this.#prefix, collection.readPart);
    const left = this.#left ?? input.length();
    const start = input.at;
    let [count, bytes] = [0, 0];
    for (; count < left && bytes < PIECE_BYTES; count++) bytes += input.skip(collection?.readPart ?? readNode);
    this.isDone = count === left && collection !== undefined;
    head.reset();
    head.raw(this.#prefix);
    head.count(count);
    this.#write(out, head.view(), input.since(start));
    this.#left = left - count;
    return bytes;
  }

  #copyRest(input: RdbInput, out: RdbOutput, prefix: Uint8Array, read: (input: RdbInput) => unknown): number {
    const start = input.at;
    const bytes = input.skip(read);
    this.isDone = true;
    this.#write(out, prefix, input.since(start));
    return bytes;
  }

  #write(out: RdbOutput, prefix: Uint8Array, parts: Buffer): void {
    const { encoding, version, db, key, expiryAtMs } = this.header;
    const expires = this.isDone && expiryAtMs !== undefined;
    out.u8((this.#left === undefined ? IS_FIRST : 0) | (this.isDone ? IS_LAST : 0) | (expires ? EXPIRES : 0));
    out.u8(encoding);
    out.count(version);
    out.count(db);
    out.count(key.length);
    out.raw(key);
    if (expires) out.double(expiryAtMs);
    out.count(prefix.length + parts.length);
    out.raw(prefix);
    out.raw(parts);
  }
}

function readString(input: RdbInput): void {
  input.string();
}

/** A stream's node: its ID and its listpack. */
function readNode(input: RdbInput): void {
  input.string();
  input.string();
}

function readStreamEnd(input: RdbInput, encoding: number): void {
  readStreamState(input, encoding);
  for (let left = input.length(); left > 0; left--) readStreamGroup(input, encoding);
  if (isStreamOfRedis8(encoding)) readProducers(input);
}
