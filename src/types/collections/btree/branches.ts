import { assert } from '../../../lib/assert.ts';
import { NO_PAGE, type PageMemory, type PageNumber } from '../pages/page-memory.ts';
import type { TreeHeader } from '../pages/tree-headers.ts';
import type { Cursor, Path } from './cursor.ts';
import { type Child, InnerNode } from './inner-node.ts';
import type { Layout } from './layout.ts';
import { Leaf } from './leaf.ts';

/** What inner nodes need of the `PageTable`. */
interface NodeTable {
  readonly memory: PageMemory;
  readonly fanOut: number;
  addInner(): PageNumber;
  free(page: PageNumber): void;
}

/**
 * The operations on the inner nodes of the B+ trees of one layout. Every inner node has at least two children, so
 * each leaf has a sibling.
 *
 * An element belongs to the last leaf whose first element does not sort after it. As the separator, a node stores only
 * the sort words of that first element, or lower ones if it has been removed. On a tie, the element itself is compared.
 */
export class Branches {
  readonly #table: NodeTable;
  /** Reusable views, which carry nothing from one call to the next. */
  readonly leaf: Leaf;
  readonly otherLeaf: Leaf;
  readonly #node: InnerNode;
  readonly #otherNode: InnerNode;
  readonly #parent: InnerNode;

  constructor(table: NodeTable, layout: Layout) {
    this.#table = table;
    this.leaf = new Leaf(table.memory, layout);
    this.otherLeaf = new Leaf(table.memory, layout);
    this.#node = new InnerNode(table.memory);
    this.#otherNode = new InnerNode(table.memory);
    this.#parent = new InnerNode(table.memory);
  }

  // Seeking

  find(tree: TreeHeader, first: number, second: number, key: Uint8Array): Cursor {
    let page = tree.root;
    assert(page !== NO_PAGE, 'Cannot use a collection: it has been released');
    let path: Path | undefined;
    for (let level = tree.height; level > 0; level--) {
      const node = this.#node.open(page);
      let index = node.search(first, second);
      if (node.firstWordAt(index) === first && node.secondWordAt(index) === second)
        index = this.#breakTie(node, index, key);
      path = { page, index, up: path };
      page = node.pageAt(index);
    }
    const slot = this.leaf.open(page).search(first, second, key);
    return { page, slot: slot < 0 ? ~slot : slot, path, isFound: slot >= 0, first: first | 0, second: second | 0 };
  }

  at(tree: TreeHeader, position: number): Cursor {
    let { root: page, size } = tree;
    assert(position >= 0 && position <= size, 'Cannot go to a position: the tree has fewer elements');
    assert(page !== NO_PAGE, 'Cannot use a collection: it has been released');
    let path: Path | undefined;
    let left = position;
    for (let level = tree.height; level > 0; level--) {
      const node = this.#node.open(page);
      let index = 0;
      // Count from the nearer end, because lists are mostly used at their ends.
      if (2 * left < size) for (; left >= node.sizeAt(index); index++) left -= node.sizeAt(index);
      else {
        index = node.count - 1;
        left -= size - node.sizeAt(index);
        while (left < 0) left += node.sizeAt(--index);
      }
      size = node.sizeAt(index);
      path = { page, index, up: path };
      page = node.pageAt(index);
    }
    return { page, slot: left | 0, path, isFound: left < size, first: 0, second: 0 };
  }

  positionOf({ path, slot }: Cursor): number {
    let position = slot;
    for (let step = path; step !== undefined; step = step.up)
      position += this.#node.open(step.page).sizeBefore(step.index);
    return position;
  }

  // Changes. Adding or merging leaves invalidates all paths.

  addToSize(tree: TreeHeader, path: Path | undefined, difference: number): void {
    tree.addToSize(difference);
    for (let step = path; step !== undefined; step = step.up)
      this.#node.open(step.page).addToSize(step.index, difference);
  }

  /** Links in the right half of the path's leaf after a split. */
  addLeaf(tree: TreeHeader, path: Path | undefined, leaf: Child): void {
    let added = leaf;
    for (let step = path; step !== undefined; step = step.up) {
      const node = this.#node.open(step.page);
      const { index } = step;
      node.addToSize(index, -added.size);
      if (node.count < this.#table.fanOut) return node.insert(index + 1, added);
      const other = this.#split(node, index);
      if (index < node.count) node.insert(index + 1, added);
      else other.insert(index + 1 - node.count, added);
      added = { page: other.page, size: other.size, first: other.firstWordAt(0), second: other.secondWordAt(0) };
    }
    const root = this.#node.open(this.#table.addInner());
    root.insert(0, { page: tree.root, size: tree.size - added.size, first: 0, second: 0 });
    root.insert(1, added);
    tree.setRoot(root.page, tree.height + 1);
  }

  /** The path's leaf and its right sibling, or its left sibling if it is the last child. */
  siblings(path: Path): readonly [left: PageNumber, right: PageNumber] {
    const node = this.#node.open(path.page);
    const left = leftOfPair(node, path.index);
    return [node.pageAt(left), node.pageAt(left + 1)];
  }

  /** Unlinks the right one of the `siblings`, whose elements have been moved to the left one, and rebalances. */
  mergeSiblings(tree: TreeHeader, path: Path): void {
    const node = this.#node.open(path.page);
    mergePair(node, leftOfPair(node, path.index));
    for (let step = path; step.up !== undefined; step = step.up) {
      if (this.#node.open(step.page).count >= Math.max(2, this.#table.fanOut >> 2)) return;
      const parent = this.#parent.open(step.up.page);
      if (!this.#mergeOrBalance(parent, leftOfPair(parent, step.up.index))) return;
    }
    this.#dropIdleRoot(tree);
  }

  /** The child for a key that has the sort words of the child `last`, and perhaps of those before it. */
  #breakTie(node: InnerNode, last: number, key: Uint8Array): number {
    const first = node.firstWordAt(last);
    const second = node.secondWordAt(last);
    let low = 1;
    for (let high = last + 1; low < high;) {
      const middle = (low + high) >>> 1;
      const isTie = node.firstWordAt(middle) === first && node.secondWordAt(middle) === second;
      if (isTie && this.leaf.open(this.#firstLeafOf(node.pageAt(middle))).compare(0, first, second, key) > 0)
        high = middle;
      else low = middle + 1;
    }
    return low - 1;
  }

  #firstLeafOf(page: PageNumber): PageNumber {
    let leaf = page;
    while (this.#table.memory.isInner(leaf)) leaf = this.#otherNode.open(leaf).pageAt(0);
    return leaf;
  }

  /**
   * Splits a full node in half. If it grows at one end, as in a queue, only one child is split off there, so that the
   * other node stays nearly full.
   */
  #split(node: InnerNode, index: number): InnerNode {
    const { count } = node;
    const middle = index === count - 1 ? count - 1 : index === 0 ? 1 : count >> 1;
    const other = this.#otherNode.open(this.#table.addInner());
    other.takeFrom(node, middle, count, 0);
    return other;
  }

  /** Merges the children at `left` and `left + 1`, or else evens them out. @returns whether they were merged. */
  #mergeOrBalance(parent: InnerNode, left: number): boolean {
    const node = this.#node.open(parent.pageAt(left));
    const other = this.#otherNode.open(parent.pageAt(left + 1));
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

  #dropIdleRoot(tree: TreeHeader): void {
    const root = this.#node.open(tree.root);
    if (root.count > 1) return;
    tree.setRoot(root.pageAt(0), tree.height - 1);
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
