/** A set of the integers below a fixed capacity. */
export class BitSet {
  readonly capacity: number;
  readonly #words: Int32Array;

  constructor(capacity: number) {
    this.capacity = capacity;
    this.#words = new Int32Array(Math.ceil(capacity / 32));
  }

  /** @returns whether the member is new. */
  add(member: number): boolean {
    const word = this.#words[member >> 5]!;
    const bit = 1 << (member & 31);
    this.#words[member >> 5] = word | bit;
    return (word & bit) === 0;
  }

  has(member: number): boolean {
    return (this.#words[member >> 5]! & (1 << (member & 31))) !== 0;
  }

  clear(): void {
    this.#words.fill(0);
  }
}
