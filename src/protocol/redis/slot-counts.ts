/**
 * Searching this many numbers costs less than a `Map`, which is rebuilt several times as a pipeline fills and drains
 * it.
 */
const MAX_SINGLES = 32;

/** A sparse counter per slot. */
export class SlotCounts {
  /** Slots whose count is 1. All others are in `#counts`. */
  readonly #singles: number[] = [];
  readonly #counts = new Map<number, number>();
  #size = 0;

  /** The number of slots with a positive count. */
  get size(): number {
    return this.#size;
  }

  /** The slots with a positive count. */
  keys(): Iterable<number> {
    return [...this.#singles, ...this.#counts.keys()];
  }

  has(slot: number): boolean {
    return this.countOf(slot) > 0;
  }

  countOf(slot: number): number {
    if (this.#singles.includes(slot)) return 1;
    return this.#counts.size === 0 ? 0 : (this.#counts.get(slot) ?? 0);
  }

  add(slot: number): void {
    const count = this.countOf(slot);
    if (count === 0) this.#size++;
    if (count === 0 && this.#singles.length < MAX_SINGLES) return void this.#singles.push(slot);
    this.#removeSingle(slot);
    this.#counts.set(slot, count + 1);
  }

  remove(slot: number): void {
    const left = this.#removeSingle(slot) ? 0 : this.#removeCounted(slot);
    if (left === 0) this.#size--;
  }

  /** @returns the slot's remaining count. */
  #removeCounted(slot: number): number {
    const left = this.#counts.get(slot)! - 1;
    if (left === 0) this.#counts.delete(slot);
    else this.#counts.set(slot, left);
    return left;
  }

  #removeSingle(slot: number): boolean {
    const at = this.#singles.indexOf(slot);
    if (at < 0) return false;
    const last = this.#singles.pop()!;
    if (last !== slot) this.#singles[at] = last;
    return true;
  }
}
