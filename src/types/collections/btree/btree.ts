import { assert } from '../../../lib/assert.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { NO_PAGE, type PageNumber } from '../pages/page-memory.ts';
import type { PageTable } from '../pages/page-table.ts';
import type { TreeHeader } from '../pages/tree-headers.ts';
import type { Branches } from './branches.ts';
import type { Cursor } from './cursor.ts';
import { LENGTH_MASK, sizeOf, writeEntry } from './entry.ts';
import { type Layout, SCORES, SORTED_KEYS, wordOfKey } from './layout.ts';
import { HEADER_BYTES, Leaf } from './leaf.ts';
import { firstWordOf, secondWordOf } from './score-words.ts';

/** The block size of a new tree's leaf. */
const FIRST_BYTES = 128;
/** With the content of this many leaves, one that is nearly empty wastes little. */
const LONG_LEAVES = 8;

/**
 * A counted B+ tree (D. Comer, "The Ubiquitous B-Tree", 1979, §3, plus the size of each subtree), which finds elements
 * by key and by position. Elements are in a chain of leaves. A leaf is split above `leafBytes`, and merged with a
 * sibling when it is small. The left leaf keeps its page number, so the number of the first leaf identifies the tree
 * for its lifetime.
 *
 * A search returns a `Cursor`, with which the caller reads, changes or inserts the element without searching again.
 */
export class BTree {
  /** The first leaf. */
  readonly first: PageNumber;
  readonly header: TreeHeader;
  readonly #table: PageTable;
  readonly #layout: Layout;
  readonly #branches: Branches;

  /** @param first the first leaf of an existing tree; omitted for a new one. */
  constructor(table: PageTable, layout: Layout, first?: PageNumber) {
    this.#table = table;
    this.#layout = layout;
    this.first = first ?? table.addLeaf(layout, FIRST_BYTES, NO_PAGE);
    this.header = first === undefined ? table.headers.create(this.first) : table.headers.of(first)!;
    this.#branches = table.branchesOf(layout);
  }

  /** Number of elements. */
  get size(): number {
    return this.header.size;
  }

  /** The total length of all keys and values. */
  get contentBytes(): number {
    return this.header.contentBytes;
  }

  /** Releases all pages. The tree must not be used afterwards. */
  release(): void {
    this.#table.release(this.header.root);
    this.header.setRoot(NO_PAGE, 0);
  }

  // Searching

  /** For layouts whose sort words are derived from the key: its hash code, or its first bytes. */
  find(key: Uint8Array): Cursor {
    if (this.#layout.keyWords === 1) return this.#branches.find(this.header, this.#table.hash(key), 0, key);
    return this.#branches.find(this.header, wordOfKey(key, 0), wordOfKey(key, 1), key);
  }

  /** Like `find` with `SORTED_KEYS`, and faster for a key that sorts after all others. */
  findFromEnd(key: Uint8Array): Cursor {
    const { page, slot, path } = this.at(this.size);
    const first = wordOfKey(key, 0);
    const second = wordOfKey(key, 1);
    if (slot === 0 || this.#branches.leaf.open(page).compare(slot - 1, first, second, key) >= 0) return this.find(key);
    return { page, slot, path, isFound: false, first: first | 0, second: second | 0 };
  }

  /**
   * Like `find` with `SORTED_KEYS`, without a descent. So the cursor has no path, and serves only to read and to
   * `overwrite`. @returns undefined if the key sorts after the first leaf.
   */
  findInFirstLeaf(key: Uint8Array): Cursor | undefined {
    const leaf = this.#branches.leaf.open(this.first);
    const first = wordOfKey(key, 0);
    const second = wordOfKey(key, 1);
    if (leaf.size === 0 || leaf.compare(leaf.size - 1, first, second, key) < 0) return undefined;
    const slot = leaf.search(first, second, key);
    return {
      page: this.first,
      slot: slot < 0 ? ~slot : slot,
      path: undefined,
      isFound: slot >= 0,
      first: 0,
      second: 0,
    };
  }

  /** For `RANKING`. */
  findByScore(score: number, key: Uint8Array): Cursor {
    return this.#branches.find(this.header, firstWordOf(score), secondWordOf(score), key);
  }

  /** Searches for the empty key with these sort words, which comes before any other key that has them. */
  findByWords(first: number, second = 0): Cursor {
    return this.#branches.find(this.header, first, second, NO_BYTES);
  }

  /** @param position `size` means after the last element. */
  at(position: number): Cursor {
    return this.#branches.at(this.header, position);
  }

  // The element at a cursor

  keyAt({ page, slot }: Cursor): Buffer {
    return this.#branches.leaf.open(page).keyAt(slot);
  }

  valueAt({ page, slot }: Cursor): Buffer {
    return this.#branches.leaf.open(page).valueAt(slot);
  }

  scoreAt({ page, slot }: Cursor): number {
    return this.#branches.leaf.open(page).scoreAt(slot);
  }

  firstWordAt({ page, slot }: Cursor): number {
    return this.#branches.leaf.open(page).wordAt(slot, 0);
  }

  positionOf(cursor: Cursor): number {
    return this.#branches.positionOf(cursor);
  }

  // Iteration. It has its own view of the leaves, so a callback may read any tree, and change any other.

  /** Visits `count` elements, starting at a position. */
  visit(from: number, count: number, each: (leaf: Leaf, slot: number) => void): void {
    if (from >= this.size || count <= 0) return;
    this.#visitFrom(this.at(from), (leaf, slot, visited) => {
      each(leaf, slot);
      return visited + 1 !== count;
    });
  }

