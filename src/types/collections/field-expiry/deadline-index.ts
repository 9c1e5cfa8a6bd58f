import type { DeadlinePair } from '../../../storage/records/deadline.ts';
import { TreeSortedSet } from '../btree/tree-sorted-set.ts';
import type { PageTable } from '../pages/page-table.ts';

const KINDS = ['relative', 'absolute'] as const;

/** Keys, ordered by their earliest deadline of each kind. */
export class DeadlineIndex {
  readonly #pages: PageTable;
  readonly #keys: { -readonly [Kind in keyof DeadlinePair]?: TreeSortedSet } = {};

  constructor(pages: PageTable) {
    this.#pages = pages;
  }

  /** A key with both kinds counts twice. */
  get size(): number {
    return (this.#keys.relative?.size ?? 0) + (this.#keys.absolute?.size ?? 0);
  }

  /** @param earliest infinite for a kind that the key lacks. */
  set(key: Uint8Array, earliest: DeadlinePair): void {
    for (const kind of KINDS)
      if (Number.isFinite(earliest[kind])) {
        this.#keys[kind] ??= new TreeSortedSet(this.#pages);
        this.#keys[kind].set(key, earliest[kind]);
      } else if (this.#keys[kind]?.size) this.#keys[kind].delete(key);
  }

  delete(key: Uint8Array): void {
    for (const kind of KINDS) this.#keys[kind]?.delete(key);
  }

  /** Up to `limit` keys with a deadline that has passed, the most overdue of each kind first. A key may come twice. */
  due(until: DeadlinePair, limit: number): Buffer[] {
    const due: Buffer[] = [];
    for (const kind of KINDS) {
      const keys = this.#keys[kind];
      const count = keys?.size ? Math.min(limit - due.length, keys.countBelow(until[kind], true)) : 0;
      if (count > 0) keys!.visit(0, count, key => due.push(Buffer.from(key)));
    }
    return due;
  }

  release(): void {
    for (const kind of KINDS) this.#keys[kind]?.release();
  }
}
