import { type DeadlinePair, EarliestDeadlines, FIRST_ABSOLUTE } from '../../../storage/records/deadline.ts';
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

  get earliest(): EarliestDeadlines {
    const earliest = new EarliestDeadlines();
    const deadlines = this.#deadlines;
    if (deadlines === undefined) return earliest;
    for (const rank of [0, deadlines.countBelow(FIRST_ABSOLUTE, false)])
      if (rank < deadlines.size) deadlines.visit(rank, 1, (_field, deadline) => earliest.add(deadline));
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

  countDue(until: DeadlinePair): number {
    const { relative, absolute } = this.#dueRanks(until);
    return relative + absolute;
  }

  dueFields(until: DeadlinePair, from: number, count: number): Buffer[] {
    const { relative, firstAbsolute, absolute } = this.#dueRanks(until);
    const due: Buffer[] = [];
    const add = (first: number, end: number): void => {
      const length = Math.min(count - due.length, end - first);
      if (length > 0) this.#deadlines!.visit(first, length, field => due.push(Buffer.from(field)));
    };
    add(from, relative);
    add(firstAbsolute + Math.max(0, from - relative), firstAbsolute + absolute);
    return due;
  }

  /** How many deadlines of each kind have passed, and the rank at which the absolute ones begin. */
  #dueRanks(until: DeadlinePair): { relative: number; firstAbsolute: number; absolute: number } {
    const deadlines = this.#deadlines;
    if (deadlines === undefined) return { relative: 0, firstAbsolute: 0, absolute: 0 };
    const firstAbsolute = deadlines.countBelow(FIRST_ABSOLUTE, false);
    const absolute = firstAbsolute === deadlines.size ? 0 : deadlines.countBelow(until.absolute, true) - firstAbsolute;
    return { relative: deadlines.countBelow(until.relative, true), firstAbsolute, absolute };
  }

  positionOf(field: Uint8Array): number {
    return this.tree.positionOf(this.tree.find(field));
  }
}