  /**
   * For `HSCAN` and its relatives. Visits `count` elements whose first sort word is at least `cursor`, and any further
   * ones that tie with the last.
   *
   * @returns the next element's first sort word, which is never 0; 0 at the end.
   */
  scan(cursor: number, count: number, each: (leaf: Leaf, slot: number) => void): number {
    // A client's cursor has 64 bits, a sort word 32.
    if (cursor >= 2 ** 32) return 0;
    let last = -1;
    let next = 0;
    this.#visitFrom(this.findByWords(cursor), (leaf, slot, visited) => {
      const word = leaf.wordAt(slot, 0);
      if (visited >= Math.max(1, count) && word !== last) {
        next = word;
        return false;
      }
      last = word;
      each(leaf, slot);
      return true;
    });
    return next;
  }

  /** Visits elements from the cursor on, until `each` returns false. */
  #visitFrom(start: Cursor, each: (leaf: Leaf, slot: number, visited: number) => boolean): void {
    let visited = 0;
    const leaf = new Leaf(this.#table.memory, this.#layout);
    for (let { page, slot } = start; page !== NO_PAGE; page = leaf.next, slot = 0) {
      leaf.open(page);
      for (; slot < leaf.size; slot++) if (!each(leaf, slot, visited++)) return;
    }
  }

  // Changes

  /** Inserts the element that was searched for, or in a list any element, before the cursor. @returns its cursor. */
  insert(cursor: Cursor, key: Uint8Array, value: Uint8Array = NO_BYTES): Cursor {
    return this.#insert(cursor, key, this.#pageFor(key), value);
  }

  /**
   * Appends a range of another tree's elements, a leaf at a time. This tree must have the same layout and table options,
   * must not be empty, and must sort before the range.
   */
  appendFrom(source: BTree, position: number, count: number): void {
    let { page, slot } = source.at(position);
    const leaf = new Leaf(source.#table.memory, this.#layout);
    for (let left = count; left > 0; page = leaf.next, slot = 0) {
      const end = Math.min(leaf.open(page).size, slot + left);
      this.#appendSlots(leaf, slot, end);
      left -= end - slot;
    }
  }

  #appendSlots(from: Leaf, start: number, end: number): void {
    let bytes = HEADER_BYTES;
    for (let slot = start; slot < end; slot++) {
      bytes += from.bytesAt(slot);
      this.header.addToContent(from.contentBytesAt(slot));
    }
    const last = this.at(this.size);
    this.#table.beforeChange(last.page);
    this.#branches.addToSize(this.header, last.path, end - start);
    const added = this.#addLeaf(last, from, start, end, bytes);
    for (let slot = start; slot < end; slot++)
      if (from.hasLargeAt(slot))
        added.setLargePages(slot - start, this.#pageFor(from.keyAt(slot)), this.#pageFor(from.valueAt(slot)));
  }

  /** `Leaf.overwrite` at a cursor. */
  overwrite({ page, slot }: Cursor, part: Uint8Array): boolean {
    return this.#openToChange(page).overwrite(slot, part);
  }

  /** Replaces the value that a search has found, or an element of a list. */
  replace(cursor: Cursor, key: Uint8Array, value: Uint8Array = NO_BYTES): void {
    const { page, slot } = cursor;
    const { hasValue } = this.#layout;
    if (this.overwrite(cursor, hasValue ? value : key)) return;
    const leaf = this.#branches.leaf.open(page);
    const keyPage = leaf.keyPageAt(slot);
    const replaced = hasValue ? leaf.valuePageAt(slot) : keyPage;
    this.header.addToContent(-leaf.contentBytesAt(slot));
    if (replaced !== NO_PAGE) this.#table.free(replaced);
    leaf.remove(slot, 1);
    this.#branches.addToSize(this.header, cursor.path, -1);
    this.#insert(cursor, key, hasValue ? keyPage : this.#pageFor(key), value);
  }

  setScore({ page, slot }: Cursor, score: number): void {
    assert(this.#layout === SCORES, 'Cannot overwrite a score: the order of elements depends on it');
    const leaf = this.#openToChange(page);
    leaf.setWord(slot, 1, firstWordOf(score));
    leaf.setWord(slot, 2, secondWordOf(score));
  }

  /** Removes the element at the cursor. @returns false if there is none. */
  remove(cursor: Cursor): boolean {
    if (cursor.isFound) this.#removeSlots(cursor, 1);
    return cursor.isFound;
  }

  /** Removes a range of elements, one leaf at a time. */
  removeRange(position: number, count: number): void {
    for (let left = Math.min(count, this.size - position); left > 0;)
      left -= this.#removeSlots(this.at(position), left);
  }

  #openToChange(page: PageNumber): Leaf {
    this.#table.beforeChange(page);
    return this.#branches.leaf.open(page);
  }

  /** @returns a new overflow page, or `NO_PAGE` if the key or value fits into a leaf. */
  #pageFor(part: Uint8Array): PageNumber {
    return part.length > this.#table.leafBytes ? this.#table.addLarge(part) : NO_PAGE;
  }

  #insert(before: Cursor, key: Uint8Array, keyPage: PageNumber, value: Uint8Array): Cursor {
    const { hasValue, sortWords } = this.#layout;
    const entry = { key, keyPage, value: hasValue ? value : undefined, valuePage: this.#pageFor(value) };
    const size = sizeOf(entry);
    const { first, second } = before;
    let cursor = before;
    let leaf = this.#openToChange(cursor.page);
    while (!this.#reserve(cursor.page, leaf, size & LENGTH_MASK)) {
      const position = this.positionOf(cursor);
      this.#split(cursor, leaf);
      cursor = sortWords === 0 ? this.at(position) : this.#branches.find(this.header, first >>> 0, second >>> 0, key);
      leaf = this.#openToChange(cursor.page);
    }
    writeEntry(entry, leaf.bytes, leaf.insert(cursor.slot, size, first, second));
    this.#branches.addToSize(this.header, cursor.path, 1);
    this.header.addToContent(key.length + value.length);
    return cursor;
  }

  /** Grows or defragments the leaf for an entry of this length. @returns false if the leaf must be split first. */
  #reserve(page: PageNumber, leaf: Leaf, length: number): boolean {
    if (leaf.fits(length)) return true;
    const bytes = leaf.bytesWith(length);
    const { leafBytes } = this.#table;
    if (bytes > leafBytes && leaf.size > 1) return false;
    // A list grows at its ends, so its leaves fill quickly and are doubled. So does the last leaf of a long stream,
    // which gets its full size at once. Other leaves grow slowly.
    const isTail = leaf.next === NO_PAGE && this.#isLongStream;
    const most = isTail ? leafBytes : this.#layout.sortWords === 0 ? Math.min(2 * bytes, leafBytes) : 0;
    this.#rebuild(page, leaf, leaf.size, Math.max(bytes + (bytes >> 3), most));
    return true;
  }

  get #isLongStream(): boolean {
    return this.#layout === SORTED_KEYS && this.contentBytes > LONG_LEAVES * this.#table.leafBytes;
  }

  /** Moves the leaf to a new block, keeping its first `count` slots. */
  #rebuild(page: PageNumber, leaf: Leaf, count: number, bytes: number): void {
    const { memory } = this.#table;
    const block = memory.slab.allocate(bytes);
    this.#branches.otherLeaf.create(block, leaf.next).append(leaf, 0, count);
    memory.replaceBlock(page, block);
    leaf.openBlock(block);
  }

  /**
   * Splits the leaf in half. At either end of the tree only one element is split off, because more insertions will
   * follow there, and the other leaf stays full.
   */
  #split(cursor: Cursor, leaf: Leaf): void {
    const { page } = cursor;
    const { size } = leaf;
    const isAtEnd = leaf.next === NO_PAGE && cursor.slot === size;
    const isAtBegin = cursor.slot === 0 && page === this.first;
    const start = isAtEnd ? size - 1 : isAtBegin ? 1 : leaf.middle();
    let moved = HEADER_BYTES;
    for (let slot = start; slot < size; slot++) moved += leaf.bytesAt(slot);
    const left = leaf.usedBytes + HEADER_BYTES - moved;
    // The last leaf of a stream is about to fill up.
    this.#addLeaf(
      cursor,
      leaf,
      start,
      size,
      isAtEnd && this.#isLongStream ? Math.max(moved, this.#table.leafBytes) : moved,
    );
    this.#rebuild(page, leaf, start, left);
  }

  /** Links in a leaf with copies of these slots after the cursor's leaf, whose count in the branches includes them. */
  #addLeaf(after: Cursor, from: Leaf, start: number, end: number, bytes: number): Leaf {
    const leaf = this.#branches.leaf.open(after.page);
    const page = this.#table.addLeaf(this.#layout, bytes, leaf.next);
    const other = this.#branches.otherLeaf.open(page);
    other.append(from, start, end);
    const words = this.#layout.sortWords;
    const first = words > 0 ? other.wordAt(0, 0) : 0;
    const second = words > 1 ? other.wordAt(0, 1) : 0;
    leaf.next = page;
    this.#branches.addLeaf(this.header, after.path, { page, size: end - start, first, second });
    return other;
  }

  /** Removes elements of one leaf, starting at the cursor. @returns how many. */
  #removeSlots(cursor: Cursor, maxCount: number): number {
    const leaf = this.#openToChange(cursor.page);
    const count = Math.min(maxCount, leaf.size - cursor.slot);
    for (let slot = cursor.slot; slot < cursor.slot + count; slot++) {
      this.header.addToContent(-leaf.contentBytesAt(slot));
      if (leaf.hasLargeAt(slot)) for (const large of leaf.largePagesAt(slot)) this.#table.free(large);
    }
    leaf.remove(cursor.slot, count);
    this.#branches.addToSize(this.header, cursor.path, -count);
    const bytes = leaf.usedBytes;
    const isSmall = bytes < this.#table.leafBytes >> 1 || leaf.size === 0;
    if (!isSmall || !this.#merge(cursor, leaf)) this.#shrink(cursor.page, leaf, bytes);
    return count;
  }

  /** Shrinks a block that is less than a third full. A threshold of half would undo the doubling of a list's leaf. */
  #shrink(page: PageNumber, leaf: Leaf, bytes: number): void {
    const { memory } = this.#table;
    const length = memory.slab.lengthOf(memory.blockOf(page));
    if (length > FIRST_BYTES && 3 * bytes < length) this.#rebuild(page, leaf, leaf.size, bytes + (bytes >> 3));
  }

  /** Merges a small leaf with a sibling. @returns false if the two are too large together. */
  #merge({ page, path }: Cursor, leaf: Leaf): boolean {
    if (path === undefined) return false;
    const [left, right] = this.#branches.siblings(path);
    const other = this.#branches.otherLeaf.open(page === left ? right : left);
    const bytes = leaf.usedBytes + other.usedBytes - HEADER_BYTES;
    if (bytes > (this.#table.leafBytes * 3) >> 2 && leaf.size > 0) return false;
    if (leaf.open(left).size === 0) this.#table.replaceLeaf(left, right);
    else {
      this.#table.beforeChange(left);
      this.#rebuild(left, leaf, leaf.size, bytes);
      leaf.append(other.open(right), 0, other.size);
      leaf.next = other.next;
      this.#table.free(right);
    }
    this.#branches.mergeSiblings(this.header, path);
    return true;
  }
}
