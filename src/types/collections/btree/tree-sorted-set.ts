import { assert } from '../../../lib/assert.ts';
import type { SortedSet } from '../interfaces.ts';
import type { PageNumber } from '../pages/page-memory.ts';
import type { PageTable } from '../pages/page-table.ts';
import { BTree } from './btree.ts';
import { RANKING, SCORES } from './layout.ts';
import { firstWordOf, secondWordOf } from './score-words.ts';

/** The per-member overhead in `bytes`. The member itself is stored twice. */
const MEMBER_BYTES = 40;

/**
 * A large sorted set: one tree maps members to scores, like Redis's dict, and one is ordered by score, like its
 * skiplist.
 */
export class TreeSortedSet implements SortedSet {
  readonly roots: readonly PageNumber[];
  readonly #scores: BTree;
  readonly #ranking: BTree;

  constructor(table: PageTable, trees?: readonly BTree[]) {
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
    const cursor = this.#scores.find(member);
    return cursor.isFound ? this.#scores.scoreAt(cursor) : undefined;
  }

  set(member: Uint8Array, score: number): boolean {
    const cursor = this.#scores.find(member);
    if (cursor.isFound) {
      const previous = this.#scores.scoreAt(cursor);
      if (previous === score) return false;
      this.#removeRank(previous, member);
    }
    this.#scores.setScore(cursor.isFound ? cursor : this.#scores.insert(cursor, member), score);
    this.#ranking.insert(this.#ranking.findByScore(score, member), member);
    return !cursor.isFound;
  }

  delete(member: Uint8Array): boolean {
    const cursor = this.#scores.find(member);
    if (cursor.isFound) this.#removeRank(this.#scores.scoreAt(cursor), member);
    return this.#scores.remove(cursor);
  }

  remove(position: number, count: number): void {
    this.visit(position, count, member => this.#scores.remove(this.#scores.find(member)));
    this.#ranking.removeRange(position, count);
  }

  rank(member: Uint8Array): number | undefined {
    const score = this.score(member);
    return score === undefined ? undefined : this.#ranking.positionOf(this.#ranking.findByScore(score, member));
  }

  countBelow(score: number, orEqual: boolean): number {
    // With `orEqual`, search for the next representable score.
    const second = secondWordOf(score) + (orEqual ? 1 : 0);
    const carry = second > 0xffff_ffff ? 1 : 0;
    return this.#ranking.positionOf(this.#ranking.findByWords(firstWordOf(score) + carry, second >>> 0));
  }

  countBefore(member: Uint8Array, orEqual: boolean): number {
    if (this.size === 0) return 0;
    const cursor = this.#ranking.findByScore(this.#ranking.scoreAt(this.#ranking.at(0)), member);
    return this.#ranking.positionOf(cursor) + (cursor.isFound && orEqual ? 1 : 0);
  }

  visit(from: number, count: number, each: (member: Buffer, score: number) => void): void {
    this.#ranking.visit(from, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.scoreAt(slot)));
  }

  scan(cursor: number, count: number, each: (member: Buffer, score: number) => void): number {
    return this.#scores.scan(cursor, count, (leaf, slot) => each(leaf.keyAt(slot), leaf.scoreAt(slot)));
  }

  release(): void {
    this.#scores.release();
    this.#ranking.release();
  }

  #removeRank(score: number, member: Uint8Array): void {
    const wasRanked = this.#ranking.remove(this.#ranking.findByScore(score, member));
    assert(wasRanked, 'Cannot remove a member: it has a score, but no rank');
  }
}
