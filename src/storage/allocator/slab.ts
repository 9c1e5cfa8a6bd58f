import { assert } from '../../lib/assert.ts';
import { blockBytesOf, MAX_BLOCK_BYTES, MIN_PAGE_BYTES, nextPageBytes, sizeClassOf } from './size-classes.ts';
import { type BlockRef, SlabPage } from './slab-page.ts';

/**
 * At this many `filledPages` a keyspace counts as having reached `maxmemory`. Refs can name twice as many pages, which
 * leaves a reserve for fragmentation and for writes that cannot be refused.
 */
export const MAX_PAGES = 1 << 15;
const ADDRESSABLE_PAGES = 1 << 16;
const PAGE_SHIFT = 16;

/** A growing table or leaf passes through the size classes, and may be alone in each. So empty pages are soon reused. */
export const SPARE_PAGES = 4;
/** Returned to the OS per event-loop iteration: a few milliseconds. */
const RELEASED_BYTES_PER_STEP = 32 << 20;

/** Defragmentation starts when it would free this share of the used bytes, and at least `MIN_WASTED_BYTES`. */
const WASTED_SHARE = 1 / 16;
const MIN_WASTED_BYTES = 64 << 10;
/** Above this share, and `URGENT_BYTES`, it works `URGENT_EFFORT` times as fast, to keep pace with writes. */
const URGENT_SHARE = 1 / 10;
const URGENT_BYTES = 4 << 20;
const URGENT_EFFORT = 32;
/** Moving a small block costs as much as visiting this many refs, or as copying this many bytes. */
const VISITS_PER_MOVE = 8;
const BYTES_PER_MOVE = 512;
const VISITS_PER_CALL = 64;

/** The pages with blocks of one size. */
class SizeClass {
  /** Those with free blocks, unless they are being evacuated. */
  readonly partial: SlabPage[] = [];
  readonly blockBytes: number;
  /** The blocks of all pages, and how many of them are allocated. */
  capacity = 0;
  used = 0;

  constructor(blockBytes: number) {
    this.blockBytes = blockBytes;
  }

  list(page: SlabPage): void {
    page.listedAt = this.partial.push(page) - 1;
  }

  unlist(page: SlabPage): void {
    const last = this.partial.pop()!;
    if (last === page) return;
    this.partial[page.listedAt] = last;
    last.listedAt = page.listedAt;
  }
}

/**
 * Allocates blocks of 32 bytes to 256 KiB outside the JavaScript heap.
 *
 * A page has blocks of one size class and a free list of its own, so an allocation takes a few memory accesses. A page
 * is freed as soon as its last block is. Fragmentation (many pages, each partly empty) is undone by moving blocks: see
 * `defragment`.
 */
export class Slab {
  readonly #pages: (SlabPage | undefined)[] = [undefined];
  readonly #freeIndexes: number[] = [];
  readonly #classes: (SizeClass | undefined)[] = [];
  /** Empty pages that await reuse or release, oldest first. */
  readonly #spares: SlabPage[] = [];
  #usedBytes = 0;
  #reservedBytes = 0;
  /** What may still be returned to the OS until the next `releaseSpares`. */
  #releasableBytes = RELEASED_BYTES_PER_STEP;
  #evacuatingCount = 0;
  /** Whether a block has been freed since the last `defragment`. */
  #hasFreed = false;
  /** What the current `defragment` may still spend, in moves of small blocks. */
  #movesLeft = 0;

  /** Bytes of all allocated blocks. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Bytes of all pages, including those without blocks. */
  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /** The number of pages, less their share of free memory. */
  get filledPages(): number {
    return (this.#pageCount() * this.#usedBytes) / Math.max(1, this.#reservedBytes);
  }

  /** False when half of the reserve above `MAX_PAGES` is gone. The rest is for tombstones and moved blocks. */
  get hasSpace(): boolean {
    return this.#pageCount() < (MAX_PAGES + ADDRESSABLE_PAGES) / 2;
  }

  #pageCount(): number {
    return this.#pages.length - 1 - this.#freeIndexes.length;
  }

