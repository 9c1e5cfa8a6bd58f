import { murmurHash64, type Words } from '../../lib/murmur-hash.ts';
import type { Steps } from '../../lib/steps.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { Chunks, Splice } from '../collections/interfaces.ts';
import type { DatasetKeys } from '../dataset/dataset-keys.ts';
import { type Meter, VALUE_UNITS } from '../dataset/meter.ts';
import { requireMemory } from '../dataset/require-memory.ts';
import { decodeHeader, encodeHeader, type Header, type Layer, totalOf, withNextLayer } from './header.ts';

export const BLOOM_TYPE_NAME = 'MBbloom--';

/** A chunk fills one leaf page. */
export const CHUNK_BYTES = 1_000;
const CHUNK_BITS = 8 * CHUNK_BYTES;
const ZEROS = Buffer.alloc(CHUNK_BYTES);

/** The most bytes in one reply of `BF.SCANDUMP`. */
export const DUMP_BYTES = 1_000 * CHUNK_BYTES;

/** An item is hashed in one step. */
export const MAX_ITEM_BYTES = 16 << 20;

type ItemHash = readonly [first: Words, step: Words];

/**
 * A scalable Bloom filter (Almeida et al., 2007): when the last layer is full, a larger one with half its error rate is
 * added. Hashes and bit positions are those of Redis, so filters move between the two.
 *
 * The first chunk is the header. The bits of each layer follow, in chunks of their own.
 */
export class BloomFilter {
  header: Header;
  readonly #keys: DatasetKeys;
  readonly #chunks: Chunks;
  readonly #meter: Meter;
  #allocatedBytes = 0;

  constructor(keys: DatasetKeys, chunks: Chunks, meter: Meter) {
    this.header = decodeHeader(chunks.at(0)!);
    this.#keys = keys;
    this.#chunks = chunks;
    this.#meter = meter;
    meter.spendLinear(VALUE_UNITS * this.header.layers.length);
  }

  /** @throws CommandError if the key has another type. */
  static open(keys: DatasetKeys, key: Buffer, meter: Meter): BloomFilter | undefined {
    const chunks = keys.open(key, BLOOM_TYPE_NAME);
    return chunks.size === 0 ? undefined : new BloomFilter(keys, chunks, meter);
  }

  /** @throws CommandError if it does not fit in memory. */
  static *create(keys: DatasetKeys, key: Buffer, header: Header, meter: Meter): Steps<BloomFilter> {
    requireMemory(keys, totalOf(header, 'bytes'));
    const chunks = keys.create(key, BLOOM_TYPE_NAME);
    chunks.insert(0, encodeHeader(header));
    const filter = new BloomFilter(keys, chunks, meter);
    yield* filter.#allocate(header);
    return filter;
  }

  has(item: Buffer): boolean {
    return this.#has(this.#hashOf(item));
  }

