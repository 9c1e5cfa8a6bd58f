import { assert } from '../../../lib/assert.ts';
import type { EncodedPage, PageNumber } from './page-memory.ts';
import { PreservedPages } from './preserved-pages.ts';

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
