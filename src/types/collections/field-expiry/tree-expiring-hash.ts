import { NEVER } from '../../../storage/records/record.ts';
import type { BTree } from '../btree/btree.ts';
import { TreeHash } from '../btree/tree-hash.ts';
import { TreeSortedSet } from '../btree/tree-sorted-set.ts';
import type { PageTable } from '../pages/page-table.ts';
import type { HashWithDeadlines } from './deadlines.ts';

/**
 * A large hash, and a sorted set of its expiring fields, scored by deadline. The set exists only while it has members,
 * so every large hash can be of this class, and its first deadline costs no conversion.
 */
export class TreeExpiringHash extends TreeHash implements HashWithDeadlines {
  readonly #table: PageTable;
  #deadlines: TreeSortedSet | undefined;

  /** @param trees the restored fields, followed by the two trees of the sorted set if there is one. */
  constructor(table: PageTable, trees?: readonly BTree[]) {
    super(table, trees);
    this.#table = table;
    if (trees !== undefined && trees.length > 1) this.#setDeadlines(new TreeSortedSet(table, trees.slice(1)));
  }

  #setDeadlines(deadlines: TreeSortedSet | undefined): void {
    this.#deadlines = deadlines;
    this.roots = [this.tree.first, ...(deadlines?.roots ?? [])];
  }

  override get bytes(): number {
    return super.bytes + (this.#deadlines?.bytes ?? 0);
  }

  override release(): void {
    super.release();
    this.#deadlines?.release();
  }

  get earliestDeadline(): number {
    let earliest = NEVER;
    this.#deadlines?.visit(0, 1, (_field, deadline) => {
      earliest = deadline;
    });
    return earliest;
  }

  deadlineOf(field: Uint8Array): number {
    return this.#deadlines?.score(field) ?? NEVER;
  }

  setDeadline(field: Uint8Array, deadline: number): void {
    if (deadline !== NEVER) {
      if (this.#deadlines === undefined) this.#setDeadlines(new TreeSortedSet(this.#table));
      this.#deadlines!.set(field, deadline);
    } else if (this.#deadlines?.delete(field) && this.#deadlines.size === 0) {
      this.#deadlines.release();
      this.#setDeadlines(undefined);
    }
  }

  countDue(ms: number): number {
    return this.#deadlines?.countBelow(ms, true) ?? 0;
  }

  dueFields(ms: number, from: number, count: number): Buffer[] {
    const due: Buffer[] = [];
    this.#deadlines?.visit(from, Math.min(count, this.countDue(ms) - from), field => due.push(Buffer.from(field)));
    return due;
  }

  positionOf(field: Uint8Array): number {
    return this.tree.positionOf(this.tree.find(field));
  }
}
