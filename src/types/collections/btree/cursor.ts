import { NO_PAGE, type PageMemory, type PageNumber } from '../pages/page-memory.ts';
import { NewEntry } from './entry.ts';
import { InnerNode } from './inner-node.ts';
import type { Layout } from './layout.ts';
import { Leaf } from './leaf.ts';

/** Enough for 2^32 leaves, because each inner node has at least two children. */
const MAX_HEIGHT = 32;

/**
 * A position in a tree: the path from the root to a slot of a leaf, with reusable views of the nodes. It is needed only
 * during one call of a collection's method, so all trees of a layout share one cursor. That keeps operations free of
 * allocations, and trees cheap to open.
 */
export class Cursor {
  readonly layout: Layout;
  /** The inner nodes of the path from the root down, and the child index taken in each. */
  readonly pages = new Uint32Array(MAX_HEIGHT);
  readonly indexes = new Uint32Array(MAX_HEIGHT);
  page: PageNumber = NO_PAGE;
  slot = 0;
  /** A view of `page`. */
  readonly leaf: Leaf;

  /** A view for a sibling, or for a leaf that is compared with. */
  readonly otherLeaf: Leaf;
  readonly node: InnerNode;
  readonly otherNode: InnerNode;
  readonly parent: InnerNode;
  readonly entry: NewEntry;

  constructor(memory: PageMemory, layout: Layout) {
    this.layout = layout;
    this.leaf = new Leaf(memory, layout);
    this.otherLeaf = new Leaf(memory, layout);
    this.node = new InnerNode(memory);
    this.otherNode = new InnerNode(memory);
    this.parent = new InnerNode(memory);
    this.entry = new NewEntry(layout.hasValue);
  }
}
