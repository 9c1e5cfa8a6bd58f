import { assert } from '../../lib/assert.ts';
import { poison } from '../../lib/poison.ts';
import {
  blocksPerPage,
  blockUnitsOf,
  MAX_BLOCK_BYTES,
  nextPageBytes,
  SIZE_CLASS_COUNT,
  sizeClassOf,
  UNIT_BYTES,
  unitOfBlock,
} from './size-classes.ts';

/**
 * A block: `page index × 65,536 + unit in the page`, less than 2^31; 0 for none. Refs are small integers to V8, so
 * tables of them contain no pointers that the garbage collector would have to follow.
 */
export type BlockRef = number;

export const NO_BLOCK: BlockRef = 0;

/** A ref has 15 bits for the page index: about 32 GiB of pages. */
const MAX_PAGES = 1 << 15;
/**
 * One in 128 pages is reserved for blocks that must be stored even when the slab is full: tombstones and moved blocks.
 */
const RESERVE_SHIFT = 7;
const PAGE_SHIFT = 16;
const UNIT_MASK = 0xffff;
const NO_LIST = -1;
/** Pages returned to the OS per event-loop iteration: about 4 ms. */
const RELEASED_PER_STEP = 128;

/** Up to a mebibyte, divided into blocks of one size. Only `Slab` changes the fields; other code reads and writes blocks. */
export class SlabPage {
  readonly bytes: Buffer;
  /** The same memory in units of 4 and 8 bytes, in this machine's byte order. It never leaves the process. */
  readonly words: Uint32Array;
  readonly doubles: Float64Array;
  sizeClass = 0;
  /** The number of blocks. */
  capacity = 0;
  /** Blocks allocated now. */
  used = 0;
  /** Blocks below this index have been allocated at least once; the rest of the page is untouched. */
  fresh = 0;
  /** Unit of the first block in the free list, whose first word has the unit of the next one. 0 ends the list. */
  freeUnit = 0;
  /** Index in the class's list of pages with free blocks; -1 if the page is full or being evacuated. */
  listedAt = NO_LIST;
  /** No new blocks are allocated in a page that is being evacuated. */
  isEvacuating = false;

  constructor(bytes: number) {
    this.bytes = Buffer.allocUnsafeSlow(bytes);
    this.words = new Uint32Array(this.bytes.buffer, this.bytes.byteOffset, bytes / 4);
    this.doubles = new Float64Array(this.bytes.buffer, this.bytes.byteOffset, bytes / 8);
  }

  /**
   * Frees the memory at once, by detaching it. The garbage collector may not run for hours: an idle node whose keys
   * have all expired would keep the memory.
   */
  release(): void {
    (this.bytes.buffer as ArrayBuffer).transfer(0);
  }
}

/**
 * Allocates blocks of 32 bytes to 32 KiB outside the JavaScript heap.
 *
 *     page, class of 96-byte blocks       freeUnit ──┐
 *     ┌────┬────────┬────────┬────────┬────────┬─────────    ▼
 *     │ 16 │ block  │ freed ●──▶ 0   │ block  │ freed ●──▶ (the one before) … untouched
 *     └────┴────────┴────────┴────────┴────────┴─────────
 *
 * A page has blocks of one size class and a free list of its own, so an allocation takes a few memory accesses. A page
 * is freed as soon as its last block is; one empty page, or a few, are kept in reserve. Fragmentation (many pages, each nearly
 * empty) is undone by moving blocks: see `choosePagesToEvacuate`.
 */
export class Slab {
  readonly #pages: (SlabPage | undefined)[] = [];
  readonly #freeIndexes: number[] = [];
  /** For each class, the indexes of its pages with free blocks, excluding those being evacuated. */
  readonly #partialPages: number[][] = Array.from({ length: SIZE_CLASS_COUNT }, () => []);
  /** For each class, the number of free blocks in those pages. */
  readonly #freeBlocks = new Uint32Array(SIZE_CLASS_COUNT);
  /** For each class, the bytes of all its pages. */
  readonly #classBytes = new Float64Array(SIZE_CLASS_COUNT);
  /** Oldest first. */
  readonly #spares: SlabPage[] = [];
  readonly #maxSpares: number;
  /** Pages of a cleared slab that await release or reuse. */
  #cleared: SlabPage[] = [];
  #usedBytes = 0;
  #reservedBytes = 0;
  #pageCount = 0;
  #evacuatingCount = 0;
  /**
   * Whether evacuation may pay off. Set when a block is freed in a class whose free blocks add up to a page, or while
   * the slab is full; nothing else creates a new candidate page.
   */
  #isSparse = false;
  readonly #maxPages: number;

