import type { ByteRange } from '../../../lib/byte-range.ts';
import type { SortedSet } from '../interfaces.ts';
import { PackedElements } from './packed-elements.ts';

export const SCORE_BYTES = 8;

/** Scratch space for a binary search: the offset of each member, then the end. */
const offsets: number[] = [];

/** A small sorted set: its members in order, each with its score. */
export class PackedSortedSet implements SortedSet {
  readonly elements: PackedElements;

  constructor(value: ByteRange | undefined) {
    this.elements = new PackedElements(value, SCORE_BYTES);
  }

  get size(): number {
    return this.elements.count;
  }

  score(member: Uint8Array): number | undefined {
    const at = this.elements.find(member);
    return at < 0 ? undefined : this.#scoreAt(at);
  }

  set(member: Uint8Array, score: number): boolean {
    const { elements } = this;
    const held = elements.find(member);
    if (held >= 0) {
      if (this.#scoreAt(held) === score) return false;
      elements.replace(held, elements.next(held), -1);
    }
    const at = offsets[this.#search(score, member)]!;
    elements.replace(at, at, 1, member);
    elements.writeDouble(elements.tailAt(at), score);
    return held < 0;
  }

  delete(member: Uint8Array): boolean {
    const { elements } = this;
    const at = elements.find(member);
    if (at < 0) return false;
    elements.replace(at, elements.next(at), -1);
    return true;
  }

  remove(position: number, count: number): void {
    this.elements.remove(position, count);
  }

  rank(member: Uint8Array): number | undefined {
    const at = this.elements.find(member);
    return at < 0 ? undefined : this.#countWhile(other => other < at);
  }

  countBelow(score: number, orEqual: boolean): number {
    return this.#search(score, orEqual);
  }

  countBefore(member: Uint8Array, orEqual: boolean): number {
    return this.#countWhile(at => {
      const order = this.elements.compare(at, member);
      return order < 0 || (orEqual && order === 0);
    });
  }

  visit(from: number, count: number, each: (member: Buffer, score: number) => void): void {
    const { elements } = this;
    let at = elements.offsetOf(Math.min(from, this.size));
    for (let left = count; left > 0 && elements.has(at); left--) {
      each(elements.at(at), this.#scoreAt(at));
      at = elements.next(at);
    }
  }

  /** Returns everything in one call, as Redis does for a listpack. */
  scan(_cursor: number, _count: number, each: (member: Buffer, score: number) => void): number {
    this.visit(0, this.size, each);
    return 0;
  }

  #scoreAt(at: number): number {
    return this.elements.doubleAt(this.elements.tailAt(at));
  }

  /**
   * Counts the members before a score, and fills `offsets`. Skipping a member is much cheaper than reading its score.
   *
   * @param tie which members with that very score count: all, none, or those that sort before a member.
   */
  #search(score: number, tie: boolean | Uint8Array): number {
    const { elements } = this;
    let high = this.size;
    offsets[0] = elements.offsetOf(0);
    for (let i = 0, at = offsets[0]; i < high; offsets[++i] = at) at = elements.next(at);
    let low = 0;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const at = offsets[middle]!;
      const held = this.#scoreAt(at);
      const isBefore = held === score ? (typeof tie === 'boolean' ? tie : elements.compare(at, tie) < 0) : held < score;
      if (isBefore) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #countWhile(holds: (at: number) => boolean): number {
    const { elements } = this;
    let count = 0;
    for (let at = elements.offsetOf(0); elements.has(at) && holds(at); at = elements.next(at)) count++;
    return count;
  }
}
