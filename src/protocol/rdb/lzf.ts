import { RdbFormatError } from './rdb-error.ts';

/*
 * LZF, Redis's string compression. Each run starts with a control byte:
 *
 *   000nnnnn                    n + 1 literal bytes follow
 *   nnnddddd dddddddd           the n + 2 bytes from d + 1 bytes back, 0 < n < 7
 *   111ddddd nnnnnnnn dddddddd  the n + 9 bytes from d + 1 bytes back
 */

const MAX_LITERALS = 32;
const MAX_DISTANCE = 1 << 13;
const MAX_MATCH = 264;

/** A 3-byte back-reference expands to at most 264 bytes. */
export const MAX_RATIO = 88;

/** @param length the decompressed length. @throws RdbFormatError */
export function decompress(input: Uint8Array, length: number): Buffer {
  const decompressor = new Decompressor(input, length);
  decompressor.advance(length);
  return decompressor.output;
}

/** Decompresses a string in steps. */
export class Decompressor {
  readonly output: Buffer;
  readonly #input: Uint8Array;
  #from = 0;
  #to = 0;

  /** @param length the decompressed length. @throws RdbFormatError */
  constructor(input: Uint8Array, length: number) {
    // Otherwise a few corrupt bytes could request any amount of memory.
    if (length > input.length * MAX_RATIO)
      throw new RdbFormatError(`${input.length} compressed bytes cannot expand to ${length}`);
    this.#input = input;
    this.output = Buffer.allocUnsafe(length);
  }

  /** Adds a little more than this many bytes to the output. @returns whether more follows. @throws RdbFormatError */
  advance(bytes: number): boolean {
    const input = this.#input;
    const { output } = this;
    const { length } = output;
    let from = this.#from;
    let to = this.#to;
    for (const limit = to + bytes; from < input.length && to <= limit;) {
      const control = input[from++]!;
      if (control < MAX_LITERALS) {
        const end = from + control + 1;
        if (end > input.length || to + control >= length) throw new RdbFormatError('a compressed string is too long');
        while (from < end) output[to++] = input[from++]!;
      } else {
        const isLong = control >> 5 === 7;
        const count = (control >> 5) + 2 + (isLong ? (input[from++] ?? length) : 0);
        const source = to - ((control & 31) << 8) - (input[from++] ?? length) - 1;
        if (source < 0 || to + count > length)
          throw new RdbFormatError('a compressed string has an invalid back-reference');
        for (let i = 0; i < count; i++) output[to++] = output[source + i]!;
      }
    }
    this.#from = from;
    this.#to = to;
    if (from < input.length) return true;
    if (to !== length) throw new RdbFormatError('a compressed string is too short');
    return false;
  }
}

/** The last position of each three-byte sequence, by hash. Positions continue across inputs, so none needs to clear it. */
const SEEN = new Int32Array(1 << 16);
let nextBase = 0;
const MAX_BASE = 1 << 29;

/** The output for all but long inputs. */
const SCRATCH = Buffer.allocUnsafeSlow(64 << 10);

/** A fast search widens its step by one byte for every 2^this bytes since the last match, as LZ4 does. */
const SKIP_SHIFT = 5;
const MAX_SKIP = 30;

function hashAt(input: Uint8Array, at: number): number {
  const three = (input[at]! << 16) | (input[at + 1]! << 8) | input[at + 2]!;
  return ((three >>> 8) - three * 5) & 0xffff;
}

/**
 * Compresses exactly as Redis does: the same hash and limits find the same matches, so the output is identical. A match
 * never starts at the first byte.
 *
 * @param isFast gives that up, and skips ahead where it finds no matches.
 * @returns undefined unless that saves more than four bytes. The result is valid until the next call.
 */
export function compress(input: Uint8Array, isFast = false): Buffer | undefined {
  const limit = input.length - 4;
  if (limit <= 0) return undefined;
  const output = limit < SCRATCH.length ? SCRATCH : Buffer.allocUnsafe(limit + 1);
  const lastStart = input.length - 2;
  const base = takePositions(input.length);
  /** The input before this offset is in the output. */
  let done = 0;
  let to = 0;
  for (let from = 0; from < lastStart;) {
    const hash = hashAt(input, from);
    const source = SEEN[hash]! - base;
    SEEN[hash] = base + from;
    const distance = from - source - 1;
    const isMatch = source > 0 && distance < MAX_DISTANCE && hasCommonPrefix(input, source, from);
    const length = isMatch ? matchLength(input, source, from) : 0;
    const skip = isFast ? Math.min(MAX_SKIP, (from - done) >> SKIP_SHIFT) : 0;
    // After many literals, a shortest match is an accident.
    if (length <= (skip > 1 ? 3 : 0)) {
      from += 1 + skip;
      continue;
    }
    if (to + from - done + Math.ceil((from - done) / MAX_LITERALS) + 4 >= limit) return undefined;
    to = copyLiterals(input, done, from, output, to);
    const count = length - 2;
    output[to++] = (Math.min(count, 7) << 5) | (distance >> 8);
    if (count >= 7) output[to++] = count - 7;
    output[to++] = distance;
    from += length;
    done = from;
    if (from >= lastStart) break;
    SEEN[hashAt(input, from - 2)] = base + from - 2;
    SEEN[hashAt(input, from - 1)] = base + from - 1;
  }
  const searched = Math.max(0, lastStart - done);
  if (to + searched + Math.floor(searched / MAX_LITERALS) + 4 > limit) return undefined;
  return output.subarray(0, copyLiterals(input, done, input.length, output, to));
}

/** @returns the position in `SEEN` of the first byte of a new input. */
function takePositions(count: number): number {
  if (nextBase > MAX_BASE) {
    SEEN.fill(0);
    nextBase = 0;
  }
  nextBase += count;
  return nextBase - count;
}

/** @returns the offset in the output after them. */
function copyLiterals(input: Uint8Array, start: number, end: number, output: Buffer, at: number): number {
  let to = at;
  for (let from = start; from < end;) {
    const runEnd = Math.min(end, from + MAX_LITERALS);
    output[to++] = runEnd - from - 1;
    while (from < runEnd) output[to++] = input[from++]!;
  }
  return to;
}

function hasCommonPrefix(input: Uint8Array, a: number, b: number): boolean {
  return input[a] === input[b] && input[a + 1] === input[b + 1] && input[a + 2] === input[b + 2];
}

/** The length of the match between two offsets, whose first three bytes are known to be equal. */
function matchLength(input: Uint8Array, source: number, from: number): number {
  // Redis leaves the last two bytes to literals, but compares the first 19 of a long match without a bounds check.
  const maxLength = Math.min(input.length - from - 2, MAX_MATCH);
  const limit = Math.max(maxLength, maxLength > 16 ? 19 : 3);
  let length = 3;
  while (length < limit && input[source + length] === input[from + length]) length++;
  return length;
}
