import { assert } from '../../lib/assert.ts';
import { BTree } from './btree/btree.ts';
import { layoutOf } from './btree/leaf.ts';
import { ENCODINGS, type Tree } from './encodings.ts';
import { NO_PAGE, type PageNumber } from './pages/page-memory.ts';
import type { PageTable } from './pages/page-table.ts';

const BY_FIRST_LAYOUT = new Map(Object.values(ENCODINGS).map(encodings => [encodings.layouts[0]!, encodings]));

const CACHED_TREES = 64;

/**
 * The large collections that keys hold, each identified by its first root. Their state is in the `TreeHeader`s, so a
 * `Tree` is only a view, and there may be any number of collections.
 */
export class StoredTrees {
  readonly #pages: PageTable;
  /** A direct-mapped cache of the views that commands have last changed. */
  #cache: (Tree | undefined)[] = [];
  #bytes = 0;

  constructor(pages: PageTable) {
    this.#pages = pages;
  }

  /** The sum of `Tree.bytes`. */
  get bytes(): number {
    return this.#bytes;
  }

  at(root: PageNumber): Tree {
    const cached = this.#cache[root % CACHED_TREES];
    if (cached?.roots[0] === root) return cached;
    const pages = this.#pages;
    assert(pages.headers.of(root)?.countedBytes !== undefined, 'Cannot open a collection: its tree is missing');
    const trees: BTree[] = [];
    for (let first = root; first !== NO_PAGE; first = trees[trees.length - 1]!.header.nextTree)
      trees.push(new BTree(pages, layoutOf(pages.memory, first), first));
    return BY_FIRST_LAYOUT.get(layoutOf(pages.memory, root))!.makeTree(pages, trees);
  }

  /** Adds a collection, or records its new size and roots. */
  put(tree: Tree): void {
    const { roots, bytes } = tree;
    const first = this.#pages.headers.of(roots[0]!)!;
    this.#bytes += bytes - (first.countedBytes ?? 0);
    first.countedBytes = bytes;
    this.#cache[roots[0]! % CACHED_TREES] = tree;
    // Further trees come and go together.
    if (first.nextTree === (roots[1] ?? NO_PAGE)) return;
    for (const [i, root] of roots.entries()) this.#pages.headers.of(root)!.nextTree = roots[i + 1] ?? NO_PAGE;
  }

  /** Removes a collection without releasing its pages. @returns undefined if there is no such collection. */
  take(root: PageNumber): Tree | undefined {
    const header = this.#pages.headers.of(root);
    if (header?.countedBytes === undefined) return undefined;
    const tree = this.at(root);
    this.#bytes -= header.countedBytes;
    header.countedBytes = undefined;
    this.#cache[root % CACHED_TREES] = undefined;
    return tree;
  }

  /** Call after clearing the pages. */
  clear(): void {
    this.#cache = [];
    this.#bytes = 0;
  }
}
