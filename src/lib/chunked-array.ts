type Chunk = Uint32Array | Float64Array;
type ChunkType = Uint32ArrayConstructor | Float64ArrayConstructor;

const MIN_CHUNK_LENGTH = 16;

/**
 * A sparse array of up to 2^32 numbers outside the JavaScript heap, all initially 0. It allocates a chunk when an element
 * of it is set, so an empty array costs nothing, and growth never copies more than one chunk.
 */
export class ChunkedArray {
  readonly #type: ChunkType;
  readonly #shift: number;
  readonly #mask: number;
  #chunks: (Chunk | undefined)[] = [];
  #byteLength = 0;

  /** @param chunkLength a power of two. */
  constructor(type: ChunkType, chunkLength = 1 << 16) {
    this.#type = type;
    this.#shift = 31 - Math.clz32(chunkLength);
    this.#mask = chunkLength - 1;
  }

  get byteLength(): number {
    return this.#byteLength;
  }

  get(index: number): number {
    const chunk = this.#chunks[index >>> this.#shift];
    const at = index & this.#mask;
    return chunk === undefined || at >= chunk.length ? 0 : chunk[at]!;
  }

  set(index: number, value: number): void {
    const chunk = this.#chunks[index >>> this.#shift];
    const at = index & this.#mask;
    if (chunk !== undefined && at < chunk.length) chunk[at] = value;
    else if (value !== 0) this.#grow(index)[at] = value;
  }

  /** @returns the sum. */
  add(index: number, difference: number): number {
    const sum = this.get(index) + difference;
    this.set(index, sum);
    return sum;
  }

  clone(): ChunkedArray {
    const clone = new ChunkedArray(this.#type, this.#mask + 1);
    clone.#chunks = this.#chunks.map(chunk => chunk?.slice());
    clone.#byteLength = this.#byteLength;
    return clone;
  }

  clear(): void {
    this.#chunks = [];
    this.#byteLength = 0;
  }

  /** The first chunk starts small, and doubles. */
  #grow(index: number): Chunk {
    const old = this.#chunks[index >>> this.#shift];
    const chunk = new this.#type(Math.min(Math.max(MIN_CHUNK_LENGTH, 2 * index), this.#mask + 1));
    if (old !== undefined) chunk.set(old);
    this.#byteLength += chunk.byteLength - (old?.byteLength ?? 0);
    this.#chunks[index >>> this.#shift] = chunk;
    return chunk;
  }
}

/** A list that has become empty keeps at most this much memory. */
const MAX_IDLE_BYTES = 64 << 10;

/** A stack of unsigned 32-bit integers outside the JavaScript heap. */
export class NumberList {
  readonly #numbers = new ChunkedArray(Uint32Array);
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
  readonly #words = new ChunkedArray(Uint32Array);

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
