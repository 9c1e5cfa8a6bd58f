import { assert } from '../../../lib/assert.ts';
import { NO_PAGE, type PageNumber } from '../pages/page-memory.ts';
import type { PageTable } from '../pages/page-table.ts';
import type { TreeHeader } from '../pages/tree-headers.ts';
import type { Cursor } from './cursor.ts';
import type { InnerNode } from './inner-node.ts';

/**
 * The inner nodes of a B+ tree. Seeks record their path in the cursor. Every inner node has at least two children, so
 * each leaf has a sibling.
 *
 * An element belongs to the last leaf whose first element does not sort after it. As the separator, a node stores only
 * the sort words of that first element, or lower ones if it has been removed. On a tie, the element itself is compared.
 */
export class Branches {
  readonly #table: PageTable;
  readonly #cursor: Cursor;
  readonly #header: TreeHeader;

  constructor(table: PageTable, cursor: Cursor, header: TreeHeader) {
    this.#table = table;
    this.#cursor = cursor;
    this.#header = header;
  }

  // Seeking

  /** Descends to the leaf where an element belongs. The caller searches the leaf. */
  seek(first: number, second: number, key: Uint8Array): void {
    let page = this.#header.root;
    for (let level = 0, { height } = this.#header; level < height; level++) {
      const node = this.#cursor.node.open(page);
      let low = 1;
      let high = node.count;
      while (low < high) {
        const middle = (low + high) >>> 1;
        if (this.#startsAfter(node, middle, first, second, key)) high = middle;
        else low = middle + 1;
      }
      this.#cursor.pages[level] = page;
      this.#cursor.indexes[level] = low - 1;
      page = node.pageAt(low - 1);
    }
    this.#openLeaf(page);
  }

  /** Moves the cursor to a position; `size` means after the last element. */
  seekPosition(position: number): void {
    let page = this.#header.root;
    let left = position;
    let size = this.#header.size;
    for (let level = 0, { height } = this.#header; level < height; level++) {
      const node = this.#cursor.node.open(page);
      let index = 0;
      // Count from the nearer end, because lists are mostly used at their ends.
      if (2 * left < size) for (; left >= node.sizeAt(index); index++) left -= node.sizeAt(index);
      else {
        index = node.count - 1;
        left -= size - node.sizeAt(index);
        while (left < 0) left += node.sizeAt(--index);
      }
      size = node.sizeAt(index);
      this.#cursor.pages[level] = page;
      this.#cursor.indexes[level] = index;
      page = node.pageAt(index);
    }
    this.#openLeaf(page);
    this.#cursor.slot = left;
  }

  /** The position of the first element of the cursor's leaf. */
  get start(): number {
    let start = 0;
    for (let level = 0, { height } = this.#header; level < height; level++) {
      const node = this.#cursor.node.open(this.#cursor.pages[level]!);
      for (let index = this.#cursor.indexes[level]! - 1; index >= 0; index--) start += node.sizeAt(index);
    }
    return start;
  }

  get isAtFirst(): boolean {
    for (let level = 0, { height } = this.#header; level < height; level++)
      if (this.#cursor.indexes[level] !== 0) return false;
    return true;
  }

  // Changes. Adding or merging leaves invalidates the cursor's path.

  /** Updates the counts along the cursor's path. */
  addToSize(difference: number): void {
    this.#header.addToSize(difference);
    for (let level = 0, { height } = this.#header; level < height; level++) {
      this.#cursor.node.open(this.#cursor.pages[level]!).addToSize(this.#cursor.indexes[level]!, difference);
    }
  }

  /**
   * Links in the right half of the cursor's leaf after a split: `size` elements, with these sort words in the first.
   */
  addLeaf(leaf: PageNumber, size: number, first: number, second: number): void {
    let added = { page: leaf, size, first, second };
    for (let level = this.#header.height - 1; level >= 0; level--) {
      const node = this.#cursor.node.open(this.#cursor.pages[level]!);
      const index = this.#cursor.indexes[level]!;
      node.addToSize(index, -added.size);
      if (node.count < this.#table.fanOut) {
        node.insert(index + 1, added.page, added.size, added.first, added.second);
        return;
      }
      const other = this.#split(node, index);
      const isLeft = index < node.count;
      const target = isLeft ? node : other;
      target.insert(isLeft ? index + 1 : index + 1 - node.count, added.page, added.size, added.first, added.second);
      added = { page: other.page, size: other.size, first: other.firstWordAt(0), second: other.secondWordAt(0) };
    }
    const root = this.#cursor.node.open(this.#table.addInner());
    root.insert(0, this.#header.root, this.#header.size - added.size, 0, 0);
    root.insert(1, added.page, added.size, added.first, added.second);
    this.#header.setRoot(root.page, this.#header.height + 1);
  }

  /**
   * The cursor's leaf and its right sibling, or its left sibling if it is the last child. Undefined if the root is a
   * leaf.
   */
  siblings(): readonly [left: PageNumber, right: PageNumber] | undefined {
    if (this.#header.height === 0) return undefined;
    const node = this.#cursor.node.open(this.#cursor.pages[this.#header.height - 1]!);
    const left = leftOfPair(node, this.#cursor.indexes[this.#header.height - 1]!);
    return [node.pageAt(left), node.pageAt(left + 1)];
  }

  /** Unlinks the right one of the `siblings`, whose elements have been moved to the left one, and rebalances. */
  mergeSiblings(): void {
    const node = this.#cursor.node.open(this.#cursor.pages[this.#header.height - 1]!);
    mergePair(node, leftOfPair(node, this.#cursor.indexes[this.#header.height - 1]!));
    for (let level = this.#header.height - 1; level > 0; level--) {
      if (this.#cursor.node.open(this.#cursor.pages[level]!).count >= Math.max(2, this.#table.fanOut >> 2)) return;
      const parent = this.#cursor.parent.open(this.#cursor.pages[level - 1]!);
      if (!this.#mergeOrBalance(parent, leftOfPair(parent, this.#cursor.indexes[level - 1]!))) return;
    }
    this.#dropIdleRoot();
  }

  /** Detaches the nodes. @returns the root, for freeing. */
  release(): PageNumber {
    const root = this.#header.root;
    this.#header.setRoot(NO_PAGE, 0);
    return root;
  }

  #openLeaf(page: PageNumber): void {
    assert(page !== NO_PAGE, 'Cannot use a collection: it has been released');
    this.#cursor.page = page;
    this.#cursor.leaf.open(page);
  }

  /** Whether all elements under the child sort after the given one. */
  #startsAfter(node: InnerNode, index: number, first: number, second: number, key: Uint8Array): boolean {
    const word = node.firstWordAt(index);
    if (word !== first) return word > first;
    const { sortWords } = this.#cursor.layout;
    if (sortWords === 2 && node.secondWordAt(index) !== second) return node.secondWordAt(index) > second;
    return this.#cursor.otherLeaf.open(this.#firstLeafOf(node.pageAt(index))).compare(0, first, second, key) > 0;
  }

  #firstLeafOf(page: PageNumber): PageNumber {
    let leaf = page;
    while (this.#table.memory.isInner(leaf)) leaf = this.#cursor.otherNode.open(leaf).pageAt(0);
    return leaf;
  }

  /**
   * Splits a full node in half. If it grows at one end, as in a queue, only one child is split off there, so that the
   * other node stays nearly full.
   */
  #split(node: InnerNode, index: number): InnerNode {
    const { count } = node;
    const middle = index === count - 1 ? count - 1 : index === 0 ? 1 : count >> 1;
    const other = this.#cursor.otherNode.open(this.#table.addInner());
    other.takeFrom(node, middle, count, 0);
    return other;
  }

  /** Merges the children at `left` and `left + 1`, or else evens them out. @returns whether they were merged. */
  #mergeOrBalance(parent: InnerNode, left: number): boolean {
    const node = this.#cursor.node.open(parent.pageAt(left));
    const other = this.#cursor.otherNode.open(parent.pageAt(left + 1));
    const total = node.count + other.count;
    if (total <= (this.#table.fanOut * 3) >> 2) {
      node.takeFrom(other, 0, other.count, node.count);
      this.#table.free(other.page);
      mergePair(parent, left);
      return true;
    }
    const half = total >> 1;
    const before = node.size;
    if (node.count < half) node.takeFrom(other, 0, half - node.count, node.count);
    else other.takeFrom(node, half, node.count, 0);
    const moved = node.size - before;
    parent.addToSize(left, moved);
    parent.addToSize(left + 1, -moved);
    parent.setWords(left + 1, other.firstWordAt(0), other.secondWordAt(0));
    return false;
  }

  #dropIdleRoot(): void {
    const root = this.#cursor.node.open(this.#header.root);
    if (root.count > 1) return;
    this.#header.setRoot(root.pageAt(0), this.#header.height - 1);
    this.#table.free(root.page);
  }
}

/** The left index of the sibling pair that contains this child. */
function leftOfPair(node: InnerNode, index: number): number {
  return index + 1 < node.count ? index : index - 1;
}

/** Removes the child after `left`, whose elements have been merged into `left`. */
function mergePair(node: InnerNode, left: number): void {
  node.addToSize(left, node.sizeAt(left + 1));
  node.remove(left + 1, left + 2);
}
