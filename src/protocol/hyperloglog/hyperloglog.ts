import { murmurHash64 } from '../../lib/murmur-hash.ts';
import { CommandError } from '../resp/command-error.ts';

/*
 * The HyperLogLog string format, byte for byte as in Redis (hyperloglog.c). It starts with a 16-byte header:
 *
 *     "HYLL"  encoding  0 0 0  cached cardinality, u64 little-endian; the top bit marks it stale
 *
 * 16,384 registers of 6 bits follow. `dense` packs them from the low bit of each byte. `sparse` is run-length encoded:
 *
 *     00llllll            l + 1 zeros
 *     01llllll llllllll   l + 1 zeros
 *     1vvvvvll            l + 1 times the value v + 1
 */

const HEADER_BYTES = 16;
const ENCODING_AT = 4;
const COUNT_AT = 8;
const OUTDATED_AT = 15;
const OUTDATED = 0x80;
const DENSE = 0;
const SPARSE = 1;

const INDEX_BITS = 14;
export const REGISTERS = 2 ** INDEX_BITS;
const HASH_SEED = 0xadc83b19;
const DENSE_BYTES = HEADER_BYTES + (REGISTERS * 6) / 8;

/** A longer sparse value is converted to dense: Redis's default `hll-sparse-max-bytes`. */
const MAX_SPARSE_BYTES = 3_000;
const MAX_SPARSE_VALUE = 32;
const MAX_VALUE_RUN = 4;
const MAX_SHORT_ZERO_RUN = 64;
/** Redis merges adjacent equal runs only within this many runs. */
const RUNS_MERGED = 5;

const NOT_A_HYPERLOGLOG = 'WRONGTYPE Key is not a valid HyperLogLog string value.';
const CORRUPTED = 'INVALIDOBJ Corrupted HLL object detected';

/** A run of equal registers in a sparse value. */
interface Run {
  readonly value: number;
  readonly length: number;
  /** In bytes. */
  readonly size: 1 | 2;
}

export class HyperLogLog {
  #bytes: Buffer;

  private constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  static empty(): HyperLogLog {
    const header = Buffer.alloc(HEADER_BYTES);
    header.write('HYLL');
    header[ENCODING_AT] = SPARSE;
    return new HyperLogLog(Buffer.concat([header, encodedRun(0, REGISTERS)]));
  }

  /** Wraps `value`, which is modified in place. @throws CommandError if it is not a HyperLogLog. */
  static of(value: Uint8Array): HyperLogLog {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    const encoding = bytes[ENCODING_AT];
    const isOne = bytes.length >= HEADER_BYTES && bytes.toString('latin1', 0, ENCODING_AT) === 'HYLL';
    if (!isOne || !(encoding === SPARSE || (encoding === DENSE && bytes.length === DENSE_BYTES)))
      throw new CommandError(NOT_A_HYPERLOGLOG);
    return new HyperLogLog(bytes);
  }

  get isDense(): boolean {
    return this.#bytes[ENCODING_AT] === DENSE;
  }

  /** The cached cardinality; undefined if it is stale. */
  get cachedCount(): bigint | undefined {
    return this.#bytes[OUTDATED_AT]! & OUTDATED ? undefined : this.#bytes.readBigUInt64LE(COUNT_AT);
  }

  /** Marks the cached cardinality as stale, and returns the bytes. */
  invalidateAndGetBytes(): Buffer {
    this.#bytes[OUTDATED_AT]! |= OUTDATED;
    return this.#bytes;
  }

  /** @returns whether a register has changed. @throws CommandError if the value is corrupted. */
  add(element: Uint8Array): boolean {
    const { high, low } = murmurHash64(element, HASH_SEED);
    // The low bits select the register, which stores the position of the first 1 in the remaining bits.
    const lower = (low >>> INDEX_BITS) | (high << (32 - INDEX_BITS));
    const upper = (high >>> INDEX_BITS) | (1 << (32 - INDEX_BITS));
    const zeros = lower === 0 ? 32 + trailingZeros(upper) : trailingZeros(lower);
    return this.raise(low % REGISTERS, zeros + 1);
  }

