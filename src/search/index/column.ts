const BLOCK_BITS = 14;
const OFFSET_MASK = (1 << BLOCK_BITS) - 1;

/** A number for each id, outside the heap. It grows by blocks, so no write copies much. */
export class Column {
  static readonly BYTES_PER_ID = Float64Array.BYTES_PER_ELEMENT;
  readonly #blocks: Float64Array[] = [];

  /** NaN if it was never set. */
  get(id: number): number {
    return this.#blocks[id >>> BLOCK_BITS]?.[id & OFFSET_MASK] ?? Number.NaN;
  }

  set(id: number, value: number): void {
    const offset = id & OFFSET_MASK;
    let block = this.#blocks[id >>> BLOCK_BITS];
    if (block === undefined || offset >= block.length) {
      const larger = new Float64Array(Math.min(OFFSET_MASK + 1, 2 * id + 8)).fill(Number.NaN);
      larger.set(block ?? []);
      block = larger;
      this.#blocks[id >>> BLOCK_BITS] = block;
    }
    block[offset] = value;
  }
}

/** Hands out small integers, and reuses those that were given back. */
export class IdPool {
  /** One more than the highest id so far. */
  end = 0;
  readonly #free = new Column();
  #freeCount = 0;

  take(): number {
    return this.#freeCount > 0 ? this.#free.get(--this.#freeCount) : this.end++;
  }

  giveBack(id: number): void {
    this.#free.set(this.#freeCount++, id);
  }
}
