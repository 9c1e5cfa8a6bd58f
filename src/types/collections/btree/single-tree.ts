import type { PageNumber } from '../pages/page-memory.ts';
import type { BTree } from './btree.ts';

/** A large collection that consists of one B+ tree. */
export class SingleTree {
  roots: readonly PageNumber[];
  readonly tree: BTree;
  readonly #elementBytes: number;

  /** @param elementBytes the per-element overhead in `bytes`. */
  constructor(tree: BTree, elementBytes: number) {
    this.tree = tree;
    this.roots = [tree.first];
    this.#elementBytes = elementBytes;
  }

  get size(): number {
    return this.tree.size;
  }

  get bytes(): number {
    return this.tree.contentBytes + this.#elementBytes * this.size;
  }

  release(): void {
    this.tree.release();
  }
}