  /** The pages that `defragment` has yet to empty. */
  get evacuatingCount(): number {
    return this.#evacuatingCount;
  }

  /** Allocates a block of at least `bytes`. Its content is undefined. */
  allocate(bytes: number): BlockRef {
    assert(bytes <= MAX_BLOCK_BYTES, 'Cannot allocate a block: it would be larger than 256 KiB');
    const index = sizeClassOf(bytes);
    this.#classes[index] ??= new SizeClass(blockBytesOf(index));
    const sizeClass = this.#classes[index];
    const { partial } = sizeClass;
    const page = partial.length > 0 ? partial[partial.length - 1]! : this.#addPage(index);
    const ref = page.allocate();
    sizeClass.used++;
    this.#usedBytes += page.blockBytes;
    if (page.used === page.capacity) partial.pop();
    return ref;
  }

  /** Frees a block. Its ref and all offsets into it become invalid. */
  free(ref: BlockRef): void {
    const page = this.#pages[ref >>> PAGE_SHIFT];
    assert(page !== undefined, 'Cannot free a block: its page holds none');
    const sizeClass = this.#classes[page.sizeClass]!;
    if (page.used === page.capacity) sizeClass.list(page);
    page.free(ref);
    sizeClass.used--;
    this.#usedBytes -= page.blockBytes;
    this.#hasFreed = true;
    if (page.used === 0) this.#removePage(page);
  }

  pageOf(ref: BlockRef): SlabPage {
    return this.#pages[ref >>> PAGE_SHIFT]!;
  }

  lengthOf(ref: BlockRef): number {
    return this.#pages[ref >>> PAGE_SHIFT]!.blockBytes;
  }

  /** Whether the block has the size class for `bytes`. */
  fits(ref: BlockRef, bytes: number): boolean {
    return this.#pages[ref >>> PAGE_SHIFT]!.sizeClass === sizeClassOf(bytes);
  }

  /** Moves as much of a block as fits to a new one of at least `bytes`, and frees the old one. */
  reallocate(ref: BlockRef, bytes: number): BlockRef {
    const moved = this.allocate(bytes);
    const [from, to] = [this.pageOf(ref), this.pageOf(moved)];
    const start = from.byteOffset(ref);
    from.bytes.copy(to.bytes, to.byteOffset(moved), start, start + Math.min(from.blockBytes, to.blockBytes));
    this.free(ref);
    return moved;
  }

  /** Moves the block if its page is being evacuated. @returns its ref. */
  relocate(ref: BlockRef): BlockRef {
    const { isEvacuating, blockBytes } = this.#pages[ref >>> PAGE_SHIFT]!;
    if (!isEvacuating) return ref;
    this.#movesLeft -= Math.ceil(blockBytes / BYTES_PER_MOVE);
    return this.reallocate(ref, blockBytes);
  }

