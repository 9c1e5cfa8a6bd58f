import { LAYOUTS, type Layout } from '../btree/layout.ts';
import type { Leaf } from '../btree/leaf.ts';
import type { PageNumber } from './page-memory.ts';

/** The words of one summary: half a cache line. */
const STRIDE = 8;
/** Summaries are stored in fixed-size arrays, because growing one large array would block the event loop. */
const PAGES_SHIFT = 12;
const PAGES_MASK = (1 << PAGES_SHIFT) - 1;

const SIZE_MASK = 0xffff;
const LAYOUT_SHIFT = 16;
const LAYOUT_MASK = 0xff;
const HAS_LARGE = 1 << 24;
const IS_DISORDERED = 1 << 25;
const IS_CLAIMED = 1 << 26;

const NO_SUMMARIES: Uint32Array = new Uint32Array(0);

/**
 * A summary of each restored leaf, with all that rebuilding a tree needs. It is computed while the leaf is still in the
 * CPU cache: a second pass would take 1.5 s for ten million elements.
 *
 *     summary  number of elements u16, id of the layout u8 (0 for no leaf), flags · next leaf · bytes of keys and values ·
 *              words of the first element · words of the last element · an unused word
 */
export class RestoredLeaves {
  readonly #arrays: (Uint32Array | undefined)[] = [];
  #words = NO_SUMMARIES;
  #at = 0;

  /** Selects the page that the getters describe. @returns false if it has no summary. */
  open(page: PageNumber): boolean {
    const words = this.#arrays[page >>> PAGES_SHIFT];
    if (words === undefined) return false;
    this.#words = words;
    this.#at = STRIDE * (page & PAGES_MASK);
    return true;
  }

  get isEmpty(): boolean {
    return this.#arrays.length === 0;
  }

  /** Adds an overflow page, for which only the claim is recorded. */
  addLarge(page: PageNumber): void {
    this.#openNew(page);
    this.#words[this.#at] = 0;
  }

  /** Adds a leaf that has just been restored. */
  add(page: PageNumber, leaf: Leaf): void {
    this.#openNew(page);
    const words = this.#words;
    const at = this.#at;
    const { layout, size } = leaf;
    const { sortWords } = layout;
    let state = size | (layout.id << LAYOUT_SHIFT);
    let contentBytes = 0;
    let [first, second] = [0, 0];
    words[at + 3] = words[at + 4] = 0;
    for (let slot = 0; slot < size; slot++) {
      if (leaf.hasLargeAt(slot)) state |= HAS_LARGE;
      else contentBytes += leaf.contentBytesAt(slot);
      if (sortWords === 0) continue;
      const [firstBefore, secondBefore] = [first, second];
      first = leaf.wordAt(slot, 0);
      second = sortWords > 1 ? leaf.wordAt(slot, 1) : 0;
      if (first < firstBefore || (first === firstBefore && second < secondBefore)) state |= IS_DISORDERED;
      if (slot > 0) continue;
      words[at + 3] = first;
      words[at + 4] = second;
    }
    words[at] = state;
    words[at + 1] = leaf.next;
    words[at + 2] = contentBytes;
    words[at + 5] = first;
    words[at + 6] = second;
  }

  /** Marks the page as belonging to a collection. @returns false if it was already claimed. */
  claim(page: PageNumber): boolean {
    this.#openNew(page);
    const isFree = !this.isClaimed;
    this.#words[this.#at]! |= IS_CLAIMED;
    return isFree;
  }

  #openNew(page: PageNumber): void {
    this.#arrays[page >>> PAGES_SHIFT] ??= new Uint32Array(STRIDE << PAGES_SHIFT);
    this.open(page);
  }

  get isClaimed(): boolean {
    return (this.#words[this.#at]! & IS_CLAIMED) !== 0;
  }

  /** Undefined if the page is not a leaf. */
  get layout(): Layout | undefined {
    return LAYOUTS[((this.#words[this.#at]! >>> LAYOUT_SHIFT) & LAYOUT_MASK) - 1];
  }

  /** Number of elements. */
  get size(): number {
    return this.#words[this.#at]! & SIZE_MASK;
  }

  /** Whether the leaf refers to overflow pages. */
  get hasLarge(): boolean {
    return (this.#words[this.#at]! & HAS_LARGE) !== 0;
  }

  get isDisordered(): boolean {
    return (this.#words[this.#at]! & IS_DISORDERED) !== 0;
  }

  get next(): PageNumber {
    return this.#words[this.#at + 1]!;
  }

  /** Bytes of keys and values, excluding elements with overflow pages. */
  get contentBytes(): number {
    return this.#words[this.#at + 2]!;
  }

  /** The sort words of the first element; 0 if the layout has none. */
  get first(): number {
    return this.#words[this.#at + 3]!;
  }

  get second(): number {
    return this.#words[this.#at + 4]!;
  }

  /** The sort words of the last element. */
  get lastFirst(): number {
    return this.#words[this.#at + 5]!;
  }

  get lastSecond(): number {
    return this.#words[this.#at + 6]!;
  }
}