  /** @param maxSpares how many empty pages are kept in reserve. */
  constructor(maxPages = MAX_PAGES, maxSpares = 1) {
    this.#maxPages = maxPages;
    this.#maxSpares = maxSpares;
  }

  /** Whether there are pages left for more values. */
  get hasSpace(): boolean {
    return this.#pageCount < this.#maxPages - (this.#maxPages >> RESERVE_SHIFT);
  }

  /** Bytes of all allocated blocks. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Bytes of all pages, including those without blocks. */
  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /** Allocates a block of at least `bytes`, up to 32 KiB. Its content is undefined. */
  allocate(bytes: number): BlockRef {
    assert(bytes <= MAX_BLOCK_BYTES, 'Cannot allocate a block: it would be larger than 32 KiB');
    return this.#allocateIn(sizeClassOf(bytes));
  }

  /** Frees a block. Its ref and all offsets into it become invalid. */
  free(ref: BlockRef): void {
    const index = ref >>> PAGE_SHIFT;
    const unit = ref & UNIT_MASK;
    const page = this.#pages[index];
    assert(page !== undefined && page.used > 0, 'Cannot free a block: its page holds none');
    const bytes = blockUnitsOf(page.sizeClass) * UNIT_BYTES;
    poison(page.bytes, unit * UNIT_BYTES, unit * UNIT_BYTES + bytes);
    page.words[unit << 2] = page.freeUnit;
    page.freeUnit = unit;
    page.used--;
    this.#usedBytes -= bytes;
    if (!page.isEvacuating) this.#freeBlocks[page.sizeClass]!++;
    this.#isSparse ||= this.#freeBlocks[page.sizeClass]! >= blocksPerPage(page.sizeClass) || !this.hasSpace;
    if (page.used === 0) this.#removePage(index, page);
    else if (page.listedAt === NO_LIST && !page.isEvacuating) this.#list(index, page);
  }

  lengthOf(ref: BlockRef): number {
    return blockUnitsOf(this.pageOf(ref).sizeClass) * UNIT_BYTES;
  }

  pageOf(ref: BlockRef): SlabPage {
    return this.#pages[ref >>> PAGE_SHIFT]!;
  }

  /**
   * Whether to reuse the block for `bytes`: it has the right size class, or it is larger and there are no pages left.
   */
  fits(ref: BlockRef, bytes: number): boolean {
    if (bytes > MAX_BLOCK_BYTES) return false;
    const { sizeClass } = this.#pages[ref >>> PAGE_SHIFT]!;
    const needed = sizeClassOf(bytes);
    return sizeClass === needed || (sizeClass > needed && !this.hasSpace);
  }

  /**
   * Chooses pages to evacuate, emptiest first, while the rest of their class can hold their blocks. It chooses only
   * pages that are at most half full, unless the slab is full. The owner of the refs then calls `move` for each block
   * with `isEvacuating`, which frees the pages. Call this often: it also releases the pages left by `clear`.
   *
   * @returns how many pages are being evacuated now.
   */
  choosePagesToEvacuate(): number {
    this.#releaseCleared();
    if (this.#isSparse) {
      this.#isSparse = false;
      for (let sizeClass = 0; sizeClass < SIZE_CLASS_COUNT; sizeClass++) this.#choosePagesToEvacuateOf(sizeClass);
    }
    return this.#evacuatingCount;
  }

  /** Pages chosen that are not empty yet. */
  get evacuatingCount(): number {
    return this.#evacuatingCount;
  }

  isEvacuating(ref: BlockRef): boolean {
    return this.#pages[ref >>> PAGE_SHIFT]!.isEvacuating;
  }

  /** Moves a block to another page and frees the old one. @returns the new ref. */
  move(ref: BlockRef): BlockRef {
    const from = this.pageOf(ref);
    const length = blockUnitsOf(from.sizeClass) * UNIT_BYTES;
    const moved = this.#allocateIn(from.sizeClass);
    const start = byteOffset(ref);
    from.bytes.copy(this.pageOf(moved).bytes, byteOffset(moved), start, start + length);
    this.free(ref);
    return moved;
  }

