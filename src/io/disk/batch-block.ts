import { free } from '../../lib/own-bytes.ts';
import type { DiskEntry } from '../../lib/ports/disk.ts';
import { entryCrc } from './entry-crc.ts';

/**
 * The format of a batch of changes and of a chunk of entries, in the WAL, in tables and between threads.
 * It is one block of memory, in which each entry is
 *
 *     operation (1 byte) · key length (4) · value length (4) · key · value · CRC-32 of all these (4)
 *
 * Numbers are little-endian. The checksum is 0 in the WAL.
 * In a `deleteRange` the key is the start of the range and the value its end. Only archives have `chunked`.
 */
export type BatchOperation = 'put' | 'delete' | 'deleteRange' | 'damaged' | 'chunked';

/** The index is the operation's code on disk. */
const OPERATIONS: readonly BatchOperation[] = ['put', 'delete', 'deleteRange', 'damaged', 'chunked'];
const CODES = { put: 0, delete: 1, deleteRange: 2, damaged: 3, chunked: 4 } as const satisfies Record<
  BatchOperation,
  number
>;

export const HEADER_BYTES = 9;
export const CHECKSUM_BYTES = 4;
const MIN_BYTES = 64 << 10;
/** Up to this size a loop is faster than `set`. */
const SHORT_BYTES = 32;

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

  /**
   * @param tail the end of the value.
   * @param omittedBytes how much of the value follows that, and is kept elsewhere (`BatchWriter`).
   */
  add(operation: BatchOperation, key: Uint8Array, value: Uint8Array, tail?: Uint8Array, omittedBytes = 0): void {
    const keyBytes = key.length;
    const valueBytes = value.length + (tail?.length ?? 0);
    let at = this.#length;
    const end = at + HEADER_BYTES + keyBytes + valueBytes + CHECKSUM_BYTES;
    const block = this.#blockOf(end);
    block[at] = CODES[operation];
    block.writeUInt32LE(keyBytes, at + 1);
    block.writeUInt32LE(valueBytes + omittedBytes, at + 5);
    at += HEADER_BYTES;
    copy(key, block, at);
    copy(value, block, at + keyBytes);
    if (tail !== undefined) block.set(tail, at + keyBytes + value.length);
    // A reused block may hold stale data here, which must not reach the disk.
    block.writeUInt32LE(0, end - CHECKSUM_BYTES);
    this.#length = end;
  }

  addEntry({ bytes, at, byteLength }: BlockReader): void {
    this.#length += bytes.copy(this.#blockOf(this.#length + byteLength), this.#length, at, at + byteLength);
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

  /** Like `take`, but the block is only valid until the next entry is added. */
  takeBorrowed(): FilledBlock {
    return this.take(this.#block);
  }

  #blockOf(end: number): Block {
    return this.#block !== undefined && end <= this.#block.length ? this.#block : this.#grow(end);
  }

  #grow(minBytes: number): Block {
    const before = this.#block;
    const after = Buffer.allocUnsafeSlow(Math.max(this.#firstBytes, 2 * (before?.length ?? 0), minBytes)) as Block;
    if (before !== undefined) {
      before.copy(after, 0, 0, this.#length);
      free(before);
    }
    this.#block = after;
    return after;
  }
}

function copy(source: Uint8Array, target: Block, at: number): void {
  const { length } = source;
  if (length <= SHORT_BYTES) for (let i = 0; i < length; i++) target[at + i] = source[i]!;
  else target.set(source, at);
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
    if (this.#next >= this.bytes.length) return false;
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

  get byteLength(): number {
    return this.#next - this.at;
  }

  /** Compares the current key with `other[from, to)`. Most differ within a few bytes, before a native call would pay. */
  compareKey(other: Uint8Array, from = 0, to = other.length): number {
    const { bytes, keyAt, valueAt } = this;
    for (let i = 0, end = Math.min(valueAt - keyAt, to - from); i < end; i++)
      if (bytes[keyAt + i] !== other[from + i]) return bytes[keyAt + i]! - other[from + i]!;
    return valueAt - keyAt - (to - from);
  }

  get isIntact(): boolean {
    return entryCrc(this.bytes, this.at, this.end) === this.bytes.readUInt32LE(this.end);
  }

  setChecksum(): void {
    this.bytes.writeUInt32LE(entryCrc(this.bytes, this.at, this.end), this.end);
  }

  markDamaged(): void {
    this.operation = 'damaged';
    this.bytes[this.at] = CODES.damaged;
  }
}
