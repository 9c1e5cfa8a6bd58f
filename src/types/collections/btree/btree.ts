import { assert } from '../../../lib/assert.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import { NO_PAGE, type PageNumber } from '../pages/page-memory.ts';
import type { PageTable } from '../pages/page-table.ts';
import type { TreeHeader } from '../pages/tree-headers.ts';
import { Branches } from './branches.ts';
import type { Cursor } from './cursor.ts';
import type { Layout } from './layout.ts';
import { HEADER_BYTES, Leaf } from './leaf.ts';

/** The block size of a new tree's leaf. */
const FIRST_BYTES = 128;

/**
 * A counted B+ tree (D. Comer, "The Ubiquitous B-Tree", 1979, §3, plus the size of each subtree), which finds elements
 * by key and by position. Elements are in a chain of leaves. A leaf is split above `leafBytes`, and merged with a
 * sibling when it is small. The left leaf keeps its page number, so the number of the first leaf identifies the tree
 * for its lifetime.
 *
 * `find` and `seek` position the cursor, and the other methods read or change the element there. The cursor is valid
 * until a change, or until another tree of the same layout is used.
 */
export class BTree {
  /** The first leaf. */
  readonly first: PageNumber;
  readonly header: TreeHeader;
  readonly #table: PageTable;
  readonly #cursor: Cursor;
  readonly #branches: Branches;

  /** @param first the first leaf of an existing tree; omitted for a new one. */
  constructor(table: PageTable, layout: Layout, first?: PageNumber) {
    this.#table = table;
    this.#cursor = table.cursorOf(layout);
    this.first = first ?? table.addLeaf(layout, FIRST_BYTES, NO_PAGE);
    this.header = first === undefined ? table.headers.create(this.first) : table.headers.of(first)!;
    this.#branches = new Branches(table, this.#cursor, this.header);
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
    this.#table.release(this.#branches.release());
  }

  // The cursor

  /** Moves the cursor to an element or its insertion point. @returns whether the element exists. */
  find(first: number, second: number, key: Uint8Array): boolean {
    this.#branches.seek(first, second, key);
    const slot = this.#cursor.leaf.search(first, second, key);
    this.#cursor.slot = slot < 0 ? ~slot : slot;
    return slot >= 0;
  }

  /** Moves the cursor to a position; `size` means after the last element. */
  seek(position: number): void {
    assert(position >= 0 && position <= this.size, 'Cannot go to a position: the tree has fewer elements');
    this.#branches.seekPosition(position);
  }

  get position(): number {
    return this.#branches.start + this.#cursor.slot;
  }

  get key(): Buffer {
    return this.#cursor.leaf.keyAt(this.#cursor.slot);
  }

  get value(): Buffer {
    return this.#cursor.leaf.valueAt(this.#cursor.slot);
  }

  /** A word of the cursor's slot; see `Layout.words`. */
  wordAt(index: number): number {
    return this.#cursor.leaf.wordAt(this.#cursor.slot, index);
  }

  // Iteration. It uses a private view of the leaves, so a callback may read any tree.

