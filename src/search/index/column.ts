const BLOCK_BITS = 14;
const OFFSET_MASK = (1 << BLOCK_BITS) - 1;

/** A number for each id, outside the heap. It grows by blocks, so no write copies much. */
export class Column {
  readonly #blocks: (Float64Array | undefined)[] = [];
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** NaN if it was never set. */
  get(id: number): number {
    return this.#blocks[id >>> BLOCK_BITS]?.[id & OFFSET_MASK] ?? Number.NaN;
  }

  set(id: number, value: number): void {
    const index = id >>> BLOCK_BITS;
    const offset = id & OFFSET_MASK;
    if (offset >= (this.#blocks[index]?.length ?? 0)) this.#resize(index, Math.min(OFFSET_MASK + 1, withMargin(id)));
    this.#blocks[index]![offset] = value;
  }

  /** Frees memory if the column reaches far beyond the ids in use, which are below `idLimit`. */
  trim(idLimit: number): void {
    const kept = withMargin(idLimit);
    while (this.#blocks.length - 1 > kept >>> BLOCK_BITS) this.#bytes -= this.#blocks.pop()?.byteLength ?? 0;
    if ((this.#blocks[0]?.length ?? 0) > withMargin(kept)) this.#resize(0, kept);
  }

  #resize(index: number, length: number): void {
    const old = this.#blocks[index];
    const block = new Float64Array(length).fill(Number.NaN);
    block.set(old?.subarray(0, length) ?? []);
    this.#blocks[index] = block;
    this.#bytes += block.byteLength - (old?.byteLength ?? 0);
  }
}

function withMargin(length: number): number {
  return length + (length >>> 3) + 8;
}
