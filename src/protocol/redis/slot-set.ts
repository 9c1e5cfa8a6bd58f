import { SLOT_COUNT } from './slots.ts';

/** A set of slots as a bitmap, searched 32 slots at a time. */
export class SlotSet {
  readonly #words = new Uint32Array(SLOT_COUNT / 32);

  add(slot: number): void {
    this.#words[slot >>> 5]! |= 1 << (slot & 31);
  }

  delete(slot: number): void {
    this.#words[slot >>> 5]! &= ~(1 << (slot & 31));
  }

  has(slot: number): boolean {
    return (this.#words[slot >>> 5]! & (1 << (slot & 31))) !== 0;
  }

  clear(): void {
    this.#words.fill(0);
  }

  get isEmpty(): boolean {
    return this.firstFrom(0) < 0;
  }

  /** The lowest slot in the set at or after `from`, or -1. */
  firstFrom(from: number): number {
    if (from >= SLOT_COUNT) return -1;
    const words = this.#words;
    let at = from >>> 5;
    let word = words[at]! & (-1 << (from & 31));
    while (word === 0) {
      if (++at === words.length) return -1;
      word = words[at]!;
    }
    return (at << 5) + 31 - Math.clz32(word & -word);
  }

  /** All slots in the set, ascending. */
  toArray(): number[] {
    return this.intersect(this);
  }

  /** The slots that are in both sets, ascending. */
  intersect(other: SlotSet): number[] {
    const slots: number[] = [];
    for (const [at, theirs] of other.#words.entries()) {
      for (let word = this.#words[at]! & theirs; word !== 0; word &= word - 1)
        slots.push((at << 5) + 31 - Math.clz32(word & -word));
    }
    return slots;
  }
}
