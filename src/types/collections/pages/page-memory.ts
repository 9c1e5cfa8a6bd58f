import { assert } from '../../../lib/assert.ts';
import { ChunkedWords } from '../../../lib/chunked-array.ts';
import { Blobs } from '../../../storage/allocator/blobs.ts';
import { Slab } from '../../../storage/allocator/slab.ts';
import type { BlockRef } from '../../../storage/allocator/slab-page.ts';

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

/**
 * Maps page numbers to memory. Tree nodes are relocatable slab blocks. An overflow page (`large`) is a blob with one key
 * or value. This class does not interpret the content of pages.
 */
export class PageMemory {
  readonly slab = new Slab();
  readonly #blobs = new Blobs(this.slab);
  /** A page's block; for a free number, the next one in the free list. */
  readonly #blocks = new ChunkedWords();
  readonly #kinds = new ChunkedWords();
  /** The head of the free list. Undefined while pages are being restored, and rebuilt on the next allocation. */
  #firstFree: PageNumber | undefined = NO_PAGE;
  #end = 1;
  #nextToCompact = 1;

  /** One more than the highest page number. */
  get end(): PageNumber {
    return this.#end;
  }

  get usedBytes(): number {
    return this.slab.usedBytes + this.#blobs.bufferBytes;
  }

  get reservedBytes(): number {
    return this.slab.reservedBytes + this.#blobs.bufferBytes + this.#blocks.byteLength + this.#kinds.byteLength;
  }

  /** Undefined if there is no such page. */
  kindOf(page: PageNumber): PageKind | undefined {
    return KINDS[this.#kinds.get(page)];
  }

  isInner(page: PageNumber): boolean {
    return this.#kinds.get(page) === INNER;
  }

  /** A node's block. It may move on the next change or compaction. */
  blockOf(page: PageNumber): BlockRef {
    return this.#blocks.get(page);
  }

  /** As `Blobs.view`. */
  largeAt(page: PageNumber): Buffer {
    assert(this.#kinds.get(page) === LARGE, 'Cannot read a large element: its page is missing');
    return this.#blobs.view(this.#blocks.get(page));
  }

  /** Allocates a page number for `addNode` or `addLarge`. */
  takeNumber(): PageNumber {
    const page = this.#firstFree ?? this.#linkFreeNumbers();
    if (page === NO_PAGE) return this.#end++;
    this.#firstFree = this.#blocks.get(page);
    return page;
  }

  /** Allocates an uninitialized block for a new page. */
  addNode(page: PageNumber, kind: 'leaf' | 'inner', bytes: number): void {
    this.#kinds.set(page, kind === 'leaf' ? LEAF : INNER);
    this.#blocks.set(page, this.slab.allocate(bytes));
  }

  /** Adds an overflow page with a copy of the element. */
  addLarge(page: PageNumber, element: Uint8Array): void {
    this.#kinds.set(page, LARGE);
    this.#blocks.set(page, this.#blobs.copy(element));
  }

  /** Reserves a given page number. Skipped numbers become free. */
  restoreNumber(page: PageNumber): void {
    this.#firstFree = undefined;
    this.#end = Math.max(this.#end, page + 1);
  }

  /** Points a node at another block, and frees its old one. */
  replaceBlock(page: PageNumber, block: BlockRef): void {
    this.slab.free(this.#blocks.get(page));
    this.#blocks.set(page, block);
  }

  /** Moves a node's content to a block of at least this size. */
  resize(page: PageNumber, bytes: number): void {
    this.#blocks.set(page, this.slab.reallocate(this.#blocks.get(page), bytes));
  }

  /** Moves a block from one page number to another, and frees the first number. */
  moveNode(from: PageNumber, to: PageNumber): void {
    this.replaceBlock(to, this.#blocks.get(from));
    this.#freeNumber(from);
  }

  free(page: PageNumber): void {
    const kind = this.#kinds.get(page);
    assert(kind !== FREE, 'Cannot free a page: there is none of this number');
    (kind === LARGE ? this.#blobs : this.slab).free(this.#blocks.get(page));
    this.#freeNumber(page);
  }

  /** One step of `Slab.defragment`. */
  compact(budget: number): boolean {
    return this.slab.defragment(budget, this.#relocate);
  }

  readonly #relocate = (count: number): void => {
    for (let left = count; left > 0; left--) {
      if (this.#nextToCompact >= this.#end) this.#nextToCompact = 1;
      const page = this.#nextToCompact++;
      const kind = this.#kinds.get(page);
      if (kind !== FREE)
        this.#blocks.set(page, (kind === LARGE ? this.#blobs : this.slab).relocate(this.#blocks.get(page)));
    }
  };

  clear(): void {
    this.#blobs.clear();
    this.#blocks.clear();
    this.#kinds.clear();
    this.#firstFree = NO_PAGE;
    this.#end = 1;
  }

  #freeNumber(page: PageNumber): void {
    this.#kinds.set(page, FREE);
    if (this.#firstFree === undefined) return;
    this.#blocks.set(page, this.#firstFree);
    this.#firstFree = page;
  }

  #linkFreeNumbers(): PageNumber {
    this.#firstFree = NO_PAGE;
    for (let page = this.#end - 1; page > 0; page--) if (this.#kinds.get(page) === FREE) this.#freeNumber(page);
    return this.#firstFree;
  }
}

/** A page as stored on disk and in snapshots. */
export interface EncodedPage {
  readonly page: PageNumber;
  readonly content: Buffer;
  /** The key or value of an overflow page, which follows `content`. It is a `Blobs.view`. */
  readonly tail: Buffer | undefined;
}
