import { assert } from '../../../lib/assert.ts';
import { type BlockRef, byteOffset, NO_BLOCK, Slab } from '../../../store/memory/slab.ts';

/** Identifies a page for its whole lifetime. Numbers start at 1. */
export type PageNumber = number;

export const NO_PAGE: PageNumber = 0;

export type PageKind = 'leaf' | 'inner' | 'large';

/** The values of `#kinds`. */
const FREE = 0;
const LEAF = 1;
const INNER = 2;
const LARGE = 3;
const KINDS = [undefined, 'leaf', 'inner', 'large'] as const;

const FIRST_CAPACITY = 64;

/** A growing leaf passes through the size classes, and may be alone in each. So empty slab pages are soon reused. */
const SPARE_PAGES = 4;

/**
 * Maps page numbers to memory. Tree nodes are relocatable slab blocks. An overflow page (`large`) is an immutable Buffer
 * with one key or value. This class does not interpret the content of pages.
 */
export class PageMemory {
  readonly slab = new Slab(undefined, SPARE_PAGES);
  #blocks = new Uint32Array(FIRST_CAPACITY);
  #kinds = new Uint8Array(FIRST_CAPACITY);
  #large = new Map<PageNumber, Buffer>();
  #largeBytes = 0;
  /** Unused numbers below `end`. Undefined while pages are being restored, and recomputed on the next allocation. */
  #free: PageNumber[] | undefined = [];
  #end = 1;
  #nextToCompact = 1;

  /** One more than the highest page number. */
  get end(): PageNumber {
    return this.#end;
  }

  get usedBytes(): number {
    return this.slab.usedBytes + this.#largeBytes;
  }

  get reservedBytes(): number {
    return this.slab.reservedBytes + this.#largeBytes + this.#blocks.byteLength + this.#kinds.byteLength;
  }

  /** Undefined if there is no such page. */
  kindOf(page: PageNumber): PageKind | undefined {
    return KINDS[this.#kinds[page] ?? FREE];
  }

  isInner(page: PageNumber): boolean {
    return this.#kinds[page] === INNER;
  }

  /** A node's block. It may move on the next change or compaction. */
  blockOf(page: PageNumber): BlockRef {
    return this.#blocks[page]!;
  }

  largeAt(page: PageNumber): Buffer {
    const element = this.#large.get(page);
    assert(element !== undefined, 'Cannot read a large element: its page is missing');
    return element;
  }

  /** Allocates a page number for `addNode` or `addLarge`. */
  takeNumber(): PageNumber {
    this.#free ??= this.#findFree();
    const page = this.#free.pop() ?? this.#end;
    this.#reach(page);
    return page;
  }

  /** Allocates an uninitialized block for a new page. */
  addNode(page: PageNumber, kind: 'leaf' | 'inner', bytes: number): void {
    this.#kinds[page] = kind === 'leaf' ? LEAF : INNER;
    this.#blocks[page] = this.slab.allocate(bytes);
  }

  /** Adds an overflow page, which takes ownership of the Buffer. */
  addLarge(page: PageNumber, element: Buffer): void {
    this.#kinds[page] = LARGE;
    this.#large.set(page, element);
    this.#largeBytes += element.buffer.byteLength;
  }

  /** Reserves a given page number. Skipped numbers become free. */
  restoreNumber(page: PageNumber): void {
    this.#free = undefined;
    this.#reach(page);
  }

  /** Points a node at another block, and frees its old one. */
  replaceBlock(page: PageNumber, block: BlockRef): void {
    this.slab.free(this.#blocks[page]!);
    this.#blocks[page] = block;
  }

  /** Moves a node's content to a block of at least this size. */
  resize(page: PageNumber, bytes: number): void {
    const from = this.#blocks[page]!;
    const to = this.slab.allocate(bytes);
    const start = byteOffset(from);
    const length = Math.min(this.slab.lengthOf(from), this.slab.lengthOf(to));
    this.slab.pageOf(from).bytes.copy(this.slab.pageOf(to).bytes, byteOffset(to), start, start + length);
    this.replaceBlock(page, to);
  }

  /** Moves a block from one page number to another, and frees the first number. */
  moveNode(from: PageNumber, to: PageNumber): void {
    this.replaceBlock(to, this.#blocks[from]!);
    this.#blocks[from] = NO_BLOCK;
    this.#freeNumber(from);
  }

  free(page: PageNumber): void {
    const kind = this.#kinds[page];
    assert(kind !== undefined && kind !== FREE, 'Cannot free a page: there is none of this number');
    if (kind === LARGE) {
      this.#largeBytes -= this.largeAt(page).buffer.byteLength;
      this.#large.delete(page);
    } else {
      this.slab.free(this.#blocks[page]!);
      this.#blocks[page] = NO_BLOCK;
    }
    this.#freeNumber(page);
  }

  /**
   * Moves nodes out of the slab's emptiest pages, so that these can be returned to the operating system.
   *
   * @param budget how many nodes to examine.
   * @returns how many were moved.
   */
  compact(budget: number): number {
    if (this.slab.evacuatingCount === 0 && this.slab.choosePagesToEvacuate() === 0) return 0;
    let moved = 0;
    for (let left = Math.min(budget, this.#end - 1); left > 0; left--) {
      if (this.#nextToCompact >= this.#end) this.#nextToCompact = 1;
      const page = this.#nextToCompact++;
      const block = this.#blocks[page]!;
      if (block === NO_BLOCK || !this.slab.isEvacuating(block)) continue;
      this.#blocks[page] = this.slab.move(block);
      moved++;
    }
    return moved;
  }

  clear(): void {
    this.slab.clear();
    this.#blocks = new Uint32Array(FIRST_CAPACITY);
    this.#kinds = new Uint8Array(FIRST_CAPACITY);
    this.#large = new Map();
    this.#largeBytes = 0;
    this.#free = [];
    this.#end = 1;
  }

  #freeNumber(page: PageNumber): void {
    this.#kinds[page] = FREE;
    this.#free?.push(page);
  }

  #findFree(): PageNumber[] {
    const free: PageNumber[] = [];
    for (let page = this.#end - 1; page > 0; page--) if (this.#kinds[page] === FREE) free.push(page);
    return free;
  }

  #reach(page: PageNumber): void {
    if (page < this.#end) return;
    this.#end = page + 1;
    if (page < this.#blocks.length) return;
    const capacity = Math.max(page + 1, 2 * this.#blocks.length);
    const blocks = new Uint32Array(capacity);
    const kinds = new Uint8Array(capacity);
    blocks.set(this.#blocks);
    kinds.set(this.#kinds);
    this.#blocks = blocks;
    this.#kinds = kinds;
  }
}

/** A page as stored on disk and in snapshots. */
export interface EncodedPage {
  readonly page: PageNumber;
  readonly content: Buffer;
  /** The key or value of an overflow page, which follows `content`. It is immutable, and may be kept by reference. */
  readonly tail: Buffer | undefined;
}
