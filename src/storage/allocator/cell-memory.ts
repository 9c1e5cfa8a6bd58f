import { MAX_BLOCK_BYTES } from './size-classes.ts';
import type { Slab } from './slab.ts';
import { FIRST_BLOCK } from './slab-page.ts';

/** The location of a table's cells: a block, or below `FIRST_BLOCK` the index of a separate array; 0 for none. */
export type CellsRef = number;

const CELL_BYTES = 8;

/**
 * Allocates a store's hash tables. A table of up to 256 KiB is a slab block, so a lookup reaches the cells through only
 * a few objects, which stay in the CPU cache. A larger table gets its own array.
 */
export class CellMemory {
  readonly #slab: Slab;
  readonly #arrays: (Uint32Array | undefined)[] = [undefined];
  readonly #freeIndexes: number[] = [];
  #usedBytes = 0;
  #arrayBytes = 0;

  constructor(slab: Slab) {
    this.#slab = slab;
  }

  /** Bytes of all tables. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Bytes of the tables outside the slab. */
  get arrayBytes(): number {
    return this.#arrayBytes;
  }

  /** Allocates a table of at least `cells` empty cells. */
  allocate(cells: number): CellsRef {
    const bytes = cells * CELL_BYTES;
    const ref = bytes > MAX_BLOCK_BYTES ? this.#addArray(cells) : this.#slab.allocate(bytes);
    const from = this.fromOf(ref);
    const length = this.lengthOf(ref);
    if (ref >= FIRST_BLOCK) this.wordsOf(ref).fill(0, from, from + length);
    this.#usedBytes += 4 * length;
    return ref;
  }

  free(ref: CellsRef): void {
    this.#usedBytes -= 4 * this.lengthOf(ref);
    if (ref >= FIRST_BLOCK) return this.#slab.free(ref);
    this.#arrayBytes -= this.#arrays[ref]!.byteLength;
    this.#arrays[ref] = undefined;
    this.#freeIndexes.push(ref);
  }

  /** The array that contains the table. */
  wordsOf(ref: CellsRef): Uint32Array {
    return ref >= FIRST_BLOCK ? this.#slab.pageOf(ref).words : this.#arrays[ref]!;
  }

  /** The index of the first cell in `wordsOf`. */
  fromOf(ref: CellsRef): number {
    return ref >= FIRST_BLOCK ? this.#slab.pageOf(ref).wordOffset(ref) : 0;
  }

  /** The table's length in words. */
  lengthOf(ref: CellsRef): number {
    return ref >= FIRST_BLOCK ? this.#slab.lengthOf(ref) >>> 2 : this.#arrays[ref]!.length;
  }

  /** Moves the cells if their page is being evacuated. @returns their new ref. */
  relocate(ref: CellsRef): CellsRef {
    return ref >= FIRST_BLOCK ? this.#slab.relocate(ref) : ref;
  }

  /** Call after clearing the slab. */
  clear(): void {
    this.#usedBytes = 0;
    this.#arrays.length = 1;
    this.#freeIndexes.length = 0;
    this.#arrayBytes = 0;
  }

  #addArray(cells: number): CellsRef {
    const words = new Uint32Array(2 * cells);
    const index = this.#freeIndexes.pop() ?? this.#arrays.length;
    this.#arrays[index] = words;
    this.#arrayBytes += words.byteLength;
    return index;
  }
}
