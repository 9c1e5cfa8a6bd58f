import type { HashKey } from '../../../lib/half-sip-hash.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { TreeSortedSet } from '../btree/tree-sorted-set.ts';
import { PageTable } from '../pages/page-table.ts';

/**
 * The keys of a dataset's hashes with expiring fields, ordered by their earliest deadline, for active expiry. It is
 * derived from the hashes, so it has pages of its own, which are neither persisted nor part of snapshots.
 */
export class ExpiringHashes {
  readonly #hashKey: HashKey;
  #index: { readonly pages: PageTable; readonly keys: TreeSortedSet } | undefined;

  constructor(hashKey: HashKey) {
    this.#hashKey = hashKey;
  }

  get size(): number {
    return this.#index?.keys.size ?? 0;
  }

  get usedBytes(): number {
    return this.#index?.pages.usedBytes ?? 0;
  }

  get reservedBytes(): number {
    return this.#index?.pages.reservedBytes ?? 0;
  }

  /** @param deadline the hash's earliest one; `NEVER` removes the key. */
  set(key: Uint8Array, deadline: number): void {
    if (deadline === NEVER) return void this.#index?.keys.delete(key);
    if (this.#index === undefined) {
      const pages = new PageTable({ hashKey: this.#hashKey });
      this.#index = { pages, keys: new TreeSortedSet(pages) };
    }
    this.#index.keys.set(key, deadline);
  }

  /** The keys with a deadline at or before this time, the most overdue first. */
  due(ms: number, limit: number): Buffer[] {
    const due: Buffer[] = [];
    const keys = this.#index?.keys;
    keys?.visit(0, Math.min(limit, keys.countBelow(ms, true)), key => due.push(Buffer.from(key)));
    return due;
  }

  /** One step of defragmenting the pages. */
  compact(budget: number): void {
    this.#index?.pages.freeReleased(budget);
    this.#index?.pages.compact(budget);
  }

  clear(): void {
    this.#index?.pages.clear();
    this.#index = undefined;
  }
}