  /** @returns whether the item is new. @throws CommandError if the filter is full and cannot grow. */
  *add(item: Buffer): Steps<boolean> {
    const hash = this.#hashOf(item);
    if (this.#has(hash)) return false;
    const { items, capacity } = this.header.layers.at(-1)!;
    if (items >= capacity) yield* this.#grow();
    const layer = this.header.layers.at(-1)!;
    const first = this.header.layers.reduce((end, each) => end + chunkCountOf(each), 1) - chunkCountOf(layer);
    const changed = new Map<number, Buffer>();
    for (let i = 0; i < layer.hashes; i++) {
      const bit = bitOf(hash, i, layer);
      if (this.#isSet(first, bit)) continue;
      const position = first + Math.floor(bit / CHUNK_BITS);
      const chunk = changed.get(position) ?? Buffer.from(this.#chunks.at(position)!);
      chunk[(bit % CHUNK_BITS) >>> 3]! |= 1 << (bit & 7);
      changed.set(position, chunk);
    }
    layer.items++;
    changed.set(0, encodeHeader(this.header));
    this.#meter.spendLinear(2 * VALUE_UNITS * changed.size);
    this.#chunks.splice(Array.from(changed, ([position, chunk]) => overwrite(position, chunk)));
    return true;
  }

  /** Some bytes of one layer; none at the end. @param offset counts through the bits of all layers, in bytes. */
  read(offset: number): Buffer {
    const parts: Buffer[] = [];
    const found = this.#locate(offset);
    if (found !== undefined) {
      const count = Math.ceil(Math.min(found.index + found.bytesLeft, DUMP_BYTES) / CHUNK_BYTES);
      this.#chunks.visit(found.position, count, chunk => parts.push(chunk));
    }
    return Buffer.concat(parts).subarray(found?.index);
  }

  /** Overwrites bytes of one layer. @param offset as for `read`. @throws CommandError */
  *write(offset: number, bytes: Buffer): Steps<void> {
    const found = this.#locate(offset);
    if (found === undefined) throw new CommandError('ERR invalid offset - no link found');
    if (bytes.length > found.bytesLeft) throw new CommandError('ERR invalid chunk - Too big for current filter');
    for (let at = 0, { position } = found; at < bytes.length; position++) {
      const chunk = Buffer.from(this.#chunks.at(position)!);
      at += bytes.copy(chunk, at === 0 ? found.index : 0, at);
      this.#chunks.splice([overwrite(position, chunk)]);
      if (this.#meter.spendLinear(CHUNK_BYTES)) yield;
    }
  }

  #locate(
    offset: number,
  ): { readonly position: number; readonly index: number; readonly bytesLeft: number } | undefined {
    let first = 1;
    let at = offset;
    for (const layer of this.header.layers) {
      if (at >= 0 && at < layer.bytes)
        return { position: first + Math.floor(at / CHUNK_BYTES), index: at % CHUNK_BYTES, bytesLeft: layer.bytes - at };
      at -= layer.bytes;
      first += chunkCountOf(layer);
    }
    return undefined;
  }

  *#grow(): Steps<void> {
    const header = withNextLayer(this.header);
    // Layers that this command has added count towards the memory only when it ends.
    requireMemory(this.#keys, this.#allocatedBytes + header.layers.at(-1)!.bytes);
    yield* this.#allocate(header);
    this.header = header;
  }

  /** Appends the chunks that the layers lack. */
  *#allocate({ layers }: Header): Steps<void> {
    const chunks = this.#chunks;
    let first = 1;
    for (const layer of layers) {
      while (chunks.size < first + chunkCountOf(layer)) {
        const chunk = ZEROS.subarray(0, layer.bytes - (chunks.size - first) * CHUNK_BYTES);
        chunks.insert(chunks.size, chunk);
        this.#allocatedBytes += chunk.length;
        if (this.#meter.spendLinear(CHUNK_BYTES)) yield;
      }
      first += chunkCountOf(layer);
    }
  }

  #hashOf(item: Buffer): ItemHash {
    this.#meter.spendLinear(VALUE_UNITS + 4 * item.length);
    const first = murmurHash64(item, 0x5bd1e995, 0xc6a4a793);
    return [first, murmurHash64(item, first.low, first.high)];
  }

  #has(hash: ItemHash): boolean {
    let first = 1;
    for (const layer of this.header.layers) {
      let i = 0;
      while (i < layer.hashes && this.#isSet(first, bitOf(hash, i, layer))) i++;
      if (i === layer.hashes) return true;
      first += chunkCountOf(layer);
    }
    return false;
  }

  /** @param first the position of the layer's first chunk. */
  #isSet(first: number, bit: number): boolean {
    this.#meter.spendLinear(VALUE_UNITS);
    const chunk = this.#chunks.at(first + Math.floor(bit / CHUNK_BITS))!;
    return (chunk[(bit % CHUNK_BITS) >>> 3]! & (1 << (bit & 7))) !== 0;
  }
}

function chunkCountOf({ bytes }: Layer): number {
  return Math.ceil(bytes / CHUNK_BYTES);
}

function overwrite(position: number, chunk: Buffer): Splice {
  return { position, removed: 1, added: [chunk] };
}

/** (first + i × step) mod 2^64 mod bits. A layer has at most 2^32 bits, so steps of 16 bits stay exact in a double. */
function bitOf([first, step]: ItemHash, i: number, { bytes, log2Bits }: Layer): number {
  const bits = log2Bits === 0 ? 8 * bytes : 2 ** log2Bits;
  const low = first.low + i * step.low;
  const high = (first.high + i * step.high + Math.floor(low / 2 ** 32)) >>> 0;
  return (((high * 65_536 + (low >>> 16)) % bits) * 65_536 + (low & 0xffff)) % bits;
}
