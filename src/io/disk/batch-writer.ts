import { assert } from '../../lib/assert.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { RESERVED_FIRST_BYTE } from '../../lib/ports/disk.ts';
import { type BatchOperation, BlockWriter, CHECKSUM_BYTES, type FilledBlock } from './batch-block.ts';

/** A block is closed at this size, so that a large batch is never reallocated as a whole. */
const BLOCK_BYTES = 4 << 20;
/** Copying a shorter tail makes the flush faster, because a batch of one block takes one system call. */
const MIN_REFERENCED_BYTES = 1 << 20;
/** A larger batch copies no more tails: many at once would block the node. */
const MAX_COPYING_BYTES = 8 << 20;

/** A batch of changes for the WAL: the bytes of `parts`, then those of the block. */
export interface Batch extends FilledBlock {
  /** Closed blocks, and large values that are held by reference. Most batches have none. */
  readonly parts: readonly Uint8Array[];
  /** Including the parts. */
  readonly byteLength: number;
}

/** Accumulates the open batch, or staged changes. */
export class BatchWriter {
  readonly #block = new BlockWriter();
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  #count = 0;

  get byteLength(): number {
    return this.#block.length + this.#partBytes;
  }

  /** The number of changes. */
  get count(): number {
    return this.#count;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    assertOwn(key);
    if (tail === undefined || (tail.length < MIN_REFERENCED_BYTES && this.byteLength < MAX_COPYING_BYTES))
      this.add('put', key, value, tail);
    else this.addLarge(key, value, tail);
  }

  delete(key: Uint8Array): void {
    assertOwn(key);
    this.add('delete', key, NO_BYTES);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    assertOwn(from);
    this.add('deleteRange', from, to);
  }

  /** Moves the changes of another writer here. Only its last block is copied. */
  moveFrom(other: BatchWriter): void {
    if (other.#parts.length > 0) this.#addParts(this.#closeBlock());
    for (const part of other.#parts) this.#addParts(part);
    this.#block.moveFrom(other.#block);
    this.#count += other.#count;
    other.#reset();
    if (this.#block.length >= BLOCK_BYTES) this.#addParts(this.#closeBlock());
  }

  add(operation: BatchOperation, key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    this.#block.add(operation, key, value, tail);
    this.#count++;
    if (this.#block.length >= BLOCK_BYTES) this.#addParts(this.#closeBlock());
  }

  /** Adds a `put` whose value ends with `tail`, which must never change again. */
  addLarge(key: Uint8Array, value: Uint8Array, tail: Uint8Array): void {
    this.#block.add('put', key, value, undefined, tail.length);
    this.#count++;
    const closed = this.#closeBlock();
    this.#addParts(closed.subarray(0, -CHECKSUM_BYTES), tail, closed.subarray(-CHECKSUM_BYTES));
  }

  #closeBlock(): Uint8Array {
    const { block, length } = this.#block.take();
    return block.subarray(0, length);
  }

  #addParts(...parts: readonly Uint8Array[]): void {
    this.#parts.push(...parts);
    for (const { length } of parts) this.#partBytes += length;
  }

  /** Returns the batch and begins a new one, in the block `next` if given. */
  take(next?: Uint8Array<ArrayBuffer>): Batch {
    const { byteLength } = this;
    const { block, length } = this.#block.take(next);
    const batch = { block, length, parts: this.#parts, byteLength };
    this.#reset();
    return batch;
  }

  #reset(): void {
    this.#parts = [];
    this.#partBytes = 0;
    this.#count = 0;
  }
}

/** Asserts that the key is not reserved by the disk. */
function assertOwn(key: Uint8Array): void {
  assert(key.length > 0 && key[0] !== RESERVED_FIRST_BYTE, 'Cannot use a key: it is empty or reserved');
}

/** Yields the bytes [`from`, `to`) of a batch in order, in chunks of at most `maxBytes`. */
export function* chunksOf(batch: Batch, from: number, to: number, maxBytes: number): Generator<Uint8Array> {
  let start = 0;
  for (const part of [...batch.parts, batch.block.subarray(0, batch.length)]) {
    const end = Math.min(part.length, to - start);
    for (let at = Math.max(0, from - start); at < end; at += maxBytes)
      yield part.subarray(at, Math.min(at + maxBytes, end));
    start += part.length;
  }
}
