import type { MemberSet } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { MEMBERS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const MEMBER_BYTES = 14;

/** A large set: a tree ordered by the hash codes of the members. */
export class TreeMemberSet extends SingleTree implements MemberSet {
  readonly #table: PageTable;

  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, MEMBERS), MEMBER_BYTES);
    this.#table = table;
  }

  has(member: Uint8Array): boolean {
    return this.tree.find(this.#table.hash(member), 0, member);
  }

  add(member: Uint8Array): boolean {
    const hash = this.#table.hash(member);
    const isNew = !this.tree.find(hash, 0, member);
    if (isNew) this.tree.insert(member, undefined, hash);
    return isNew;
  }

  delete(member: Uint8Array): boolean {
    const isThere = this.has(member);
    if (isThere) this.tree.remove();
    return isThere;
  }

  visit(from: number, count: number, each: (member: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot)));
  }

  scan(cursor: number, count: number, each: (member: Buffer) => void): number {
    return this.tree.scan(cursor, count, (leaf, slot) => each(leaf.keyAt(slot)));
  }
}
