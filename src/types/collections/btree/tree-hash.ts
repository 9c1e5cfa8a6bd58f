import type { Hash } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { FIELDS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const FIELD_BYTES = 16;

/** A large hash: a tree ordered by the hash codes of the fields. */
export class TreeHash extends SingleTree implements Hash {
  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, FIELDS), FIELD_BYTES);
  }

  get(field: Uint8Array): Buffer | undefined {
    const cursor = this.tree.find(field);
    return cursor.isFound ? this.tree.valueAt(cursor) : undefined;
  }

  set(field: Uint8Array, value: Uint8Array): boolean {
    const cursor = this.tree.find(field);
    if (cursor.isFound) this.tree.replace(cursor, field, value);
    else this.tree.insert(cursor, field, value);
    return !cursor.isFound;
  }

  delete(field: Uint8Array): boolean {
    return this.tree.remove(this.tree.find(field));
  }

  visit(from: number, count: number, each: (field: Buffer, value: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.valueAt(slot)));
  }

  scan(cursor: number, count: number, each: (field: Buffer, value: Buffer) => void): number {
    return this.tree.scan(cursor, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.valueAt(slot)));
  }
}