  /** Visits `count` elements, starting at a position. */
  visit(from: number, count: number, each: (leaf: Leaf, slot: number) => void): void {
    if (from >= this.size || count <= 0) return;
    this.seek(from);
    this.#visitFromHere((leaf, slot, visited) => {
      if (visited === count) return false;
      each(leaf, slot);
      return true;
    });
  }

  /**
   * For `HSCAN` and its relatives. Visits `count` elements whose first sort word is at least `cursor`, and any further
   * ones that tie with the last.
   *
   * @returns the next element's first sort word, which is never 0; 0 at the end.
   */
  scan(cursor: number, count: number, each: (leaf: Leaf, slot: number) => void): number {
    this.find(cursor, 0, NO_BYTES);
    let last = -1;
    let next = 0;
    this.#visitFromHere((leaf, slot, visited) => {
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
  #visitFromHere(each: (leaf: Leaf, slot: number, visited: number) => boolean): void {
    const leaf = new Leaf(this.#table.memory, this.#cursor.layout);
    let slot = this.#cursor.slot;
    let visited = 0;
    for (let page = this.#cursor.page; page !== NO_PAGE; page = leaf.next) {
      leaf.open(page);
      for (; slot < leaf.size; slot++) if (!each(leaf, slot, visited++)) return;
      slot = 0;
    }
  }

  // Changes

  /** Inserts an element before the cursor. The numbers are the slot's words; see `Layout.words`. */
  insert(key: Uint8Array, value: Uint8Array = NO_BYTES, first = 0, second = 0, third = 0): void {
    const { words } = this.#cursor.entry;
    words[0] = first;
    words[1] = second;
    words[2] = third;
    this.#cursor.entry.keyPage = this.#pageFor(key);
    this.#insertEntry(key, value);
  }

  /**
   * Appends a range of another tree's elements, a leaf at a time. This tree must have the same layout and table options,
   * must not be empty, and must sort before the range.
   */
  appendFrom(source: BTree, position: number, count: number): void {
    source.seek(position);
    let { page, slot } = source.#cursor;
    const leaf = new Leaf(source.#table.memory, this.#cursor.layout);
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
    this.seek(this.size);
    this.#table.beforeChange(this.#cursor.page);
    this.#branches.addToSize(end - start);
    this.#addLeaf(from, start, end, bytes);
    const added = this.#cursor.otherLeaf.open(this.#cursor.leaf.next);
    for (let slot = start; slot < end; slot++)
      if (from.hasLargeAt(slot))
        added.setLargePages(slot - start, this.#pageFor(from.keyAt(slot)), this.#pageFor(from.valueAt(slot)));
  }

  /** Replaces the value at the cursor, or the key if the layout has no values. */
  replace(key: Uint8Array, value: Uint8Array = NO_BYTES): void {
    const { leaf } = this.#cursor;
    const { slot } = this.#cursor;
    const { hasValue, words } = this.#cursor.layout;
    this.#table.beforeChange(this.#cursor.page);
    if (leaf.overwrite(slot, hasValue ? value : key)) return;
    const keyPage = leaf.keyPageAt(slot);
    const replaced = hasValue ? leaf.valuePageAt(slot) : keyPage;
    this.header.addToContent(-leaf.contentBytesAt(slot));
    if (replaced !== NO_PAGE) this.#table.free(replaced);
    for (let i = 0; i < words; i++) this.#cursor.entry.words[i] = leaf.wordAt(slot, i);
    this.#cursor.entry.keyPage = hasValue ? keyPage : this.#pageFor(key);
    leaf.remove(slot, 1);
    this.#branches.addToSize(-1);
    this.#insertEntry(key, value);
  }

  /** Overwrites a word that is not a sort word. */
  setWord(index: number, word: number): void {
    assert(index >= this.#cursor.layout.sortWords, 'Cannot overwrite a word: the order of elements depends on it');
    this.#table.beforeChange(this.#cursor.page);
    this.#cursor.leaf.setWord(this.#cursor.slot, index, word);
  }

  /** Removes the element at the cursor. */
  remove(): void {
    this.#removeHere(1);
  }

  /** Removes a range of elements, one leaf at a time. */
  removeRange(position: number, count: number): void {
    for (let left = Math.min(count, this.size - position); left > 0; ) {
      this.seek(position);
      const here = Math.min(left, this.#cursor.leaf.size - this.#cursor.slot);
      this.#removeHere(here);
      left -= here;
    }
  }

  /** @returns a new overflow page, or `NO_PAGE` if the key or value fits into a leaf. */
  #pageFor(part: Uint8Array): PageNumber {
    return part.length > this.#table.leafBytes ? this.#table.addLarge(part) : NO_PAGE;
  }

  /** Inserts the cursor's `entry`, whose words and key page are already set. */
  #insertEntry(key: Uint8Array, value: Uint8Array): void {
    const { entry } = this.#cursor;
    entry.key = key;
    entry.value = value;
    entry.valuePage = this.#pageFor(value);
    this.#table.beforeChange(this.#cursor.page);
    while (!this.#reserve()) {
      const { position } = this;
      this.#split();
      if (this.#cursor.layout.sortWords === 0) this.seek(position);
      else this.find(entry.words[0]!, entry.words[1]!, key);
      this.#table.beforeChange(this.#cursor.page);
    }
    this.#cursor.leaf.insert(this.#cursor.slot, entry);
    this.#branches.addToSize(1);
    this.header.addToContent(key.length + value.length);
    entry.clear();
  }

  /** Grows or defragments the leaf for the cursor's `entry`. @returns false if the leaf must be split first. */
  #reserve(): boolean {
    const { leaf } = this.#cursor;
    if (leaf.fits(this.#cursor.entry)) return true;
    const bytes = leaf.bytesWith(this.#cursor.entry);
    const { leafBytes } = this.#table;
    if (bytes > leafBytes && leaf.size > 1) return false;
    // A list grows at its ends, so its leaves fill quickly and are doubled. Other leaves grow slowly.
    const most = this.#cursor.layout.sortWords === 0 ? Math.min(2 * bytes, leafBytes) : 0;
    this.#rebuild(0, leaf.size, Math.max(bytes + (bytes >> 3), most));
    return true;
  }

  /** Moves the leaf to a new block, keeping the slots `[start, end)`. */
  #rebuild(start: number, end: number, bytes: number): void {
    const { memory } = this.#table;
    const block = memory.slab.allocate(bytes);
    this.#cursor.otherLeaf.create(block, this.#cursor.leaf.next).append(this.#cursor.leaf, start, end);
    memory.replaceBlock(this.#cursor.page, block);
    this.#cursor.leaf.openBlock(block);
  }

  /**
   * Splits the leaf in half. At either end of the tree only one element is split off, because more insertions will
   * follow there, and the other leaf stays full.
   */
  #split(): void {
    const { leaf } = this.#cursor;
    const { size } = leaf;
    const isAtEnd = leaf.next === NO_PAGE && this.#cursor.slot === size;
    const isAtBegin = this.#cursor.slot === 0 && this.#branches.isAtFirst;
    const start = isAtEnd ? size - 1 : isAtBegin ? 1 : leaf.middle();
    let moved = HEADER_BYTES;
    for (let slot = start; slot < size; slot++) moved += leaf.bytesAt(slot);
    const left = leaf.usedBytes + HEADER_BYTES - moved;
    this.#addLeaf(leaf, start, size, moved);
    this.#rebuild(0, start, left);
  }

  /** Links in a leaf with copies of these slots after the cursor's leaf, whose count in the branches includes them. */
  #addLeaf(from: Leaf, start: number, end: number, bytes: number): void {
    const { leaf } = this.#cursor;
    const page = this.#table.addLeaf(this.#cursor.layout, bytes, leaf.next);
    const other = this.#cursor.otherLeaf.open(page);
    other.append(from, start, end);
    const words = this.#cursor.layout.sortWords;
    const first = words > 0 ? other.wordAt(0, 0) : 0;
    const second = words > 1 ? other.wordAt(0, 1) : 0;
    leaf.next = page;
    this.#branches.addLeaf(page, end - start, first, second);
  }

  /** Removes elements of the current leaf, starting at the cursor. */
  #removeHere(count: number): void {
    const { leaf } = this.#cursor;
    this.#table.beforeChange(this.#cursor.page);
    for (let slot = this.#cursor.slot; slot < this.#cursor.slot + count; slot++) {
      this.header.addToContent(-leaf.contentBytesAt(slot));
      if (leaf.hasLargeAt(slot)) for (const large of leaf.largePagesAt(slot)) this.#table.free(large);
    }
    leaf.remove(this.#cursor.slot, count);
    this.#branches.addToSize(-count);
    const bytes = leaf.usedBytes;
    const isSmall = bytes < this.#table.leafBytes >> 1 || leaf.size === 0;
    if (!isSmall || !this.#merge()) this.#shrink(bytes);
  }

  /** Shrinks a block that is less than a third full. A threshold of half would undo the doubling of a list's leaf. */
  #shrink(bytes: number): void {
    const { memory } = this.#table;
    const length = memory.slab.lengthOf(memory.blockOf(this.#cursor.page));
    if (length > FIRST_BYTES && 3 * bytes < length) this.#rebuild(0, this.#cursor.leaf.size, bytes + (bytes >> 3));
  }

  /** Merges a small leaf with a sibling. @returns false if the two are too large together. */
  #merge(): boolean {
    const pair = this.#branches.siblings();
    if (pair === undefined) return false;
    const [left, right] = pair;
    const { leaf } = this.#cursor;
    const other = this.#cursor.otherLeaf.open(this.#cursor.page === left ? right : left);
    const bytes = leaf.usedBytes + other.usedBytes - HEADER_BYTES;
    if (bytes > (this.#table.leafBytes * 3) >> 2 && leaf.size > 0) return false;
    this.#cursor.page = left;
    if (leaf.open(left).size === 0) this.#table.replaceLeaf(left, right);
    else {
      this.#table.beforeChange(left);
      this.#rebuild(0, leaf.size, bytes);
      leaf.append(other.open(right), 0, other.size);
      leaf.next = other.next;
      this.#table.free(right);
    }
    this.#branches.mergeSiblings();
    return true;
  }
}
