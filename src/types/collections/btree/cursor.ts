import type { PageNumber } from '../pages/page-memory.ts';

/** A path from a node up to the root: the node's parent, its index there, and the parent's own path. */
export interface Path {
  readonly page: PageNumber;
  readonly index: number;
  readonly up: Path | undefined;
}

/** An element of a tree, or the point at which to insert one. It is valid until that tree changes. */
export interface Cursor {
  readonly page: PageNumber;
  readonly slot: number;
  /** Undefined if the leaf is the root. */
  readonly path: Path | undefined;
  readonly isFound: boolean;
  /** The sort words that were searched for, which a new element gets. Signed, because V8 boxes larger numbers. */
  readonly first: number;
  readonly second: number;
}
