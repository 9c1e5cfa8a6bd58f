import type { Hash } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { FIELDS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const FIELD_BYTES = 16;

/** A large hash: a tree ordered by the hash codes of the fields. */
export class TreeHash extends SingleTree implements Hash {
  readonly #table: PageTable;

  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, FIELDS), FIELD_BYTES);
    this.#table = table;
  }

  get(field: Uint8Array): Buffer | undefined {
    return this.tree.find(this.#table.hash(field), 0, field) ? this.tree.value : undefined;
  }

  set(field: Uint8Array, value: Uint8Array): boolean {
    const hash = this.#table.hash(field);
    const isNew = !this.tree.find(hash, 0, field);
    if (isNew) this.tree.insert(field, value, hash);
    else this.tree.replace(field, value);
    return isNew;
  }

  delete(field: Uint8Array): boolean {
    const isThere = this.tree.find(this.#table.hash(field), 0, field);
    if (isThere) this.tree.remove();
    return isThere;
  }

  visit(from: number, count: number, each: (field: Buffer, value: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.valueAt(slot)));
  }

  scan(cursor: number, count: number, each: (field: Buffer, value: Buffer) => void): number {
    return this.tree.scan(cursor, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.valueAt(slot)));
  }
}
