import { bufferView, markReused } from '../../lib/own-bytes.ts';
import { poison } from '../../lib/poison.ts';
import { blockBytesOf, MAX_BLOCKS_PER_PAGE } from './size-classes.ts';

/**
 * A block: `page index × 65,536 + block index`, an unsigned 32-bit integer; 0 for none. Tables of refs contain no
 * pointers that the garbage collector would have to follow.
 */
export type BlockRef = number;

export const NO_BLOCK: BlockRef = 0;
/** No page has the index 0, so a table of refs may give lower numbers its own meaning. */
export const FIRST_BLOCK: BlockRef = MAX_BLOCKS_PER_PAGE;

const BLOCK_MASK = 0xffff;

/**
 * A piece of memory that is divided into blocks of one size. Only `Slab` changes it; other code reads and writes blocks.
 *
 *                          #firstFree ──┐
 *     ┌────────┬────────┬────────┬──────▼─┬────────┬───────────────┐
 *     │ block  │ freed ◀─────────── freed │ block  │ untouched     │
 *     └────────┴────────┴────────┴────────┴────────┴───────────────┘
 */
export class SlabPage {
  readonly bytes: Buffer;
  /** The same memory in units of 4 and 8 bytes, in this machine's byte order. It never leaves the process. */
  readonly words: Uint32Array;
  readonly doubles: Float64Array;
  /** A cache of `bytes.buffer`, which is slow. */
  readonly #memory: ArrayBufferLike;
  index = 0;
  sizeClass = 0;
  blockBytes = 0;
  /** The number of blocks. */
  capacity = 0;
  /** Blocks allocated now. */
  used = 0;
  /** Its index in the class's list of pages with free blocks, while it is in that list. */
  listedAt = 0;
  /** No new blocks are allocated in a page that is being evacuated. */
  isEvacuating = false;
  /** Blocks below this index have been allocated at least once. */
  #touched = 0;
  /** The head of the free list. The first word of a free block has the index of the next one. */
  #firstFree = 0;

  constructor(bytes: number) {
    this.bytes = Buffer.allocUnsafeSlow(bytes);
    this.words = new Uint32Array(this.bytes.buffer, 0, bytes / 4);
    this.doubles = new Float64Array(this.bytes.buffer, 0, bytes / 8);
    this.#memory = this.bytes.buffer;
    markReused(this.#memory);
  }

  view(start: number, length: number): Buffer {
    return bufferView(this.#memory, start, length);
  }

  /** The index of a block in `bytes`. */
  byteOffset(ref: BlockRef): number {
    return (ref & BLOCK_MASK) * this.blockBytes;
  }

  /** The index of a block in `words`. */
  wordOffset(ref: BlockRef): number {
    return ((ref & BLOCK_MASK) * this.blockBytes) >> 2;
  }

  /** The index of a block in `doubles`. */
  doubleOffset(ref: BlockRef): number {
    return ((ref & BLOCK_MASK) * this.blockBytes) >> 3;
  }

  /** Divides the page into free blocks. */
  format(index: number, sizeClass: number): void {
    this.index = index;
    this.sizeClass = sizeClass;
    this.blockBytes = blockBytesOf(sizeClass);
    this.capacity = Math.floor(this.bytes.length / this.blockBytes);
    this.used = 0;
    this.isEvacuating = false;
    this.#touched = 0;
  }

  /** The page must not be full. */
  allocate(): BlockRef {
    let block = this.#firstFree;
    if (this.used++ === this.#touched) block = this.#touched++;
    else this.#firstFree = this.words[this.wordOffset(block)]! & BLOCK_MASK;
    return this.index * MAX_BLOCKS_PER_PAGE + block;
  }

  free(ref: BlockRef): void {
    const start = this.byteOffset(ref);
    poison(this.bytes, start, start + this.blockBytes);
    this.words[start >> 2] = this.#firstFree;
    this.#firstFree = ref & BLOCK_MASK;
    this.used--;
  }

  /**
   * Frees the memory at once, by detaching it. The garbage collector may not run for hours: an idle node whose keys
   * have all expired would keep the memory.
   */
  release(): void {
    (this.bytes.buffer as ArrayBuffer).transfer(0);
  }
}
