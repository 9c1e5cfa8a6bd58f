import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import { BTree } from '../../types/collections/btree/btree.ts';
import { RANKING } from '../../types/collections/btree/layout.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import { scratchId } from './scratch.ts';

export interface NumberBounds {
  readonly min: number;
  readonly max: number;
  readonly excludesMin?: boolean;
  readonly excludesMax?: boolean;
}

export function isInBounds(number: number, { min, max, excludesMin, excludesMax }: NumberBounds): boolean {
  return (excludesMin ? number > min : number >= min) && (excludesMax ? number < max : number <= max);
}

const AFTER_ALL_IDS = Buffer.alloc(5, 0xff);

/** Documents in the order of a number. */
export class NumberIndex {
  /** The sort words are the number, and the key is the document's id. */
  readonly #tree: BTree;

  constructor(pages: PageTable) {
    this.#tree = new BTree(pages, RANKING);
  }

  get postingCount(): number {
    return this.#tree.size;
  }

  add(number: number, document: number): void {
    const key = scratchId(document);
    const cursor = this.#tree.findByScore(number, key);
    if (!cursor.isFound) this.#tree.insert(cursor, key);
  }

  remove(number: number, document: number): void {
    this.#tree.remove(this.#tree.findByScore(number, scratchId(document)));
  }

  release(): void {
    this.#tree.release();
  }

  /** The number of values within the bounds, in logarithmic time. */
  count({ min, max, excludesMin = false, excludesMax }: NumberBounds): number {
    return Math.max(0, this.#countBelow(max, !excludesMax) - this.#countBelow(min, excludesMin));
  }

  visit(bounds: NumberBounds, pace: Pace, each: (document: number) => void): Steps<void> {
    const start = this.#countBelow(bounds.min, bounds.excludesMin === true);
    return pace.inBlocks(start, start + this.count(bounds), 40, (from, to) =>
      this.#tree.visit(from, to - from, (leaf, slot) => each(leaf.bytes.readUInt32BE(leaf.entryOffsetAt(slot)))),
    );
  }

  #countBelow(number: number, countsEqual: boolean): number {
    return this.#tree.positionOf(this.#tree.findByScore(number, countsEqual ? AFTER_ALL_IDS : NO_BYTES));
  }
}
