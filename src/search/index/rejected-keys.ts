import { TreeMemberSet } from '../../types/collections/btree/tree-member-set.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import { membersOf } from './changed-keys.ts';
import { scratchBytes } from './scratch.ts';

/** Indexes with a `FILTER` each may share a prefix, and would each list nearly all of its keys. */
const MAX_KEYS = 1_000;

/** The keys that have an index's prefix and type, but are not among its documents. */
export class RejectedKeys {
  readonly #pages: PageTable;
  /** Undefined until the first one, and after too many. */
  #keys: TreeMemberSet | undefined;
  isComplete = true;

  constructor(pages: PageTable) {
    this.#pages = pages;
  }

  set(key: string, isRejected: boolean): void {
    if (!isRejected) return void this.#keys?.delete(scratchBytes(key));
    if (!this.isComplete) return;
    this.#keys ??= new TreeMemberSet(this.#pages);
    this.#keys.add(scratchBytes(key));
    if (this.#keys.size > MAX_KEYS) this.release();
  }

  *all(): Generator<string, undefined> {
    if (this.#keys !== undefined) yield* membersOf(this.#keys);
  }

  release(): void {
    this.#keys?.release();
    this.#keys = undefined;
    this.isComplete = false;
  }
}
