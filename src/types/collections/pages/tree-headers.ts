import { ChunkedWords } from '../../../lib/chunked-array.ts';
import { Slab } from '../../../storage/allocator/slab.ts';
import { type BlockRef, NO_BLOCK, type SlabPage } from '../../../storage/allocator/slab-page.ts';
import type { PageNumber } from './page-memory.ts';

/** Indexes of doubles, and of the words after them. */
const [SIZE, CONTENT_BYTES, COUNTED_BYTES] = [0, 1, 2];
const [ROOT, HEIGHT, NEXT_TREE, IS_STORED] = [6, 7, 8, 9];
const HEADER_WORDS = 10;

/** A view of a tree's state, valid until its first leaf is freed. All views of a tree see the same state. */
export class TreeHeader {
  readonly #words: Uint32Array;
  readonly #doubles: Float64Array;
  readonly #word: number;
  readonly #double: number;

  constructor(page: SlabPage, block: BlockRef) {
    this.#words = page.words;
    this.#doubles = page.doubles;
    this.#word = page.wordOffset(block);
    this.#double = page.doubleOffset(block);
  }

  /** 0 once the tree has been released. */
  get root(): PageNumber {
    return this.#words[this.#word + ROOT]!;
  }

  /** Levels of inner nodes; 0 if the root is a leaf. */
  get height(): number {
    return this.#words[this.#word + HEIGHT]!;
  }

  setRoot(root: PageNumber, height: number): void {
    this.#words[this.#word + ROOT] = root;
    this.#words[this.#word + HEIGHT] = height;
  }

  /** Number of elements. */
  get size(): number {
    return this.#doubles[this.#double + SIZE]!;
  }

  addToSize(difference: number): void {
    this.#doubles[this.#double + SIZE]! += difference;
  }

  /** The total length of all keys and values. */
  get contentBytes(): number {
    return this.#doubles[this.#double + CONTENT_BYTES]!;
  }

  addToContent(bytes: number): void {
    this.#doubles[this.#double + CONTENT_BYTES]! += bytes;
  }

  /** The first leaf of the next tree of the same collection; 0 if there is none. */
  get nextTree(): PageNumber {
    return this.#words[this.#word + NEXT_TREE]!;
  }

  set nextTree(first: PageNumber) {
    this.#words[this.#word + NEXT_TREE] = first;
  }

  /** In the first tree of a key's collection: its share of `StoredTrees.bytes`. Undefined in all other trees. */
  get countedBytes(): number | undefined {
    return this.#words[this.#word + IS_STORED] === 0 ? undefined : this.#doubles[this.#double + COUNTED_BYTES];
  }

  set countedBytes(bytes: number | undefined) {
    this.#words[this.#word + IS_STORED] = bytes === undefined ? 0 : 1;
    this.#doubles[this.#double + COUNTED_BYTES] = bytes ?? 0;
  }
}

/** The headers of a table's trees, by first leaf. They are outside the JavaScript heap, and never move. */
export class TreeHeaders {
  readonly #slab = new Slab();
  readonly #blocks = new ChunkedWords();

  get usedBytes(): number {
    return this.#slab.usedBytes;
  }

  get reservedBytes(): number {
    return this.#slab.reservedBytes + this.#blocks.byteLength;
  }

  /** Adds the header of an empty tree. */
  create(first: PageNumber): TreeHeader {
    const block = this.#slab.allocate(4 * HEADER_WORDS);
    const page = this.#slab.pageOf(block);
    page.words.fill(0, page.wordOffset(block), page.wordOffset(block) + HEADER_WORDS);
    this.#blocks.set(first, block);
    const header = new TreeHeader(page, block);
    header.setRoot(first, 0);
    return header;
  }

  /** Undefined if no tree begins with this page. */
  of(first: PageNumber): TreeHeader | undefined {
    const block = this.#blocks.get(first);
    return block === NO_BLOCK ? undefined : new TreeHeader(this.#slab.pageOf(block), block);
  }

  /** Call this when any page is freed. */
  pageFreed(page: PageNumber): void {
    const block = this.#blocks.get(page);
    if (block === NO_BLOCK) return;
    this.#slab.free(block);
    this.#blocks.set(page, NO_BLOCK);
  }

  releaseSpares(): void {
    this.#slab.releaseSpares();
  }

  clear(): void {
    this.#slab.clear();
    this.#blocks.clear();
  }
}
