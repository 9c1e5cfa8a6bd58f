import { assert } from '../../../lib/assert.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { SortedSet } from '../interfaces.ts';
import type { PageNumber } from '../pages/page-memory.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { RANKING, SCORES } from './layout.ts';
import type { Leaf } from './leaf.ts';
import { firstWordOf, scoreOf, secondWordOf } from './score-words.ts';

/** The per-member overhead in `bytes`. The member itself is stored twice. */
const MEMBER_BYTES = 40;

/**
 * A large sorted set: one tree maps members to scores, like Redis's dict, and one is ordered by score, like its
 * skiplist.
 */
export class TreeSortedSet implements SortedSet {
  readonly roots: readonly PageNumber[];
  readonly #table: PageTable;
  readonly #scores: BTree;
  readonly #ranking: BTree;

  constructor(table: PageTable, trees?: readonly BTree[]) {
    this.#table = table;
    this.#scores = trees?.[0] ?? new BTree(table, SCORES);
    this.#ranking = trees?.[1] ?? new BTree(table, RANKING);
    this.roots = [this.#scores.first, this.#ranking.first];
  }

  get size(): number {
    return this.#scores.size;
  }

  get bytes(): number {
    return 2 * this.#scores.contentBytes + MEMBER_BYTES * this.size;
  }

  score(member: Uint8Array): number | undefined {
    return this.#findScore(member) ? this.#scoreHere() : undefined;
  }

  set(member: Uint8Array, score: number): boolean {
    const first = firstWordOf(score);
    const second = secondWordOf(score);
    const hash = this.#table.hash(member);
    const isNew = !this.#scores.find(hash, 0, member);
    if (isNew) this.#scores.insert(member, undefined, hash, first, second);
    else {
      if (this.#scores.wordAt(1) === first && this.#scores.wordAt(2) === second) return false;
      this.#removeRank(member);
      this.#scores.setWord(1, first);
      this.#scores.setWord(2, second);
    }
    this.#ranking.find(first, second, member);
    this.#ranking.insert(member, undefined, first, second);
    return isNew;
  }

  delete(member: Uint8Array): boolean {
    if (!this.#findScore(member)) return false;
    this.#removeRank(member);
    this.#scores.remove();
    return true;
  }

  remove(position: number, count: number): void {
    this.visit(position, count, member => {
      this.#findScore(member);
      this.#scores.remove();
    });
    this.#ranking.removeRange(position, count);
  }

  rank(member: Uint8Array): number | undefined {
    if (!this.#findScore(member)) return undefined;
    this.#ranking.find(this.#scores.wordAt(1), this.#scores.wordAt(2), member);
    return this.#ranking.position;
  }

  countBelow(score: number, orEqual: boolean): number {
    const first = firstWordOf(score);
    const second = secondWordOf(score);
    // With `orEqual`, search for the empty member of the next representable score.
    if (!orEqual) this.#ranking.find(first, second, NO_BYTES);
    else if (second < 0xffff_ffff) this.#ranking.find(first, second + 1, NO_BYTES);
    else this.#ranking.find(first + 1, 0, NO_BYTES);
    return this.#ranking.position;
  }

  countBefore(member: Uint8Array, orEqual: boolean): number {
    if (this.size === 0) return 0;
    this.#ranking.seek(0);
    const isThere = this.#ranking.find(this.#ranking.wordAt(0), this.#ranking.wordAt(1), member);
    return this.#ranking.position + (isThere && orEqual ? 1 : 0);
  }

  visit(from: number, count: number, each: (member: Buffer, score: number) => void): void {
    this.#ranking.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot), scoreAt(leaf, slot, 0)));
  }

  scan(cursor: number, count: number, each: (member: Buffer, score: number) => void): number {
    return this.#scores.scan(cursor, count, (leaf, slot) => each(leaf.keyAt(slot), scoreAt(leaf, slot, 1)));
  }

  release(): void {
    this.#scores.release();
    this.#ranking.release();
  }

  #findScore(member: Uint8Array): boolean {
    return this.#scores.find(this.#table.hash(member), 0, member);
  }

  /** The score at the cursor of `#scores`. */
  #scoreHere(): number {
    return scoreOf(this.#scores.wordAt(1), this.#scores.wordAt(2));
  }

  #removeRank(member: Uint8Array): void {
    const isRanked = this.#ranking.find(this.#scores.wordAt(1), this.#scores.wordAt(2), member);
    assert(isRanked, 'Cannot remove a member: it has a score, but no rank');
    this.#ranking.remove();
  }
}

/** Decodes the score that starts at this word of the slot. */
function scoreAt(leaf: Leaf, slot: number, index: number): number {
  return scoreOf(leaf.wordAt(slot, index), leaf.wordAt(slot, index + 1));
}
