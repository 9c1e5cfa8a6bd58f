const MIN_CHUNK_LENGTH = 16;
const NO_WORDS = new Uint32Array(0);
const NO_DOUBLES = new Float64Array(0);

/**
 * A sparse array of up to 2^32 numbers outside the JavaScript heap, all initially 0. It allocates a chunk when an element
 * of it is set, so an empty array costs nothing, and growth never copies more than one chunk.
 *
 * Each subclass has its own `get` and `set`, so that V8 compiles them for one type of element.
 */
abstract class ChunkedArray<Chunk extends Uint32Array | Float64Array> {
  protected readonly shift: number;
  protected readonly mask: number;
  protected chunks: (Chunk | undefined)[] = [];
  /** Empty until it replaces the chunks, which saves each access an indirection. */
  protected dense: Chunk;
  readonly #length: number;
  #byteLength = 0;

  /**
   * @param chunkLength a power of two.
   * @param length only for a short array: a multiple of `chunkLength`. Once it has all chunks, they are joined.
   */
  constructor(chunkLength = 1 << 16, length = 0) {
    this.#length = length;
    this.dense = this.allocate(0);
    this.shift = 31 - Math.clz32(chunkLength);
    this.mask = chunkLength - 1;
  }

  abstract get(index: number): number;
  abstract set(index: number, value: number): void;
  protected abstract allocate(length: number): Chunk;

  get byteLength(): number {
    return this.#byteLength;
  }

  /** @returns the sum. */
  add(index: number, difference: number): number {
    const sum = this.get(index) + difference;
    this.set(index, sum);
    return sum;
  }

  clone(): this {
    const clone: this = Reflect.construct(this.constructor, [this.mask + 1, this.#length]);
    clone.dense = this.dense.slice() as Chunk;
    clone.chunks = this.chunks.map(chunk => chunk?.slice() as Chunk | undefined);
    clone.#byteLength = this.#byteLength;
    return clone;
  }

  clear(): void {
    this.chunks = [];
    this.dense = this.allocate(0);
    this.#byteLength = 0;
  }

  /** Sets an element that no chunk has yet. The first chunk starts small, and doubles. */
  protected extend(index: number, value: number): void {
    if (value === 0) return;
    const old = this.chunks[index >>> this.shift];
    const chunk = this.allocate(Math.min(Math.max(MIN_CHUNK_LENGTH, 2 * index), this.mask + 1));
    if (old !== undefined) chunk.set(old);
    chunk[index & this.mask] = value;
    this.#byteLength += chunk.byteLength - (old?.byteLength ?? 0);
    this.chunks[index >>> this.shift] = chunk;
    if (this.#byteLength === this.#length * chunk.BYTES_PER_ELEMENT) this.#joinChunks();
  }

  #joinChunks(): void {
    this.dense = this.allocate(this.#length);
    for (const [i, chunk] of this.chunks.entries()) this.dense.set(chunk!, i << this.shift);
    this.chunks = [];
  }
}

export class ChunkedWords extends ChunkedArray<Uint32Array> {
  get(index: number): number {
    return index < this.dense.length ? this.dense[index]! : this.#getInChunk(index);
  }

  #getInChunk(index: number): number {
    const chunk = this.chunks[index >>> this.shift];
    return chunk !== undefined && (index & this.mask) < chunk.length ? chunk[index & this.mask]! : 0;
  }

  set(index: number, value: number): void {
    if (index < this.dense.length) this.dense[index] = value;
    else this.#setInChunk(index, value);
  }

  #setInChunk(index: number, value: number): void {
    const chunk = this.chunks[index >>> this.shift];
    if (chunk !== undefined && (index & this.mask) < chunk.length) chunk[index & this.mask] = value;
    else this.extend(index, value);
  }

  protected allocate(length: number): Uint32Array {
    return length === 0 ? NO_WORDS : new Uint32Array(length);
  }
}

export class ChunkedDoubles extends ChunkedArray<Float64Array> {
  get(index: number): number {
    return index < this.dense.length ? this.dense[index]! : this.#getInChunk(index);
  }

  #getInChunk(index: number): number {
    const chunk = this.chunks[index >>> this.shift];
    return chunk !== undefined && (index & this.mask) < chunk.length ? chunk[index & this.mask]! : 0;
  }

  set(index: number, value: number): void {
    if (index < this.dense.length) this.dense[index] = value;
    else this.#setInChunk(index, value);
  }

  #setInChunk(index: number, value: number): void {
    const chunk = this.chunks[index >>> this.shift];
    if (chunk !== undefined && (index & this.mask) < chunk.length) chunk[index & this.mask] = value;
    else this.extend(index, value);
  }

  protected allocate(length: number): Float64Array {
    return length === 0 ? NO_DOUBLES : new Float64Array(length);
  }
}

/** A list that has become empty keeps at most this much memory. */
const MAX_IDLE_BYTES = 64 << 10;

/** A stack of unsigned 32-bit integers outside the JavaScript heap. */
export class NumberList {
  readonly #numbers = new ChunkedWords();
  #length = 0;

  get length(): number {
    return this.#length;
  }

  at(index: number): number {
    return this.#numbers.get(index);
  }

  push(number: number): void {
    this.#numbers.set(this.#length++, number);
  }

  pop(): number | undefined {
    if (this.#length === 0) return undefined;
    const last = this.#numbers.get(--this.#length);
    if (this.#length === 0 && this.#numbers.byteLength > MAX_IDLE_BYTES) this.#numbers.clear();
    return last;
  }

  /** Removes up to `count` numbers from the end. @returns them in insertion order. */
  take(count: number): number[] {
    const taken: number[] = [];
    while (this.#length > 0 && taken.length < count) taken.push(this.pop()!);
    return taken.reverse();
  }
}

/** An array of bits outside the JavaScript heap, all initially 0. */
export class Bitmap {
  readonly #words = new ChunkedWords();

  get(index: number): 0 | 1 {
    return ((this.#words.get(index >>> 5) >>> (index & 31)) & 1) as 0 | 1;
  }

  toggle(index: number): void {
    this.#words.set(index >>> 5, this.#words.get(index >>> 5) ^ (1 << (index & 31)));
  }

  clear(): void {
    this.#words.clear();
  }
}
