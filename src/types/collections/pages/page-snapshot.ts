import { assert } from '../../../lib/assert.ts';
import { ChunkedWords } from '../../../lib/chunked-array.ts';
import { stable } from '../../../lib/own-bytes.ts';
import { Blobs } from '../../../storage/allocator/blobs.ts';
import { Slab, SPARE_PAGES } from '../../../storage/allocator/slab.ts';
import { FIRST_BLOCK, NO_BLOCK } from '../../../storage/allocator/slab-page.ts';
import type { EncodedPage, PageNumber } from './page-memory.ts';

/** Marks a page that did not exist when the snapshot began. */
const ABSENT = FIRST_BLOCK - 1;

/** Pages as they were when a snapshot began, outside the JavaScript heap. */
export class PreservedPages {
  readonly #blobs = new Blobs(new Slab());
  readonly #contents = new ChunkedWords();
  readonly #tails = new ChunkedWords();

  get usedBytes(): number {
    return this.#blobs.slab.usedBytes + this.#blobs.bufferBytes;
  }

  has(page: PageNumber): boolean {
    return this.#contents.get(page) !== NO_BLOCK;
  }

  /** @param encoded undefined if there is no such page. */
  add(page: PageNumber, encoded: EncodedPage | undefined): void {
    this.#contents.set(page, encoded === undefined ? ABSENT : this.#blobs.copy(encoded.content));
    if (encoded?.tail !== undefined) this.#tails.set(page, this.#blobs.clone(encoded.tail));
  }

  /** Removes and returns a page. */
  take(page: PageNumber): EncodedPage | undefined {
    const held = this.get(page);
    const taken = held && { page, content: stable(held.content), tail: held.tail && stable(held.tail) };
    for (const refs of [this.#contents, this.#tails]) {
      if (refs.get(page) >= FIRST_BLOCK) this.#blobs.free(refs.get(page));
      refs.set(page, NO_BLOCK);
    }
    this.#blobs.slab.releaseSpares(SPARE_PAGES);
    return taken;
  }

  /** The result is valid until the page is removed. */
  get(page: PageNumber): EncodedPage | undefined {
    const [content, tail] = [this.#contents.get(page), this.#tails.get(page)];
    if (content === ABSENT) return undefined;
    return { page, content: this.#blobs.view(content), tail: tail === NO_BLOCK ? undefined : this.#blobs.view(tail) };
  }

  clear(): void {
    this.#blobs.clear();
    this.#contents.clear();
    this.#tails.clear();
  }
}

export interface PageSource {
  /** One more than the highest page number. */
  readonly end: PageNumber;
  /** Undefined if there is no such page or it is not persistent. Valid until the next call. */
  encode(page: PageNumber, isHeaderEnough?: boolean): EncodedPage | undefined;
}

/**
 * A copy-on-write snapshot of a table's persistent pages, read in page order. A page that changes before it has been
 * read is preserved first.
 */
export class PageSnapshot {
  readonly #pages: PageSource;
  readonly #end: PageNumber;
  readonly #ended: (copy: PageSnapshot) => void;
  readonly #preserved = new PreservedPages();
  #next: PageNumber = 1;
  #isAborted = false;
  /** Whether pages are still preserved after they have been read, for `rewind`. Set it before the first read. */
  isRewindable = false;

  /** @param ended called when the snapshot needs no more `beforeChange` calls. */
  constructor(pages: PageSource, ended: (copy: PageSnapshot) => void) {
    this.#pages = pages;
    this.#end = pages.end;
    this.#ended = ended;
  }

  /** Whether the table was cleared before all pages were read, which makes the snapshot useless. */
  get isAborted(): boolean {
    return this.#isAborted;
  }

  get preservedBytes(): number {
    return this.#preserved.usedBytes;
  }

  get isAtEnd(): boolean {
    return this.#next === this.#end;
  }

  /** The fraction of the pages that has been read. */
  get progress(): number {
    return this.#next / this.#end;
  }

  /** The next page, valid until the next call or change; undefined at the end. */
  next(): EncodedPage | undefined {
    while (this.#next < this.#end) {
      const page = this.#next++;
      const encoded = this.#preserved.has(page) ? this.#readPreserved(page) : this.#pages.encode(page);
      if (encoded !== undefined) return encoded;
    }
    if (!this.isRewindable) this.end();
    return undefined;
  }

  #readPreserved(page: PageNumber): EncodedPage | undefined {
    return this.isRewindable ? this.#preserved.get(page) : this.#preserved.take(page);
  }

  /** Makes `next` start again. */
  rewind(): void {
    assert(this.isRewindable, 'Cannot rewind a snapshot of pages: it has not kept those that were read');
    this.#next = 1;
  }

  /** As in `StoredPages`. */
  leaf(page: PageNumber, isHeaderEnough: boolean): Buffer {
    const { content } = this.#at(page, isHeaderEnough);
    return isHeaderEnough ? content : Buffer.from(content);
  }

  /** As in `StoredPages`. Valid until the next change. */
  large(page: PageNumber): Buffer {
    return this.#at(page, false).tail!;
  }

  /** Any page that `next` has not passed, as often as needed. */
  #at(page: PageNumber, isHeaderEnough: boolean): EncodedPage {
    const encoded = this.#preserved.has(page) ? this.#preserved.get(page) : this.#pages.encode(page, isHeaderEnough);
    assert(
      encoded !== undefined && page >= this.#next && page < this.#end,
      'Cannot read a page: it is not in the snapshot',
    );
    return encoded;
  }

  /** Discards the unread pages. */
  end(): void {
    this.#next = this.#end;
    this.#preserved.clear();
    this.#ended(this);
  }

  /** Call this before a page is changed, freed or created. */
  beforeChange(page: PageNumber): void {
    if ((page < this.#next && !this.isRewindable) || page >= this.#end || this.#preserved.has(page)) return;
    this.#preserved.add(page, this.#pages.encode(page));
  }

  /** The table is being cleared. */
  abort(): void {
    this.#isAborted = this.#next < this.#end;
    this.end();
  }
}
