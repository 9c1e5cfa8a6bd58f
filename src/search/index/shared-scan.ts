import { END_OF_KEYS, FIRST_POSITION, type KeyPage, type ScanPosition } from '../../storage/operations/key-page.ts';

/** A circular scan of all keys. A member joins at any position, and is finished when the scan has returned there. */
export class SharedScan<Member> {
  #position = FIRST_POSITION;
  /** In ascending order. An end beyond `END_OF_KEYS` is in the next lap. */
  readonly #ends = new Map<Member, ScanPosition>();

  get isActive(): boolean {
    return this.#ends.size > 0;
  }

  has(member: Member): boolean {
    return this.#ends.has(member);
  }

  join(member: Member): void {
    this.#ends.set(member, this.#position + END_OF_KEYS);
  }

  leave(member: Member): void {
    this.#ends.delete(member);
  }

  /** At least 0, and less than 1. */
  progressOf(member: Member): number {
    return 1 - (this.#ends.get(member)! - this.#position) / END_OF_KEYS;
  }

  /** @param visit gives the page at a position to the members. @returns those that have finished, and left. */
  advance(visit: (from: ScanPosition) => KeyPage): readonly Member[] {
    const finished: Member[] = [];
    this.#position = visit(this.#position).next;
    for (const [member, end] of this.#ends) {
      if (end > this.#position) break;
      this.#ends.delete(member);
      finished.push(member);
    }
    if (this.#position === END_OF_KEYS) {
      this.#position = FIRST_POSITION;
      for (const [member, end] of this.#ends) this.#ends.set(member, end - END_OF_KEYS);
    }
    return finished;
  }
}
