import { TreeMemberSet } from '../../types/collections/btree/tree-member-set.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import { scratchBytes } from './scratch.ts';

const MAX_HEAP_KEYS = 256;
const MAX_HEAP_KEY_BYTES = 256;

/** The keys that an index has to read again. One script may change millions, so all but a few wait outside the heap. */
export class ChangedKeys {
  readonly #few = new Set<string>();
  readonly #rest: TreeMemberSet;

  constructor(pages: PageTable) {
    this.#rest = new TreeMemberSet(pages);
  }

  get isEmpty(): boolean {
    return this.#few.size === 0 && this.#rest.size === 0;
  }

  add(key: string): void {
    if (this.#few.size < MAX_HEAP_KEYS && key.length <= MAX_HEAP_KEY_BYTES) this.#few.add(key);
    else if (!this.#few.has(key)) this.#rest.add(scratchBytes(key));
  }

  /** Removes each key as it yields it. Keys that are added meanwhile may remain. */
  *drain(): Generator<string, void> {
    for (const key of this.#few) {
      this.#few.delete(key);
      yield key;
    }
    for (const { tree } = this.#rest; tree.size > 0; ) {
      const cursor = tree.at(tree.size - 1);
      const key = tree.keyAt(cursor).toString('latin1');
      tree.remove(cursor);
      yield key;
    }
  }

  release(): void {
    this.#rest.release();
  }
}
