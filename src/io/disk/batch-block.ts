import type { DiskEntry } from '../../ports/disk.ts';
import { entryCrc } from './entry-crc.ts';

/**
 * The format of a batch of changes and of a chunk of entries, both in the log (`wal-segment.ts`) and between threads.
 * It is one block of memory, in which each entry is
 *
 *     operation (1 byte) · key length (4) · value length (4) · key · value · space for a checksum (4)
 *
 * Numbers are little-endian. In a `deleteRange` the key is the start of the range and the value its end.
 */
export type BatchOperation = 'put' | 'delete' | 'deleteRange' | 'damaged';

/** The index is the operation's code on disk. */
const OPERATIONS: readonly BatchOperation[] = ['put', 'delete', 'deleteRange', 'damaged'];
const CODES = { put: 0, delete: 1, deleteRange: 2, damaged: 3 } as const satisfies Record<BatchOperation, number>;

const HEADER_BYTES = 9;
export const CHECKSUM_BYTES = 4;
const MIN_BYTES = 64 << 10;
/** Up to this size a loop is faster than `set`. */
const SHORT_BYTES = 32;

const NOTHING = new Uint8Array(0);

/** Blocks are transferred between threads, so they must own their memory. */
type Block = Buffer<ArrayBuffer>;

/** A block and how much of it is filled. */
export interface FilledBlock {
  readonly block: Uint8Array<ArrayBuffer>;
  readonly length: number;
}

export class BlockWriter {
  #block: Block | undefined;
  #length = 0;
  readonly #firstBytes: number;

  /** @param firstBytes the size of a new block, which grows as needed. */
  constructor(firstBytes = MIN_BYTES) {
    this.#firstBytes = firstBytes;
  }

  get length(): number {
    return this.#length;
  }

  /** @param tailBytes how much of the value the caller keeps elsewhere (`BatchWriter`). */
  add(operation: BatchOperation, key: Uint8Array, value: Uint8Array, tailBytes = 0): void {
    const keyBytes = key.length;
    const valueBytes = value.length;
    let at = this.#length;
    const end = at + HEADER_BYTES + keyBytes + valueBytes + CHECKSUM_BYTES;
    const block = this.#blockOf(end);
    block[at] = CODES[operation];
    block.writeUInt32LE(keyBytes, at + 1);
    block.writeUInt32LE(valueBytes + tailBytes, at + 5);
    at += HEADER_BYTES;
    copy(key, block, at);
    copy(value, block, at + keyBytes);
    // A reused block may hold stale data here, which must not reach the disk.
    block.writeUInt32LE(0, end - CHECKSUM_BYTES);
    this.#length = end;
  }

  /**
   * Adds an entry in its stored form, where the checksum of key and value follows the value.
   *
   * @param key a buffer that begins with the key.
   * @param from start of the value in `source`.
   * @param to end of its checksum.
   * @returns false, and adds nothing, if the checksum does not match.
   */
  addStored(key: Buffer, keyBytes: number, source: Buffer, from: number, to: number): boolean {
    const at = this.#length;
    const keyAt = at + HEADER_BYTES;
    const valueAt = keyAt + keyBytes;
    const end = valueAt + to - from;
    const block = this.#blockOf(end);
    block[at] = CODES.put;
    block.writeUInt32LE(keyBytes, at + 1);
    block.writeUInt32LE(Math.max(0, to - from - CHECKSUM_BYTES), at + 5);
    copyRange(key, 0, keyBytes, block, keyAt);
    copyRange(source, from, to, block, valueAt);
    const isIntact =
      to - from >= CHECKSUM_BYTES &&
      entryCrc(block, keyAt, end - CHECKSUM_BYTES) === block.readUInt32LE(end - CHECKSUM_BYTES);
    if (isIntact) this.#length = end;
    return isIntact;
  }

  /** Adds an entry that a scan has decoded, unless it is deleted. */
  addDecoded(key: Uint8Array, value: Uint8Array | 'damaged' | undefined): void {
    if (value === 'damaged') this.add('damaged', key, NOTHING);
    else if (value !== undefined) this.add('put', key, value);
  }

  /** Moves the entries of another writer here. That one keeps its memory. */
  moveFrom(other: BlockWriter): void {
    other.#block?.copy(this.#blockOf(this.#length + other.#length), this.#length, 0, other.#length);
    this.#length += other.#length;
    other.#length = 0;
  }

  /** Returns the block and begins a new one, in `next` if given. */
  take(next?: Uint8Array<ArrayBuffer>): FilledBlock {
    const filled = { block: this.#block ?? this.#grow(0), length: this.#length };
    this.#block = next === undefined ? undefined : Buffer.from(next.buffer, next.byteOffset, next.length);
    this.#length = 0;
    return filled;
  }

  #blockOf(end: number): Block {
    return this.#block !== undefined && end <= this.#block.length ? this.#block : this.#grow(end);
  }

