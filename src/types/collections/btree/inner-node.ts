import type { NumberList } from '../../../lib/chunked-array.ts';
import type { PageMemory, PageNumber } from '../pages/page-memory.ts';

/** The words of the header and of each child. */
const STRIDE = 6;
/** The initial capacity of a node. */
const FIRST_CHILDREN = 5;

const FIRST = 0;
const SECOND = 1;
const PAGE = 2;
const SIZE = 4;

const NO_WORDS = new Uint32Array(0);
const NO_DOUBLES = new Float64Array(0);

/** A node, as its parent describes it. */
export interface Child {
  readonly page: PageNumber;
  readonly size: number;
  /** The sort words that bound its elements from below. */
  readonly first: number;
  readonly second: number;
}

/**
 * A reusable view of an inner node's block.
 *
 *     header     number of children u32 · 20 unused bytes
 *     children   for each: two sort words, a lower bound of its elements · its page u32 · 4 unused bytes ·
 *                number of its elements f64
 *
 * The first child's sort words equal this node's in its parent. Searches ignore them.
 */
export class InnerNode {
  readonly #memory: PageMemory;
  #words: Uint32Array = NO_WORDS;
  #doubles: Float64Array = NO_DOUBLES;
  #head = 0;
  page: PageNumber = 0;

  constructor(memory: PageMemory) {
    this.#memory = memory;
  }

  /** Points this view at a node. It is valid until the node is changed through another view. */
  open(page: PageNumber): this {
    const block = this.#memory.blockOf(page);
    const slabPage = this.#memory.slab.pageOf(block);
    this.#words = slabPage.words;
    this.#doubles = slabPage.doubles;
    this.#head = slabPage.wordOffset(block);
    this.page = page;
    return this;
  }

  /** Initializes a new page as an empty inner node, and opens it. */
  create(page: PageNumber): this {
    this.#memory.addNode(page, 'inner', 4 * STRIDE * (1 + FIRST_CHILDREN));
    this.open(page);
    this.#words[this.#head] = 0;
    return this;
  }

  /** Number of children. */
  get count(): number {
    return this.#words[this.#head]!;
  }

  /** Number of elements in the subtree. */
  get size(): number {
    return this.sizeBefore(this.count);
  }

  pageAt(index: number): PageNumber {
    return this.#words[this.#childAt(index) + PAGE]!;
  }

  sizeAt(index: number): number {
    return this.#doubles[(this.#childAt(index) + SIZE) >> 1]!;
  }

  firstWordAt(index: number): number {
    return this.#words[this.#childAt(index) + FIRST]!;
  }

  secondWordAt(index: number): number {
    return this.#words[this.#childAt(index) + SECOND]!;
  }

  /** The last child whose sort words are at most these, or else the first child. */
  search(first: number, second: number): number {
    const words = this.#words;
    const start = this.#childAt(0);
    let low = 1;
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1;
      const at = start + STRIDE * middle;
      const word = words[at + FIRST]!;
      if (word > first || (word === first && words[at + SECOND]! > second)) high = middle;
      else low = middle + 1;
    }
    return low - 1;
  }

  /** Number of elements under the children before this one. */
  sizeBefore(index: number): number {
    const doubles = this.#doubles;
    const start = (this.#childAt(0) + SIZE) >> 1;
    let size = 0;
    for (let i = 0; i < index; i++) size += doubles[start + (STRIDE >> 1) * i]!;
    return size;
  }

  addToSize(index: number, difference: number): void {
    this.#doubles[(this.#childAt(index) + SIZE) >> 1]! += difference;
  }

  setWords(index: number, first: number, second: number): void {
    const at = this.#childAt(index);
    this.#words[at + FIRST] = first;
    this.#words[at + SECOND] = second;
  }

  insert(index: number, { page, size, first, second }: Child): void {
    this.#insertGap(index, 1);
    const at = this.#childAt(index);
    this.setWords(index, first, second);
    this.#words[at + PAGE] = page;
    this.#doubles[(at + SIZE) >> 1] = size;
  }

  /** Moves the children `[start, end)` of another node to this one, before `index`. */
  takeFrom(from: InnerNode, start: number, end: number, index: number): void {
    this.#insertGap(index, end - start);
    const at = this.#childAt(index);
    const source = from.#childAt(start);
    for (let i = 0; i < STRIDE * (end - start); i++) this.#words[at + i] = from.#words[source + i]!;
    from.remove(start, end);
  }

  remove(start: number, end: number): void {
    this.#words.copyWithin(this.#childAt(start), this.#childAt(end), this.#childAt(this.count));
    this.#words[this.#head] = this.count - (end - start);
  }

  addChildrenTo(pages: NumberList): void {
    for (let index = this.count - 1; index >= 0; index--) pages.push(this.pageAt(index));
  }

  #childAt(index: number): number {
    return this.#head + STRIDE * (index + 1);
  }

  #insertGap(index: number, children: number): void {
    const count = this.count + children;
    const bytes = 4 * STRIDE * (1 + count);
    const { slab } = this.#memory;
    if (bytes > slab.lengthOf(this.#memory.blockOf(this.page))) {
      this.#memory.resize(this.page, bytes + (bytes >> 1));
      this.open(this.page);
    }
    const at = this.#childAt(index);
    this.#words.copyWithin(at + STRIDE * children, at, this.#childAt(this.count));
    this.#words[this.#head] = count;
  }
}