  /**
   * One step of returning memory to the OS: releases spare pages, and evacuates the emptiest ones. Call this often.
   *
   * @param budget how many small blocks to move, unless much memory is wasted.
   * @param visit must `relocate` the next `count` refs, in a cycle through all of them. Only their owner can find them.
   * @returns whether pages were being evacuated.
   */
  defragment(budget: number, visit: (count: number) => void): boolean {
    this.releaseSpares(this.#hasFreed ? SPARE_PAGES : 0);
    if (!this.#hasFreed && this.#evacuatingCount === 0) return false;
    this.#hasFreed = false;
    const wastedBytes = this.#classes.reduce((sum, each) => sum + this.#wastedBytesOf(each!), 0);
    if (this.#evacuatingCount === 0 && wastedBytes > Math.max(WASTED_SHARE * this.#usedBytes, MIN_WASTED_BYTES))
      for (const sizeClass of this.#classes) if (sizeClass !== undefined) this.#choosePagesToEvacuate(sizeClass);
    if (this.#evacuatingCount === 0) return false;
    const isUrgent = wastedBytes > Math.max(URGENT_SHARE * this.#usedBytes, URGENT_BYTES);
    this.#movesLeft = isUrgent ? URGENT_EFFORT * budget : budget;
    for (; this.#movesLeft > 0 && this.#evacuatingCount > 0; this.#movesLeft -= VISITS_PER_CALL / VISITS_PER_MOVE)
      visit(VISITS_PER_CALL);
    return true;
  }

  /** Frees all blocks. `defragment` releases the rest of a large slab's memory. */
  clear(): void {
    for (const page of this.#pages) if (page !== undefined) this.#spares.push(page);
    this.releaseSpares();
    this.#pages.length = 1;
    this.#freeIndexes.length = 0;
    this.#classes.length = 0;
    this.#usedBytes = 0;
    this.#evacuatingCount = 0;
  }

  /** Bytes of the free blocks beyond the one page that a class needs for its growth. */
  #wastedBytesOf(sizeClass: SizeClass): number {
    return Math.max(0, (sizeClass.capacity - sizeClass.used) * sizeClass.blockBytes - this.#nextPageBytes(sizeClass));
  }

  #nextPageBytes({ blockBytes, used }: SizeClass): number {
    return nextPageBytes(blockBytes, used * blockBytes, this.#usedBytes);
  }

  /**
   * Chooses the emptiest pages, until the others would have no waste. The last one may be left over from when the class
   * was larger: its blocks then move to new, smaller pages.
   */
  #choosePagesToEvacuate(sizeClass: SizeClass): void {
    let wastedBytes = this.#wastedBytesOf(sizeClass);
    for (const page of sizeClass.partial.toSorted((a, b) => a.used / a.capacity - b.used / b.capacity)) {
      if (wastedBytes <= 0) return;
      wastedBytes -= page.capacity * page.blockBytes;
      sizeClass.unlist(page);
      page.isEvacuating = true;
      this.#evacuatingCount++;
    }
  }

  #addPage(classIndex: number): SlabPage {
    const sizeClass = this.#classes[classIndex]!;
    const index = this.#freeIndexes.pop() ?? this.#pages.length;
    assert(index < ADDRESSABLE_PAGES, 'Cannot allocate a block: all pages are in use');
    const page = this.#takePage(this.#nextPageBytes(sizeClass));
    page.format(index, classIndex);
    this.#pages[index] = page;
    sizeClass.capacity += page.capacity;
    sizeClass.list(page);
    return page;
  }

  #takePage(bytes: number): SlabPage {
    // The first pages of most classes differ slightly in size.
    const maxBytes = Math.max(bytes, MIN_PAGE_BYTES);
    const spareAt = this.#spares.findLastIndex(({ bytes: { length } }) => length >= bytes && length <= maxBytes);
    if (spareAt >= 0) return this.#spares.splice(spareAt, 1)[0]!;
    this.releaseSpares(SPARE_PAGES);
    this.#reservedBytes += bytes;
    return new SlabPage(bytes);
  }

  #removePage(page: SlabPage): void {
    const sizeClass = this.#classes[page.sizeClass]!;
    if (page.isEvacuating) this.#evacuatingCount--;
    else sizeClass.unlist(page);
    sizeClass.capacity -= page.capacity;
    this.#pages[page.index] = undefined;
    this.#freeIndexes.push(page.index);
    // When blocks are freed in random order, nearly all pages become empty at the same time.
    if (this.#spares.push(page) > SPARE_PAGES && this.#releasableBytes > 0) this.#releaseOldestSpare();
  }

  /** One step of returning empty pages to the OS. */
  releaseSpares(keptCount = 0): void {
    this.#releasableBytes = RELEASED_BYTES_PER_STEP;
    while (this.#spares.length > keptCount && this.#releasableBytes > 0) this.#releaseOldestSpare();
  }

  #releaseOldestSpare(): void {
    const page = this.#spares.shift()!;
    this.#reservedBytes -= page.bytes.length;
    this.#releasableBytes -= page.bytes.length;
    page.release();
  }
}
