import { bufferView } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { PER_SLICE } from '../../lib/time-slices.ts';
import { CR, DOLLAR, LF, NINE, STAR, ZERO } from './ascii.ts';

/** `endOfCompleteCommand` leaves the command to `CommandFramer`. */
export const NOT_COMPLETE = -1;

const MAX_DIGITS = 7;

const MAX_KNOWN_BYTES = 16;
const KNOWN_NAMES = 64;
const KNOWN: Buffer[] = new Array(KNOWN_NAMES).fill(Buffer.alloc(0));

/**
 * The fast path of framing: finds the end of a multibulk command that is complete in `bytes`. It reads only headers and
 * CRLFs and allocates nothing. A command that is incomplete, over a limit, empty or malformed is `NOT_COMPLETE`;
 * `CommandFramer` then rescans it and produces any error message.
 *
 * @returns the offset after the command's last CRLF, or `NOT_COMPLETE`.
 */
export function endOfCompleteCommand(
  bytes: Uint8Array,
  from: number,
  maxArguments: number,
  maxBulkBytes: number,
): number {
  const size = bytes.length;
  if (bytes[from] !== STAR) return NOT_COMPLETE;
  const count = readNumber(bytes, from + 1, size);
  let left = count >> 3;
  if (left <= 0 || left > maxArguments) return NOT_COMPLETE;
  let at = from + 3 + (count & 7);
  while (left-- > 0) {
    if (at >= size || bytes[at] !== DOLLAR) return NOT_COMPLETE;
    const header = readNumber(bytes, at + 1, size);
    const length = header >> 3;
    if (length < 0 || length > maxBulkBytes) return NOT_COMPLETE;
    at += 5 + (header & 7) + length;
    if (at > size || bytes[at - 2] !== CR || bytes[at - 1] !== LF) return NOT_COMPLETE;
  }
  return at;
}

/** The name and arguments of a valid multibulk command that begins at `from`, as views of `bytes`. */
export function argumentsOf(bytes: Buffer, from: number, memory = bytes.buffer): Buffer[] {
  const args = new Array<Buffer>(countAt(bytes, from));
  fillArguments(args, 0, args.length, bytes, from, memory);
  return args;
}

/** `argumentsOf` for a command of any length that begins at 0. */
export function* argumentsInSteps(bytes: Buffer): Steps<Buffer[]> {
  const args = new Array<Buffer>(countAt(bytes, 0));
  for (let first = 0, at = 0; first < args.length; first += PER_SLICE.elements) {
    if (first > 0) yield;
    at = fillArguments(args, first, Math.min(first + PER_SLICE.elements, args.length), bytes, at, bytes.buffer);
  }
  return args;
}

function countAt(bytes: Buffer, from: number): number {
  let count = 0;
  for (let at = from + 1; bytes[at] !== CR; at++) count = count * 10 + bytes[at]! - ZERO;
  return count;
}

/** Decodes `args[first, end)`, which follow the next CRLF after `from`. @returns the offset of their last CRLF. */
function fillArguments(
  args: Buffer[],
  first: number,
  end: number,
  bytes: Buffer,
  from: number,
  memory: ArrayBufferLike,
): number {
  const { byteOffset } = bytes;
  let at = from;
  while (bytes[at] !== CR) at++;
  for (let index = first; index < end; index++) {
    // Skips a CRLF and the dollar.
    at += 3;
    let length = 0;
    for (let byte = bytes[at]!; byte !== CR; byte = bytes[++at]!) length = length * 10 + byte - ZERO;
    const begin = at + 2;
    at = begin + length;
    args[index] = index === 0 ? commandName(bytes, begin, at) : bufferView(memory, byteOffset + begin, length);
  }
  return at;
}

/**
 * Reads a decimal number of up to seven digits, without leading zeros, and the CRLF after it.
 *
 * @returns two results in one small integer, for speed: `value << 3 | digits`. Negative for anything else.
 */
function readNumber(bytes: Uint8Array, at: number, size: number): number {
  if (at + 2 >= size) return -1;
  let value = bytes[at]! - ZERO;
  if (value < 0 || value > 9) return -1;
  let digits = 1;
  for (let byte = bytes[at + 1]!; byte !== CR; byte = bytes[at + digits]!) {
    if (byte < ZERO || byte > NINE || value === 0 || digits === MAX_DIGITS || at + digits + 2 >= size) return -1;
    value = value * 10 + byte - ZERO;
    digits++;
  }
  return bytes[at + digits + 1] === LF ? (value << 3) | digits : -1;
}

/**
 * The command name in `bytes[begin, end)`. Clients repeat a few names, and creating a view for each would cost a tenth
 * of a `GET`. So recent names are interned, and the same Buffer is returned for each.
 */
function commandName(bytes: Buffer, begin: number, end: number): Buffer {
  const length = end - begin;
  if (length === 0 || length > MAX_KNOWN_BYTES) return bytes.subarray(begin, end);
  const index = (bytes[begin]! ^ (bytes[end - 1]! << 2) ^ length) & (KNOWN_NAMES - 1);
  const known = KNOWN[index]!;
  if (isAt(bytes, begin, known, length)) return known;
  const name = Buffer.allocUnsafeSlow(length);
  bytes.copy(name, 0, begin, end);
  KNOWN[index] = name;
  return name;
}

function isAt(bytes: Buffer, begin: number, name: Buffer, length: number): boolean {
  if (name.length !== length) return false;
  for (let i = 0; i < length; i++) if (bytes[begin + i] !== name[i]) return false;
  return true;
}
