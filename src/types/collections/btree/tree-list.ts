import { assert } from '../../../lib/assert.ts';
import type { List } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { ITEMS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const ELEMENT_BYTES = 6;

/** A large list: a tree that is indexed by position. */
export class TreeList extends SingleTree implements List {
  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, ITEMS), ELEMENT_BYTES);
  }

  at(position: number): Buffer | undefined {
    if (position < 0 || position >= this.size) return undefined;
    return this.tree.keyAt(this.tree.at(position));
  }

  set(position: number, value: Uint8Array): void {
    assert(position >= 0 && position < this.size, 'Cannot set an element: the list is shorter');
    this.tree.replace(this.tree.at(position), value);
  }

  insert(position: number, value: Uint8Array): void {
    this.tree.insert(this.tree.at(position), value);
  }

  remove(position: number, count: number): void {
    this.tree.removeRange(position, count);
  }

  visit(from: number, count: number, each: (value: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot)));
  }

  positionsOf(value: Uint8Array, from: number, count: number): number[] {
    const positions: number[] = [];
    let position = from;
    this.tree.visit(from, count, (leaf, slot) => {
      if (leaf.hasKey(slot, value)) positions.push(position);
      position++;
    });
    return positions;
  }
}