  /** Raises a register to at least `value`. Returns and throws like `add`. */
  raise(index: number, value: number): boolean {
    return this.isDense ? this.#raiseDense(index, value) : this.#raiseSparse(index, value);
  }

  /** Merges this HyperLogLog into `registers` by maximum. @throws CommandError if the value is corrupted. */
  raiseAll(registers: Uint8Array): void {
    const bytes = this.#bytes;
    if (this.isDense) return raiseByDense(registers, bytes);
    let [at, first] = [HEADER_BYTES, 0];
    while (at < bytes.length && first < REGISTERS) {
      const { value, length, size } = runAt(bytes, at);
      if (value > 0) for (let i = first; i < first + length; i++) registers[i] = Math.max(registers[i]!, value);
      first += length;
      at += size;
    }
    if (first !== REGISTERS || at !== bytes.length) throw new CommandError(CORRUPTED);
  }

  /** Like `raise` for each register, in order. */
  raiseTo(registers: Uint8Array): void {
    let index = 0;
    for (; index < REGISTERS && !this.isDense; index++) if (registers[index]! > 0) this.raise(index, registers[index]!);
    if (index === REGISTERS) return;
    const merged = registers.slice();
    raiseByDense(merged, this.#bytes);
    denseOf(merged).copy(this.#bytes, HEADER_BYTES, HEADER_BYTES);
  }

  makeDense(): void {
    if (this.isDense) return;
    const registers = new Uint8Array(REGISTERS);
    this.raiseAll(registers);
    const dense = denseOf(registers);
    this.#bytes.copy(dense, 0, 0, HEADER_BYTES);
    dense[ENCODING_AT] = DENSE;
    this.#bytes = dense;
  }

  #raiseDense(index: number, value: number): boolean {
    const bytes = this.#bytes;
    const held = denseRegister(bytes, index);
    if (held >= value) return false;
    const { at, shift } = denseOffset(index);
    const difference = (held ^ value) << shift;
    bytes[at]! ^= difference;
    if (difference > 0xff) bytes[at + 1]! ^= difference >> 8;
    return true;
  }

  /** Splits the run that contains the register, then merges adjacent equal runs. */
  #raiseSparse(index: number, value: number): boolean {
    const bytes = this.#bytes;
    let [before, at, first] = [HEADER_BYTES, HEADER_BYTES, 0];
    let run = runAt(bytes, at);
    for (; index >= first + run.length; run = runAt(bytes, at)) {
      before = at;
      at += run.size;
      first += run.length;
    }
    if (run.value >= value) return false;
    const end = first + run.length;
    const parts = [encodedRun(run.value, index - first), encodedRun(value, 1), encodedRun(run.value, end - index - 1)];
    const tail = bytes.subarray(at + run.size);
    const changed = Buffer.concat([bytes.subarray(0, at), ...parts, tail]);
    const isTooLong = changed.length > bytes.length && changed.length > MAX_SPARSE_BYTES;
    if (value > MAX_SPARSE_VALUE || isTooLong) {
      this.makeDense();
      return this.#raiseDense(index, value);
    }
    this.#bytes = withMergedRuns(changed, before);
    return true;
  }
}

/** Whether the value is a HyperLogLog that is not corrupted. */
export function isHyperLogLog(value: Uint8Array): boolean {
  return mergeInto(new Uint8Array(REGISTERS), value);
}

/**
 * The union of HyperLogLogs in *canonical* form, which depends only on the registers: sparse with the longest runs if
 * that fits, and with a stale cardinality. A corrupted value adds what can be read of it.
 */
export function unionOf(values: readonly Uint8Array[]): Buffer {
  const registers = new Uint8Array(REGISTERS);
  for (const value of values) mergeInto(registers, value);
  const bytes = sparseOf(registers) ?? denseOf(registers);
  bytes.write('HYLL');
  bytes[OUTDATED_AT] = OUTDATED;
  return bytes;
}