  #grow(minBytes: number): Block {
    const before = this.#block;
    const after = Buffer.allocUnsafeSlow(Math.max(this.#firstBytes, 2 * (before?.length ?? 0), minBytes)) as Block;
    before?.copy(after, 0, 0, this.#length);
    this.#block = after;
    return after;
  }
}

function copy(source: Uint8Array, target: Block, at: number): void {
  const { length } = source;
  if (length <= SHORT_BYTES) for (let i = 0; i < length; i++) target[at + i] = source[i]!;
  else target.set(source, at);
}

function copyRange(source: Buffer, from: number, to: number, target: Block, at: number): void {
  if (to - from <= SHORT_BYTES) for (let i = from; i < to; i++) target[at++] = source[i]!;
  else source.copy(target, at, from, to);
}

/** Where the entry at `at` ends, which may be beyond `bytes`. Undefined if even its header is incomplete. */
export function endOfEntry(bytes: Buffer, at: number): number | undefined {
  if (at + HEADER_BYTES > bytes.length) return undefined;
  return at + HEADER_BYTES + bytes.readUInt32LE(at + 1) + bytes.readUInt32LE(at + 5) + CHECKSUM_BYTES;
}

/** Iterates over the entries of a block. Its fields describe the current one. */
export class BlockReader implements DiskEntry {
  readonly bytes: Buffer;
  operation: BatchOperation = 'put';
  keyAt = 0;
  valueAt = 0;
  end = 0;
  #next = 0;

  constructor({ block, length }: FilledBlock) {
    this.bytes = Buffer.from(block.buffer, block.byteOffset, length);
  }

  /** Advances to the next entry; the first call moves to the first. @returns false at the end. */
  next(): boolean {
    if (this.#next === this.bytes.length) return false;
    this.seek(this.#next);
    return true;
  }

  /** The offset of the current entry. */
  get at(): number {
    return this.keyAt - HEADER_BYTES;
  }

  /** Moves to the entry at this offset. */
  seek(at: number): void {
    const { bytes } = this;
    this.operation = OPERATIONS[bytes[at]!]!;
    this.keyAt = at + HEADER_BYTES;
    this.valueAt = this.keyAt + bytes.readUInt32LE(at + 1);
    this.end = this.valueAt + bytes.readUInt32LE(at + 5);
    this.#next = this.end + CHECKSUM_BYTES;
  }

  get key(): Buffer {
    return this.bytes.subarray(this.keyAt, this.valueAt);
  }

  get value(): Buffer {
    return this.bytes.subarray(this.valueAt, this.end);
  }
}

/** The offsets of the last `put` or `delete` of each key in a block, in key order. */
export function lastChangesIn(filled: FilledBlock): Uint32Array {
  const reader = new BlockReader(filled);
  const { bytes } = reader;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  // Most keys differ within a few bytes, which is less work than a native call.
  const compareKeys = (a: number, b: number): number => {
    const lengthA = view.getUint32(a + 1, true);
    const lengthB = view.getUint32(b + 1, true);
    for (let i = HEADER_BYTES, end = i + Math.min(lengthA, lengthB); i < end; i++)
      if (bytes[a + i] !== bytes[b + i]) return bytes[a + i]! - bytes[b + i]!;
    return lengthA - lengthB;
  };
  let count = 0;
  while (reader.next()) if (reader.operation !== 'deleteRange') count++;
  const offsets = new Uint32Array(count);
  for (let i = 0, entry = new BlockReader(filled); entry.next(); )
    if (entry.operation !== 'deleteRange') offsets[i++] = entry.at;
  const sorted = mergeSort(offsets, compareKeys);
  let kept = 0;
  for (let i = 0; i < count; i++)
    if (i === count - 1 || compareKeys(sorted[i]!, sorted[i + 1]!) !== 0) sorted[kept++] = sorted[i]!;
  return sorted.subarray(0, kept);
}

/**
 * A stable sort that overwrites its input. V8's own works on copies in the heap, which survive collections and so make
 * the thread's young generation grow.
 */
function mergeSort(items: Uint32Array, compare: (a: number, b: number) => number): Uint32Array {
  const { length } = items;
  let from = items;
  let to: Uint32Array = new Uint32Array(length);
  for (let width = 1; width < length; width *= 2) {
    for (let start = 0; start < length; start += 2 * width) {
      const middle = Math.min(start + width, length);
      const end = Math.min(middle + width, length);
      for (let i = start, a = start, b = middle; i < end; i++)
        to[i] = b === end || (a < middle && compare(from[a]!, from[b]!) <= 0) ? from[a++]! : from[b++]!;
    }
    [from, to] = [to, from];
  }
  return from;
}
