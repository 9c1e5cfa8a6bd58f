/**
 * A `Skeleton` as chunks of 32-bit integers, in the machine's byte order:
 *
 *     header     FORMAT, m, nodeLimit
 *     layers     from the bottom up, the rows of each table; `nodeLimit` and `m` determine their number
 *     vectors    for each, its node and the two halves of its fingerprint
 */
import { ENCODED_PER_SLICE } from '../../lib/time-slices.ts';
import { Fingerprints } from './fingerprints.ts';
import { FIRST_NODE, type Skeleton } from './hnsw.ts';
import { Layer } from './hnsw-layer.ts';
import { IntTable } from './int-table.ts';

/** It also stands for the hash functions of `Fingerprints` and `Layer`. */
const FORMAT = 1;
const CHUNK_WORDS = ENCODED_PER_SLICE / 4;
const VECTOR_WORDS = 3;

/** The number of rows of a layer in the file; 0 if it has no node. */
function rowsOf(layer: Layer, nodeLimit: number): number {
  let last = layer.rowOf(nodeLimit - 1);
  if (layer.nodeAt(last) >= nodeLimit) last--;
  return last >= 0 && layer.nodeAt(last) >= FIRST_NODE ? last + 1 : 0;
}

/** Between two chunks, vectors may be added and deleted, but no link may change. */
export function* encodeSkeleton({ m, nodeLimit, layers, fingerprints, nodeOf }: Skeleton): Generator<Uint8Array> {
  yield new Uint8Array(Int32Array.of(FORMAT, m, nodeLimit).buffer);
  const words = new Int32Array(CHUNK_WORDS);
  for (const layer of layers) {
    const [rows, columns] = [rowsOf(layer, nodeLimit), 1 + layer.maxLinks];
    for (let row = 0; row < rows;) {
      let at = 0;
      for (; row < rows && at + columns <= CHUNK_WORDS; row++)
        for (let column = 0; column < columns; column++) words[at++] = layer.table.get(row, column);
      yield new Uint8Array(words.buffer, 0, 4 * at);
    }
  }
  // A deletion moves the last vector to a lower slot, so in this order none is missed.
  for (let slot = fingerprints.length - 1; slot >= 0; slot = Math.min(slot, fingerprints.length - 1)) {
    let at = 0;
    for (; slot >= 0 && at + VECTOR_WORDS <= CHUNK_WORDS; slot--) {
      words[at++] = nodeOf(slot);
      words[at++] = fingerprints.lowOf(slot);
      words[at++] = fingerprints.highOf(slot);
    }
    yield new Uint8Array(words.buffer, 0, 4 * at);
  }
}

/** Accepts only links that a search can follow, and allocates only for what it has read. */
export class SkeletonDecoder implements Skeleton {
  readonly m: number;
  readonly layers: Layer[] = [];
  readonly fingerprints = new Fingerprints();
  nodeLimit = 0;
  readonly #nodes = new IntTable(1);
  /** The next one of the last layer. */
  #row = 0;
  #hasAllLayers = false;

  constructor(m: number) {
    this.m = m;
  }

  readonly nodeOf = (slot: number): number => this.#nodes.get(slot, 0);

  /** @returns false if the chunk is invalid. */
  accept(chunk: Uint8Array): boolean {
    const words = new Int32Array(chunk.buffer, chunk.byteOffset, chunk.length >> 2);
    if (this.layers.length === 0) return this.#readHeader(words);
    return this.#hasAllLayers ? this.#readVectors(words) : this.#readRows(words);
  }

  #readHeader([format, m, nodeLimit = 0]: Int32Array): boolean {
    this.nodeLimit = nodeLimit;
    this.#beginLayer();
    return format === FORMAT && m === this.m && nodeLimit > FIRST_NODE;
  }

  #beginLayer(): void {
    const layer = new Layer(this.m, this.layers.length);
    this.#row = 0;
    if (rowsOf(layer, this.nodeLimit) === 0) this.#hasAllLayers = true;
    else this.layers.push(layer);
  }

  #readRows(words: Int32Array): boolean {
    const layer = this.layers.at(-1)!;
    const isBottom = this.layers.length === 1;
    const [rows, columns] = [rowsOf(layer, this.nodeLimit), 1 + layer.maxLinks];
    const end = this.#row + words.length / columns;
    if (!Number.isInteger(end) || end > rows) return false;
    layer.table.reserve(end);
    for (let at = 0; at < words.length; at += columns, this.#row++) {
      const count = words[at]!;
      if (count < 0 || count > layer.maxLinks) return false;
      layer.table.set(this.#row, 0, count);
      for (let column = 1; column <= count; column++) {
        const link = words[at + column]!;
        if (link < FIRST_NODE || link >= this.nodeLimit || !(isBottom || layer.has(link))) return false;
        layer.table.set(this.#row, column, link);
      }
    }
    if (end === rows) this.#beginLayer();
    return true;
  }

  #readVectors(words: Int32Array): boolean {
    const { fingerprints } = this;
    const end = fingerprints.length + words.length / VECTOR_WORDS;
    if (!Number.isInteger(end)) return false;
    fingerprints.fit(end);
    this.#nodes.reserve(end);
    for (let at = 0; at < words.length; at += VECTOR_WORDS) {
      if (words[at]! >= this.nodeLimit) return false;
      this.#nodes.set(fingerprints.length, 0, words[at]!);
      fingerprints.push(words[at + 1]!, words[at + 2]!);
    }
    return true;
  }
}
