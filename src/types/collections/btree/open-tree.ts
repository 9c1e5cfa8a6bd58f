import { ChunkedDoubles, NumberList } from '../../../lib/chunked-array.ts';
import type { Steps } from '../../../lib/steps.ts';
import { PER_SLICE, PER_TASK } from '../../../lib/time-slices.ts';
import { NO_PAGE, type PageNumber } from '../pages/page-memory.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { type Child, InnerNode } from './inner-node.ts';
import type { Layout } from './layout.ts';
import { Leaf } from './leaf.ts';

/** Thrown when the restored pages of a collection are missing, damaged, or belong to another one. */
export class BrokenTreeError extends Error {
  override readonly name = 'BrokenTreeError';
}

const NODE_WORDS = 3;

/** The nodes of one level, from left to right. */
class Level {
  readonly #words = new NumberList();
  readonly #sizes = new ChunkedDoubles();

  get length(): number {
    return this.#words.length / NODE_WORDS;
  }

  add({ page, size, first, second }: Child): void {
    this.#sizes.set(this.length, size);
    for (const word of [page, first, second]) this.#words.push(word);
  }

  at(index: number): Child {
    const [words, at] = [this.#words, NODE_WORDS * index];
    return { page: words.at(at), size: this.#sizes.get(index), first: words.at(at + 1), second: words.at(at + 2) };
  }
}

/**
 * Rebuilds the trees of a collection from its restored leaves. The two trees of a sorted set, which come last, must
 * have the same size.
 *
 * @param layouts one for each tree.
 * @param roots the first leaf of each.
 * @throws BrokenTreeError if the leaves are inconsistent. Those that were found are freed.
 */
export function* openTrees(
  table: PageTable,
  layouts: readonly Layout[],
  roots: readonly PageNumber[],
): Steps<readonly BTree[]> {
  const opened: BTree[] = [];
  try {
    for (const [i, layout] of layouts.entries()) opened.push(yield* openTree(table, layout, roots[i]!));
    const sizes = opened.slice(-2).map(({ size }) => size);
    if (sizes.every(size => size === sizes[0])) return opened;
    throw new BrokenTreeError(`Cannot open a collection: its trees have ${sizes.join(' and ')} elements`);
  } catch (error) {
    for (const tree of opened) tree.release();
    throw error;
  }
}

/** Bulk loading: follows the chain of leaves, and builds the inner nodes level by level. */
function* openTree(table: PageTable, layout: Layout, first: PageNumber): Steps<BTree> {
  const chain = new LeafChain(table, layout, first);
  let level = yield* chain.read();
  let height = 0;
  for (; level.length > 1; height++) level = yield* buildParents(table, level);
  const header = table.headers.create(first);
  header.setRoot(level.at(0).page, height);
  header.addToSize(chain.size);
  header.addToContent(chain.contentBytes);
  return new BTree(table, layout, first);
}

/** Validates the leaves of a tree, mostly from their summaries in `RestoredLeaves`. */
class LeafChain {
  size = 0;
  contentBytes = 0;
  readonly #table: PageTable;
  readonly #layout: Layout;
  readonly #first: PageNumber;
  /** Pages that belong to this tree. */
  readonly #claimed = new NumberList();
  /** The sort words of the last element so far. */
  #lastFirst = 0;
  #lastSecond = 0;

  constructor(table: PageTable, layout: Layout, first: PageNumber) {
    this.#table = table;
    this.#layout = layout;
    this.#first = first;
  }

  *read(): Steps<Level> {
    const level = new Level();
    let left = PER_SLICE.lookups;
    for (let page = this.#first; page !== NO_PAGE;) {
      const leaf = this.#check(page);
      const { next, size, first, second } = leaf;
      level.add({ page, size, first, second });
      this.size += size;
      this.contentBytes += leaf.contentBytes;
      left--;
      if (leaf.hasLarge) left -= this.#readLarge(page);
      if (left <= 0) {
        left = PER_SLICE.lookups;
        yield;
      }
      page = next;
    }
    return level;
  }

  #check(page: PageNumber): PageTable['restored'] {
    const leaf = this.#table.restored;
    if (!leaf.open(page) || leaf.layout === undefined) this.#refuse(page, 'is no leaf');
    if (leaf.layout !== this.#layout) this.#refuse(page, 'has elements of another type');
    if (!this.#claim(page)) this.#refuse(page, 'belongs to another tree, or comes twice');
    if (leaf.size === 0 && (page !== this.#first || leaf.next !== NO_PAGE)) this.#refuse(page, 'is empty');
    const { first, second } = leaf;
    const isInOrder = first > this.#lastFirst || (first === this.#lastFirst && second >= this.#lastSecond);
    if (leaf.isDisordered || !isInOrder) this.#refuse(page, 'has elements that are out of order');
    this.#lastFirst = leaf.lastFirst;
    this.#lastSecond = leaf.lastSecond;
    return leaf;
  }

  /** Claims the overflow pages of a leaf. @returns the leaf's number of elements. */
  #readLarge(page: PageNumber): number {
    const leaf = new Leaf(this.#table.memory, this.#layout).open(page);
    for (let slot = 0; slot < leaf.size; slot++) {
      if (!leaf.hasLargeAt(slot)) continue;
      for (const large of leaf.largePagesAt(slot)) {
        if (this.#table.memory.kindOf(large) !== 'large') this.#refuse(page, `needs page ${large}, which is missing`);
        if (!this.#claim(large)) this.#refuse(page, `needs page ${large}, which another element has`);
      }
      this.contentBytes += leaf.contentBytesAt(slot);
    }
    return leaf.size;
  }

  #claim(page: PageNumber): boolean {
    const isFree = this.#table.claim(page);
    if (isFree) this.#claimed.push(page);
    return isFree;
  }

  /** Frees the pages claimed so far, which would otherwise leak, and throws. */
  #refuse(page: PageNumber, fault: string): never {
    while (this.#claimed.length > 0) this.#table.free(this.#claimed.pop()!);
    throw new BrokenTreeError(`Cannot open the tree that begins at page ${this.#first}: page ${page} ${fault}`);
  }
}

/** Builds the parents of a level of at least two nodes, each about three quarters full. */
function* buildParents(table: PageTable, children: Level): Steps<Level> {
  const parents = new Level();
  const total = children.length;
  const count = Math.ceil(total / ((table.fanOut * 3) >> 2));
  const node = new InnerNode(table.memory);
  for (let i = 0, child = 0; i < count; i++) {
    node.open(table.addInner());
    const start = child;
    for (const end = Math.floor(((i + 1) * total) / count); child < end; child++)
      node.insert(child - start, children.at(child));
    parents.add({ ...children.at(start), page: node.page, size: node.size });
    if (i % PER_TASK.records === PER_TASK.records - 1) yield;
  }
  return parents;
}
