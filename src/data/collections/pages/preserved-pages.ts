import { MAX_BLOCK_BYTES } from '../../../store/memory/size-classes.ts';
import { byteOffset, NO_BLOCK, Slab } from '../../../store/memory/slab.ts';
import type { EncodedPage, PageNumber } from './page-memory.ts';

/** Marks a page that did not exist when the snapshot began. */
const ABSENT = 0xffff_ffff;

/** Each block starts with the length of its content. */
const LENGTH_BYTES = 4;

/**
 * Pages as they were when a snapshot began. They are kept off the JavaScript heap: with a million Buffers, each garbage
 * collection would take more than 100 ms.
 */
export class PreservedPages {
  readonly #slab = new Slab();
  readonly #blocks: Uint32Array;
  /** The data of overflow pages, kept by reference. */
  readonly #tails = new Map<PageNumber, Buffer>();
  readonly #taken = Buffer.allocUnsafeSlow(MAX_BLOCK_BYTES);

  /** @param end one more than the highest page number. */
  constructor(end: PageNumber) {
    this.#blocks = new Uint32Array(end);
  }

  has(page: PageNumber): boolean {
    return this.#blocks[page] !== NO_BLOCK;
  }

  /** Copies a page, but not its tail. @param encoded undefined if there is no such page. */
  add(page: PageNumber, encoded: EncodedPage | undefined): void {
    if (encoded === undefined) {
      this.#blocks[page] = ABSENT;
      return;
    }
    const { content, tail } = encoded;
    const block = this.#slab.allocate(LENGTH_BYTES + content.length);
    const { bytes } = this.#slab.pageOf(block);
    const at = byteOffset(block);
    bytes.writeUInt32LE(content.length, at);
    content.copy(bytes, at + LENGTH_BYTES);
    this.#blocks[page] = block;
    if (tail !== undefined) this.#tails.set(page, tail);
  }

  /** Removes and returns a page. The result is valid until the next call. */
  take(page: PageNumber): EncodedPage | undefined {
    const encoded = this.get(page);
    if (encoded !== undefined) this.#slab.free(this.#blocks[page]!);
    this.#blocks[page] = NO_BLOCK;
    this.#tails.delete(page);
    return encoded;
  }

  /** The result is valid until the next call. */
  get(page: PageNumber): EncodedPage | undefined {
    const block = this.#blocks[page]!;
    if (block === ABSENT) return undefined;
    const { bytes } = this.#slab.pageOf(block);
    const at = byteOffset(block);
    const content = this.#taken.subarray(0, bytes.readUInt32LE(at));
    bytes.copy(this.#taken, 0, at + LENGTH_BYTES, at + LENGTH_BYTES + content.length);
    return { page, content, tail: this.#tails.get(page) };
  }

  clear(): void {
    this.#slab.clear();
    this.#tails.clear();
    this.#blocks.fill(NO_BLOCK);
  }
}
