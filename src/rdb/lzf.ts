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
  // Otherwise a few corrupt bytes could request any amount of memory.
  if (length > input.length * MAX_RATIO)
    throw new RdbFormatError(`${input.length} compressed bytes cannot expand to ${length}`);
  const output = Buffer.allocUnsafe(length);
  let from = 0;
  let to = 0;
  while (from < input.length) {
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
  if (to !== length) throw new RdbFormatError('a compressed string is too short');
  return output;
}

/** The last offset of each three-byte sequence, by hash. */
const SEEN = new Int32Array(1 << 16);

function hashAt(input: Uint8Array, at: number): number {
  const three = (input[at]! << 16) | (input[at + 1]! << 8) | input[at + 2]!;
  return ((three >>> 8) - three * 5) & 0xffff;
}

/** Clears the entries that the input can hit. For a short one, clearing all would take longer than compressing it. */
function clearSeen(input: Uint8Array): void {
  if (input.length > SEEN.length / 32) SEEN.fill(0);
  else for (let at = 0; at + 2 < input.length; at++) SEEN[hashAt(input, at)] = 0;
}

/**
 * Compresses exactly as Redis does: the same hash and limits find the same matches, so the output is identical. A match
 * never starts at the first byte.
 *
 * @returns undefined unless that saves more than four bytes.
 */
export function compress(input: Uint8Array): Buffer | undefined {
  const limit = input.length - 4;
  if (limit <= 0) return undefined;
  const output = Buffer.allocUnsafe(limit + 1);
  const lastStart = input.length - 2;
  clearSeen(input);
  let literals = 0;
  let from = 0;
  /** The byte before the literals is their control byte. */
  let to = 1;
  const endLiterals = (): void => {
    if (literals === 0) to--;
    else output[to - literals - 1] = literals - 1;
    literals = 0;
  };
  const copyLiteral = (): void => {
    output[to++] = input[from++]!;
    if (++literals < MAX_LITERALS) return;
    endLiterals();
    to++;
  };

  while (from < lastStart) {
    const hash = hashAt(input, from);
    const source = SEEN[hash]!;
    SEEN[hash] = from;
    const distance = from - source - 1;
    if (source === 0 || distance >= MAX_DISTANCE || !hasCommonPrefix(input, source, from)) {
      if (to >= limit) return undefined;
      copyLiteral();
      continue;
    }
    if (to - (literals === 0 ? 1 : 0) + 4 >= limit) return undefined;
    endLiterals();
    const length = matchLength(input, source, from);
    const count = length - 2;
    output[to++] = (Math.min(count, 7) << 5) | (distance >> 8);
    if (count >= 7) output[to++] = count - 7;
    output[to++] = distance;
    to++;
    from += length;
    if (from >= lastStart) break;
    SEEN[hashAt(input, from - 2)] = from - 2;
    SEEN[hashAt(input, from - 1)] = from - 1;
  }
  if (to + 3 > limit) return undefined;
  while (from < input.length) copyLiteral();
  endLiterals();
  return output.subarray(0, to);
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