function mergeInto(registers: Uint8Array, value: Uint8Array): boolean {
  try {
    HyperLogLog.of(value).raiseAll(registers);
    return true;
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** Of the header, it writes only the encoding. @returns undefined if the registers need the dense encoding. */
function sparseOf(registers: Uint8Array): Buffer | undefined {
  const bytes = Buffer.alloc(MAX_SPARSE_BYTES + 2);
  bytes[ENCODING_AT] = SPARSE;
  let at = HEADER_BYTES;
  for (let first = 0, end = 0; first < REGISTERS; first = end) {
    const value = registers[first]!;
    const limit = value === 0 ? REGISTERS : Math.min(REGISTERS, first + MAX_VALUE_RUN);
    while (end < limit && registers[end] === value) end++;
    at = writeRun(bytes, at, value, end - first);
    if (value > MAX_SPARSE_VALUE || at > MAX_SPARSE_BYTES) return undefined;
  }
  return bytes.subarray(0, at);
}

/** Three bytes hold four registers. */
function raiseByDense(registers: Uint8Array, bytes: Uint8Array): void {
  for (let i = 0, at = HEADER_BYTES; i < REGISTERS; i += 4, at += 3) {
    const four = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);
    for (let j = 0; j < 4; j++) registers[i + j] = maxOf(registers[i + j]!, (four >> (6 * j)) & 0x3f);
  }
}

/** Has no branch, which random registers would mispredict. */
function maxOf(a: number, b: number): number {
  return a - ((a - b) & ((a - b) >> 31));
}

/** The header is all zeros, which includes `DENSE`. */
function denseOf(registers: Uint8Array): Buffer {
  const bytes = Buffer.alloc(DENSE_BYTES);
  for (let i = 0, at = HEADER_BYTES; i < REGISTERS; i += 4, at += 3) {
    const four = registers[i]! | (registers[i + 1]! << 6) | (registers[i + 2]! << 12) | (registers[i + 3]! << 18);
    bytes[at] = four;
    bytes[at + 1] = four >> 8;
    bytes[at + 2] = four >> 16;
  }
  return bytes;
}

function trailingZeros(word: number): number {
  return 31 - Math.clz32(word & -word);
}

function denseOffset(index: number): { readonly at: number; readonly shift: number } {
  const bit = index * 6;
  return { at: HEADER_BYTES + (bit >> 3), shift: bit & 7 };
}

function denseRegister(bytes: Uint8Array, index: number): number {
  const { at, shift } = denseOffset(index);
  return ((bytes[at]! | ((bytes[at + 1] ?? 0) << 8)) >> shift) & 0x3f;
}

/** @throws CommandError past the end. */
function runAt(bytes: Uint8Array, at: number): Run {
  const byte = bytes[at];
  if (byte === undefined) throw new CommandError(CORRUPTED);
  if (byte & 0x80) return { value: ((byte >> 2) & 0x1f) + 1, length: (byte & 3) + 1, size: 1 };
  if (byte & 0x40) return { value: 0, length: (((byte & 0x3f) << 8) | (bytes[at + 1] ?? 0)) + 1, size: 2 };
  return { value: 0, length: byte + 1, size: 1 };
}

/** @param length 0 encodes nothing. */
function encodedRun(value: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(2);
  return bytes.subarray(0, length === 0 ? 0 : writeRun(bytes, 0, value, length));
}

/** @returns the offset after the run. */
function writeRun(bytes: Buffer, at: number, value: number, length: number): number {
  const rest = length - 1;
  if (value === 0 && length > MAX_SHORT_ZERO_RUN) return bytes.writeUInt16BE(0x4000 | rest, at);
  bytes[at] = value === 0 ? rest : 0x80 | ((value - 1) << 2) | rest;
  return at + 1;
}

/** @param start the offset of the first run that may be merged. */
function withMergedRuns(sparse: Buffer, start: number): Buffer {
  let bytes = sparse;
  let at = start;
  for (let runs = 0; runs < RUNS_MERGED && at < bytes.length - 1; runs++) {
    const [run, next] = [runAt(bytes, at), runAt(bytes, at + 1)];
    const length = run.length + next.length;
    if (run.value > 0 && next.value === run.value && length <= MAX_VALUE_RUN)
      bytes = Buffer.concat([bytes.subarray(0, at), encodedRun(run.value, length), bytes.subarray(at + 2)]);
    else at += run.size;
  }
  return bytes;
}
