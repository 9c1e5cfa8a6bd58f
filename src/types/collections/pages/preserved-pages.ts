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
