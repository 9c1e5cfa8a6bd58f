import type { MemberSet } from '../interfaces.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { MEMBERS } from './layout.ts';
import { SingleTree } from './single-tree.ts';

const MEMBER_BYTES = 14;

/** A large set: a tree ordered by the hash codes of the members. */
export class TreeMemberSet extends SingleTree implements MemberSet {
  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(trees?.[0] ?? new BTree(table, MEMBERS), MEMBER_BYTES);
  }

  has(member: Uint8Array): boolean {
    return this.tree.find(member).isFound;
  }

  add(member: Uint8Array): boolean {
    const cursor = this.tree.find(member);
    if (!cursor.isFound) this.tree.insert(cursor, member);
    return !cursor.isFound;
  }

  delete(member: Uint8Array): boolean {
    return this.tree.remove(this.tree.find(member));
  }

  visit(from: number, count: number, each: (member: Buffer) => void): void {
    this.tree.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot)));
  }

  scan(cursor: number, count: number, each: (member: Buffer) => void): number {
    return this.tree.scan(cursor, count, (leaf, slot) => each(leaf.keyAt(slot)));
  }
}
