import type { SortedMap } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { SORTED_KEYS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const KEY_BYTES = 20;

/** A large sorted map: a tree ordered by key. Most searches are for a stream's state and groups, which sort first. */
export class TreeSortedMap extends SingleTree implements SortedMap {
  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, SORTED_KEYS), KEY_BYTES);
  }

  get contentBytes(): number {
    return this.tree.contentBytes;
  }

  get(key: Uint8Array): Buffer | undefined {
    const cursor = this.tree.findInFirstLeaf(key) ?? this.tree.find(key);
    return cursor.isFound ? this.tree.valueAt(cursor) : undefined;
  }

  set(key: Uint8Array, value: Uint8Array, isLikelyLast = false): boolean {
    if (!isLikelyLast) {
      const held = this.tree.findInFirstLeaf(key);
      if (held?.isFound && this.tree.overwrite(held, value)) return false;
    }
    const cursor = isLikelyLast ? this.tree.findFromEnd(key) : this.tree.find(key);
    if (cursor.isFound) this.tree.replace(cursor, key, value);
    else this.tree.insert(cursor, key, value);
    return !cursor.isFound;
  }

  delete(key: Uint8Array): boolean {
    return this.tree.remove(this.tree.find(key));
  }

  remove(position: number, count: number): void {
    this.tree.removeRange(position, count);
  }

  countBefore(key: Uint8Array): number {
    return this.tree.positionOf(this.tree.findInFirstLeaf(key) ?? this.tree.find(key));
  }

  visit(from: number, count: number, each: (key: Buffer, value: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.valueAt(slot)));
  }
}
