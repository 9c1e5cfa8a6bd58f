import type { SortedMap } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { firstWordOfKey, secondWordOfKey } from './key-words.ts';
import { SORTED_KEYS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const KEY_BYTES = 20;

/** A large sorted map: a tree ordered by key. */
export class TreeSortedMap extends SingleTree implements SortedMap {
  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, SORTED_KEYS), KEY_BYTES);
  }

  get contentBytes(): number {
    return this.tree.contentBytes;
  }

  get(key: Uint8Array): Buffer | undefined {
    return this.#find(key) ? this.tree.value : undefined;
  }

  set(key: Uint8Array, value: Uint8Array): boolean {
    const isNew = !this.#find(key);
    if (isNew) this.tree.insert(key, value, firstWordOfKey(key), secondWordOfKey(key));
    else this.tree.replace(key, value);
    return isNew;
  }

  delete(key: Uint8Array): boolean {
    const isThere = this.#find(key);
    if (isThere) this.tree.remove();
    return isThere;
  }

  remove(position: number, count: number): void {
    this.tree.removeRange(position, count);
  }

  countBefore(key: Uint8Array): number {
    this.#find(key);
    return this.tree.position;
  }

  visit(from: number, count: number, each: (key: Buffer, value: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.valueAt(slot)));
  }

  #find(key: Uint8Array): boolean {
    return this.tree.find(firstWordOfKey(key), secondWordOfKey(key), key);
  }
}