  /** Frees all blocks. The memory of a large slab is released over several event-loop iterations. */
  clear(): void {
    for (const page of this.#pages) if (page !== undefined) this.#cleared.push(page);
    this.#cleared.push(...this.#spares);
    this.#releaseCleared();
    this.#pages.length = 0;
    this.#freeIndexes.length = 0;
    for (const partial of this.#partialPages) partial.length = 0;
    this.#freeBlocks.fill(0);
    this.#classBytes.fill(0);
    this.#spares.length = 0;
    this.#usedBytes = 0;
    this.#pageCount = 0;
    this.#evacuatingCount = 0;
  }

  #releaseCleared(): void {
    if (this.#cleared.length > 0) for (const page of this.#cleared.splice(-RELEASED_PER_STEP)) this.#release(page);
  }

  #release(page: SlabPage): void {
    this.#reservedBytes -= page.bytes.length;
    page.release();
  }

  #choosePagesToEvacuateOf(sizeClass: number): void {
    let free = this.#freeBlocks[sizeClass]!;
    if (free < blocksPerPage(sizeClass)) return;
    const fullness = (index: number): number => this.#pages[index]!.used / this.#pages[index]!.capacity;
    const candidates = this.#partialPages[sizeClass]!.filter(index => fullness(index) <= (this.hasSpace ? 0.5 : 1));
    for (const index of candidates.sort((a, b) => fullness(a) - fullness(b))) {
      const page = this.#pages[index]!;
      if (free < page.capacity) continue;
      free -= page.capacity;
      this.#unlist(index, page);
      this.#freeBlocks[sizeClass]! -= page.capacity - page.used;
      page.isEvacuating = true;
      this.#evacuatingCount++;
    }
  }

  #allocateIn(sizeClass: number): BlockRef {
    const partial = this.#partialPages[sizeClass]!;
    const index = partial.length > 0 ? partial[partial.length - 1]! : this.#addPage(sizeClass);
    const page = this.#pages[index]!;
    let unit = page.freeUnit;
    if (unit !== 0) {
      page.freeUnit = page.words[unit << 2]!;
    } else {
      unit = unitOfBlock(sizeClass, page.fresh);
      page.fresh++;
    }
    page.used++;
    this.#freeBlocks[sizeClass]!--;
    this.#usedBytes += blockUnitsOf(sizeClass) * UNIT_BYTES;
    if (page.used === page.capacity) this.#unlist(index, page);
    return (index << PAGE_SHIFT) | unit;
  }

  #addPage(sizeClass: number): number {
    const index = this.#freeIndexes.pop() ?? this.#pages.length;
    assert(index < this.#maxPages, 'Cannot allocate a block: all pages are in use');
    const page = this.#takePage(nextPageBytes(this.#classBytes[sizeClass]!));
    page.sizeClass = sizeClass;
    page.capacity = blocksPerPage(sizeClass, page.bytes.length);
    page.used = 0;
    page.fresh = 0;
    page.freeUnit = 0;
    page.isEvacuating = false;
    this.#pages[index] = page;
    this.#pageCount++;
    this.#classBytes[sizeClass]! += page.bytes.length;
    this.#freeBlocks[sizeClass]! += page.capacity;
    this.#list(index, page);
    return index;
  }

  #takePage(bytes: number): SlabPage {
    const spareAt = this.#spares.findLastIndex(page => page.bytes.length === bytes);
    if (spareAt >= 0) return this.#spares.splice(spareAt, 1)[0]!;
    if (this.#cleared.at(-1)?.bytes.length === bytes) return this.#cleared.pop()!;
    this.#reservedBytes += bytes;
    return new SlabPage(bytes);
  }

  #removePage(index: number, page: SlabPage): void {
    if (page.isEvacuating) this.#evacuatingCount--;
    else this.#freeBlocks[page.sizeClass]! -= page.capacity;
    this.#classBytes[page.sizeClass]! -= page.bytes.length;
    if (page.listedAt !== NO_LIST) this.#unlist(index, page);
    this.#pages[index] = undefined;
    this.#freeIndexes.push(index);
    this.#pageCount--;
    if (this.#spares.push(page) > this.#maxSpares) this.#release(this.#spares.shift()!);
  }

  #list(index: number, page: SlabPage): void {
    const partial = this.#partialPages[page.sizeClass]!;
    page.listedAt = partial.length;
    partial.push(index);
  }

  #unlist(index: number, page: SlabPage): void {
    const partial = this.#partialPages[page.sizeClass]!;
    const last = partial.pop()!;
    if (last !== index) {
      partial[page.listedAt] = last;
      this.#pages[last]!.listedAt = page.listedAt;
    }
    page.listedAt = NO_LIST;
  }
}

export function byteOffset(ref: BlockRef): number {
  return (ref & UNIT_MASK) << 4;
}

/** Index of a block in its page's `words`. */
export function wordOffset(ref: BlockRef): number {
  return (ref & UNIT_MASK) << 2;
}

/** Index of a block in its page's `doubles`. */
export function doubleOffset(ref: BlockRef): number {
  return (ref & UNIT_MASK) << 1;
}
