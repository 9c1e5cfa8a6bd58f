const MAX_PAGE_CELLS = 2 ** 18;

/** Rows of 32-bit integers, initially zero. They are stored in pages, so growth never copies more than 1 MiB. */
export class IntTable {
  readonly #columns: number;
  /** A full page has 2^shift rows. */
  readonly #shift: number;
  readonly #mask: number;
  readonly #pages: Int32Array[] = [];
  #capacity = 0;

  constructor(columns: number) {
    this.#columns = columns;
    this.#shift = 31 - Math.clz32(MAX_PAGE_CELLS / columns);
    this.#mask = (1 << this.#shift) - 1;
  }

  get capacity(): number {
    return this.#capacity;
  }

  get bytes(): number {
    return Int32Array.BYTES_PER_ELEMENT * this.#columns * this.#capacity;
  }

  get(row: number, column: number): number {
    return this.pageOf(row)[this.offsetOf(row) + column]!;
  }

  set(row: number, column: number, value: number): void {
    this.pageOf(row)[this.offsetOf(row) + column] = value;
  }

  /** Valid until the table grows or shrinks. */
  pageOf(row: number): Int32Array {
    return this.#pages[row >> this.#shift]!;
  }

  offsetOf(row: number): number {
    return (row & this.#mask) * this.#columns;
  }

  /** @throws RangeError, and keeps all rows. */
  reserve(rows: number): void {
    while (this.#capacity < rows) {
      const index = this.#capacity >> this.#shift;
      const pageRows = Math.min(withMargin(rows), this.#mask + 1);
      const page = new Int32Array(pageRows * this.#columns);
      page.set(this.#pages[index] ?? []);
      this.#pages[index] = page;
      this.#capacity = (index << this.#shift) + pageRows;
    }
  }

  /** Frees the memory after the first `rows` rows, except for a margin. */
  trim(rows: number): void {
    const kept = withMargin(rows);
    while (this.#capacity - kept >= 1 << this.#shift) {
      this.#pages.pop();
      this.#capacity -= 1 << this.#shift;
    }
    if (this.#pages.length > 1 || this.#capacity <= withMargin(kept)) return;
    this.#pages[0] = this.#pages[0]!.slice(0, kept * this.#columns);
    this.#capacity = kept;
  }
}

function withMargin(rows: number): number {
  return rows + (rows >> 2) + 4;
}
