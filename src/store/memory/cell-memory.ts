import { MAX_BLOCK_BYTES } from './size-classes.ts';
import { byteOffset, type Slab } from './slab.ts';

/** The location of a table's cells; 0 for none. */
export type CellsRef = number;

const CELL_BYTES = 8;

/** Refs from this value up denote separate arrays, not slab blocks. */
const FIRST_ARRAY = 0x8000_0000;

/**
 * Allocates a store's hash tables. A table of up to 32 KiB is a slab block, so a lookup reaches the cells through only
 * a few objects, which stay in the CPU cache. A larger table gets its own array.
 */
export class CellMemory {
  readonly #slab: Slab;
  readonly #arrays: (Uint32Array | undefined)[] = [];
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
    if (ref < FIRST_ARRAY) this.wordsOf(ref).fill(0, from, from + length);
    this.#usedBytes += 4 * length;
    return ref;
  }

  free(ref: CellsRef): void {
    this.#usedBytes -= 4 * this.lengthOf(ref);
    if (ref < FIRST_ARRAY) return this.#slab.free(ref);
    const index = ref - FIRST_ARRAY;
    this.#arrayBytes -= this.#arrays[index]!.byteLength;
    this.#arrays[index] = undefined;
    this.#freeIndexes.push(index);
  }

  /** The array that contains the table. */
  wordsOf(ref: CellsRef): Uint32Array {
    return ref < FIRST_ARRAY ? this.#slab.pageOf(ref).words : this.#arrays[ref - FIRST_ARRAY]!;
  }

  /** The index of the first cell in `wordsOf`. */
  fromOf(ref: CellsRef): number {
    return ref < FIRST_ARRAY ? byteOffset(ref) >>> 2 : 0;
  }

  /** The table's length in words. */
  lengthOf(ref: CellsRef): number {
    return ref < FIRST_ARRAY ? this.#slab.lengthOf(ref) >>> 2 : this.#arrays[ref - FIRST_ARRAY]!.length;
  }

  /** Moves the cells if their page is being evacuated. @returns their new ref. */
  relocate(ref: CellsRef): CellsRef {
    return ref < FIRST_ARRAY && this.#slab.isEvacuating(ref) ? this.#slab.move(ref) : ref;
  }

  /** Call after clearing the slab. */
  clear(): void {
    this.#usedBytes = 0;
    this.#arrays.length = 0;
    this.#freeIndexes.length = 0;
    this.#arrayBytes = 0;
  }

  #addArray(cells: number): CellsRef {
    const words = new Uint32Array(2 * cells);
    const index = this.#freeIndexes.pop() ?? this.#arrays.length;
    this.#arrays[index] = words;
    this.#arrayBytes += words.byteLength;
    return FIRST_ARRAY + index;
  }
}
