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

  get size(): number {
    return this.#few.size + this.#rest.size;
  }

  add(key: string): void {
    if (this.#few.size < MAX_HEAP_KEYS && key.length <= MAX_HEAP_KEY_BYTES) this.#few.add(key);
    else if (!this.#few.has(key)) this.#rest.add(scratchBytes(key));
  }

  *all(): Generator<string, undefined> {
    yield* this.#few;
    yield* membersOf(this.#rest);
  }

  /** Removes any key. There must be one. */
  take(): string {
    for (const key of this.#few) {
      this.#few.delete(key);
      return key;
    }
    const { tree } = this.#rest;
    const cursor = tree.at(tree.size - 1);
    const key = tree.keyAt(cursor).toString('latin1');
    tree.remove(cursor);
    return key;
  }

  release(): void {
    this.#rest.release();
  }
}

/** The set must not change meanwhile. */
export function* membersOf({ tree }: TreeMemberSet): Generator<string, undefined> {
  for (let i = 0; i < tree.size; i++) yield tree.keyAt(tree.at(i)).toString('latin1');
}
