import type { HashKey } from '../../../lib/half-sip-hash.ts';
import type { DeadlinePair, EarliestDeadlines } from '../../../storage/records/deadline.ts';
import { PageTable } from '../pages/page-table.ts';
import { DeadlineIndex } from './deadline-index.ts';

/**
 * The keys of a dataset's hashes with expiring fields, ordered by their earliest deadline, for active expiry. It is
 * derived from the hashes, so it has pages of its own, which are neither persisted nor part of snapshots.
 */
export class ExpiringHashes {
  readonly #hashKey: HashKey;
  #index: { readonly pages: PageTable; readonly keys: DeadlineIndex } | undefined;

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

  set(key: Uint8Array, earliest: EarliestDeadlines): void {
    if (earliest.isEmpty) return this.delete(key);
    if (this.#index === undefined) {
      const pages = new PageTable({ hashKey: this.#hashKey });
      this.#index = { pages, keys: new DeadlineIndex(pages) };
    }
    this.#index.keys.set(key, earliest);
  }

  delete(key: Uint8Array): void {
    this.#index?.keys.delete(key);
  }

  /** As `DeadlineIndex.due`. */
  due(until: DeadlinePair, limit: number): Buffer[] {
    return this.#index?.keys.due(until, limit) ?? [];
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
